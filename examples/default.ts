/** A cluster with the default settings, in a new VPC. README.md describes how to run it. */
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { EtcdCluster } from "cdktf-etcd";
import { App, LocalBackend, TerraformOutput, TerraformStack } from "cdktf";
import type { Construct } from "constructs";

class LocksStack extends TerraformStack {
  constructor(scope: Construct, id: string) {
    super(scope, id);
    // Relative to the stack's folder. CDKTF's default is an absolute path, which differs by checkout.
    new LocalBackend(this, { path: "../../../terraform.locks.tfstate" });
    new AwsProvider(this, "aws", { region: "eu-central-1" });
    const locks = new EtcdCluster(this, "etcd", {
      name: "locks",
      etcd: { settings: { quotaBackendBytes: "4GiB", autoCompactionRetention: "30m" } },
      aws: { tags: { team: "platform", "cost-center": "4711" } },
    });
    new TerraformOutput(this, "endpoints", { value: locks.endpoints });
  }
}

const app = new App();
new LocksStack(app, "locks");
app.synth();
