import { readFileSync } from "node:fs";

/** Programs that use the types of each entry point. */
export const TYPED = {
  operations: /^```ts\n(.*?)^```$/ms.exec(readFileSync("docs/commands.md", "utf8"))![1]!,
  verification: `import { verify, type VerificationReport } from "cdktf-etcd/verification";
     export const report: Promise<VerificationReport> = verify({ endpoints: ["http://127.0.0.1:2379"] });\n`,
  discovery: `import { roundRobin, ServiceRegistry, type Change, type ServiceInstance } from "cdktf-etcd/discovery";
     interface Weighted { readonly weight: number }
     const schema = { parse: (metadata: unknown): Weighted => metadata as Weighted };
     export async function weightOf(registry: ServiceRegistry): Promise<number | undefined> {
       const discovery = registry.discover("a", { schema });
       discovery.on("change", ({ type, instance }: Change<Weighted>) => console.log(type, instance.metadata.weight));
       const { instances } = await discovery.ready({ timeoutMs: 1000 });
       const picked: ServiceInstance<Weighted> | undefined = roundRobin().pick(instances);
       return picked?.metadata.weight;
     }\n`,
};
