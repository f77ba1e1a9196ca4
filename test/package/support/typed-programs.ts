import { readFileSync } from "node:fs";

/** Programs that use the types of each entry point. */
export const TYPED = {
  operations: /^```ts\n(.*?)^```$/ms.exec(readFileSync("docs/commands.md", "utf8"))![1]!,
  verification: `import { verify, type VerificationReport } from "cdktf-etcd/verification";
     export const report: Promise<VerificationReport> = verify({ endpoints: ["http://127.0.0.1:2379"] });\n`,
  discovery: `import { roundRobin, ServiceRegistry, type Change, type ServiceInstance } from "cdktf-etcd/discovery";
     export async function endpointOf(registry: ServiceRegistry): Promise<string | undefined> {
       const discovery = registry.discover("a");
       discovery.on("change", ({ type, instance }: Change) => console.log(type, instance.endpoint));
       const { instances } = await discovery.ready({ timeoutMs: 1000 });
       const picked: ServiceInstance | undefined = roundRobin()(instances);
       return picked?.endpoint;
     }\n`,
};
