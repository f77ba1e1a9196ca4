import { testTopic } from "./topic";

testTopic("repairs");
