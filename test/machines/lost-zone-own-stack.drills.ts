import { describeLostZone } from "./lab/lost-zone";

describeLostZone("own stack");
