import { describeLostZone } from "./lab/lost-zone";

describeLostZone("cluster.yaml");
