/** Registers and discovers a service until its input ends: program.ts ENDPOINTS CA CERTIFICATE KEY */
import { readFileSync } from "node:fs";
import { ServiceRegistry } from "../../../lib/discovery";

const [endpoints = "", ...files] = process.argv.slice(2);
const [ca, cert, key] = files.map((file) => readFileSync(file));
const registry = new ServiceRegistry({ endpoints: endpoints.split(","), tls: { ca, cert, key } });
// The times are long, so that a timer that is left over keeps the process alive until the test fails.
const opened = [
  registry.register({ service: "program", endpoint: "x", ttlSeconds: 3600 }),
  registry.discover("program"),
];
void Promise.all(opened.map((each) => each.ready({ timeoutMs: 3_600_000 }))).then(() => console.log("ready"));
process.stdin.resume().once("end", () => void registry.close());
