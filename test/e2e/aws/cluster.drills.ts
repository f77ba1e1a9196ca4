/** The whole chain, of which CI runs only a part. */
import "./cluster.integration.test";
