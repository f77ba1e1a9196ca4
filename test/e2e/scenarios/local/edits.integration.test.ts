import { testTopic } from "./topic";

testTopic("edits");
