import { testTopic } from "./topic";

testTopic("watches");
