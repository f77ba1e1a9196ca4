/** Five members with DNS names, and the Terraform state in S3. README.md describes how to run it. */
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { EtcdCluster } from "cdktf-etcd";
import { App, S3Backend, TerraformOutput, TerraformStack } from "cdktf";
import type { Construct } from "constructs";

class MetadataStack extends TerraformStack {
  constructor(scope: Construct, id: string) {
    super(scope, id);
    const region = "eu-west-1";
    const backend = new S3Backend(this, {
      bucket: "example-terraform-states",
      key: "metadata.tfstate",
      region,
      encrypt: true,
    });
    backend.addOverride("use_lockfile", true);
    new AwsProvider(this, "aws", { region });
    const metadata = new EtcdCluster(this, "etcd", {
      name: "metadata",
      members: 5,
      aws: {
        instanceType: "m7g.xlarge",
        image: "ubuntu-24.04",
        network: { cidr: "10.43.0.0/20" },
        clientAccess: { cidrs: ["10.43.0.0/20", "10.50.0.0/16"] },
        dns: { domain: "metadata.example.internal" },
        sessionManager: true,
      },
    });
    new TerraformOutput(this, "bucket", { value: metadata.bucketName });
  }
}

const app = new App();
new MetadataStack(app, "metadata");
app.synth();
