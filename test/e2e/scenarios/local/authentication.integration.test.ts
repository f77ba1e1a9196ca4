import { testTopic } from "./topic";

testTopic("authentication");
