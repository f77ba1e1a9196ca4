/** Edits of the definition, from the table of scenarios, on AWS. */
import { EDITS } from "../scenarios/table";
import { testScenariosOnAws } from "./lab/aws-scenarios";

testScenariosOnAws(EDITS);
