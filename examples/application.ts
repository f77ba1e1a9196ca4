/** An application on its own instance, in the VPC of a new cluster. README.md describes how to run it. */
import { DataAwsPrefixList } from "@cdktf/provider-aws/lib/data-aws-prefix-list";
import { DataAwsSsmParameter } from "@cdktf/provider-aws/lib/data-aws-ssm-parameter";
import { IamInstanceProfile } from "@cdktf/provider-aws/lib/iam-instance-profile";
import { IamRole } from "@cdktf/provider-aws/lib/iam-role";
import { Instance } from "@cdktf/provider-aws/lib/instance";
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { SecurityGroup } from "@cdktf/provider-aws/lib/security-group";
import { VpcSecurityGroupEgressRule } from "@cdktf/provider-aws/lib/vpc-security-group-egress-rule";
import { EtcdCluster } from "cdktf-etcd";
import { App, LocalBackend, TerraformStack } from "cdktf";
import type { Construct } from "constructs";

const region = "eu-central-1";

/** Name of the application, and of its user in etcd. */
const CLIENT = "checkout";

class ShopStack extends TerraformStack {
  constructor(scope: Construct, id: string) {
    super(scope, id);
    // Relative to the stack's folder. CDKTF's default is an absolute path, which differs by checkout.
    new LocalBackend(this, { path: "../../../terraform.shop.tfstate" });
    new AwsProvider(this, "aws", { region });
    const etcd = new EtcdCluster(this, "etcd", {
      name: "shop",
      // curl uses etcd's HTTP gateway, which requires a password. A gRPC client needs only its certificate.
      clients: { [CLIENT]: { readWrite: ["/checkout/"], password: true } },
    });
    const group = this.securityGroup(etcd);
    etcd.allowFrom(group);

    const role = new IamRole(this, "role", {
      assumeRolePolicy: JSON.stringify({
        Version: "2012-10-17",
        Statement: [
          { Effect: "Allow", Principal: { Service: "ec2.amazonaws.com" }, Action: "sts:AssumeRole" },
        ],
      }),
    });
    // The instance gets its key and password from the cluster's bucket, not from user data or Terraform's state.
    // The role gets access only after the deploy's check, so the instance retries the download without a limit.
    const files = etcd.grantClient(CLIENT, role);

    new Instance(this, "instance", {
      ami: new DataAwsSsmParameter(this, "ami", {
        name: "/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-arm64",
      }).insecureValue,
      instanceType: "t4g.small",
      subnetId: etcd.subnetIds[0]!,
      vpcSecurityGroupIds: [group.id],
      iamInstanceProfile: new IamInstanceProfile(this, "profile", { role: role.name }).name,
      metadataOptions: { httpTokens: "required" },
      // The script writes one key: replace that part with your application. `printf` is built into the shell, so no
      // command line shows the password. The output is in /var/log/cloud-init-output.log.
      userData: `#!/bin/sh
umask 077
mkdir -p /etc/${CLIENT}
cd /etc/${CLIENT}
for url in ${files.caUrl} ${files.certUrl} ${files.keyUrl} ${files.passwordUrl!}; do
  until aws s3 cp --region ${region} $url .; do sleep 5; done
done

api=${etcd.endpoints[0]}/v3
post() { curl -fsS --max-time 10 --cacert ca.crt --cert client.crt --key client.key "$@"; }
login() {
  printf '{"name":"${CLIENT}","password":"%s"}' "$(cat password)" | post -d @- $api/auth/authenticate |
    sed 's/.*"token":"\\([^"]*\\)".*/Authorization: \\1/' >header
}
put() { post -H @header -d '{"key":"${btoa("/checkout/status")}","value":"${btoa("started")}"}' $api/kv/put; }
until login && put; do sleep 5; done
`,
      // Otherwise, each new image of Amazon Linux replaces the instance.
      lifecycle: { ignoreChanges: ["ami"] },
    });
  }

  /** The application can connect only to etcd and S3. */
  private securityGroup(etcd: EtcdCluster): SecurityGroup {
    const group = new SecurityGroup(this, "application", { vpcId: etcd.vpcId });
    const rule = { securityGroupId: group.id, ipProtocol: "tcp" };
    new VpcSecurityGroupEgressRule(this, "to_etcd", {
      ...rule,
      fromPort: 2379,
      toPort: 2379,
      referencedSecurityGroupId: etcd.securityGroupId,
    });
    new VpcSecurityGroupEgressRule(this, "to_s3", {
      ...rule,
      fromPort: 443,
      toPort: 443,
      prefixListId: new DataAwsPrefixList(this, "s3", { name: `com.amazonaws.${region}.s3` }).id,
    });
    return group;
  }
}

const app = new App();
new ShopStack(app, "shop");
app.synth();
