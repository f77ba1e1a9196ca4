import { testTopic } from "./topic";

testTopic("client-logins");
