/** The whole chain, of which CI runs only a part. */
import "./bare-cdktf.integration.test";
