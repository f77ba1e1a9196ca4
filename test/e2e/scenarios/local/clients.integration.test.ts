import { testTopic } from "./topic";

testTopic("clients");
