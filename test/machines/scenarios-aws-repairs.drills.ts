/** Repairs after failures, from the table of scenarios, on AWS. */
import { REPAIRS } from "../scenarios/table";
import { testScenariosOnAws } from "./lab/aws-scenarios";

testScenariosOnAws(REPAIRS);
