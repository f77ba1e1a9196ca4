import { testTopic } from "./topic";

testTopic("access");
