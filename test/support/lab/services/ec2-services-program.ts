/** The metadata service and the S3 endpoint, in the current namespace. Exits at the end of its standard input. */
import { createInterface } from "node:readline";
import { MetadataService } from "./metadata-service";
import type { Answer, Command } from "./protocol";
import { S3Endpoint } from "./s3-endpoint";

const metadata = new MetadataService();
let s3: S3Endpoint | undefined;

async function run(command: Command): Promise<Answer> {
  switch (command.kind) {
    case "start":
      s3 = new S3Endpoint(command.s3);
      await Promise.all([metadata.listen(), s3.change("open")]);
      break;
    case "update":
      metadata.setInstances(command.instances);
      break;
    case "S3 connectivity":
      await s3?.change(command.connectivity);
  }
  return {};
}

async function main(): Promise<never> {
  for await (const line of createInterface({ input: process.stdin })) {
    const answer = await run(JSON.parse(line) as Command).catch((error: unknown) => ({
      error: String(error),
    }));
    process.stdout.write(`${JSON.stringify(answer)}\n`);
  }
  process.exit();
}

void main();
