import { testTopic } from "./topic";

testTopic("restore-prefix");
