/** Commands that must refuse, from the table of scenarios, on AWS. */
import { REFUSALS } from "../scenarios/table";
import { testScenariosOnAws } from "./lab/aws-scenarios";

testScenariosOnAws(REFUSALS);
