import { DataAwsIamPolicyDocument } from "@cdktf/provider-aws/lib/data-aws-iam-policy-document";
import { IamRolePolicy } from "@cdktf/provider-aws/lib/iam-role-policy";
import { Token } from "cdktf";
import type { Construct } from "constructs";
import { existsSync } from "node:fs";
import { clientPrefix } from "../cluster/bucket";
import type { AwsCluster } from "../cluster/cluster";
import { checkClientNames } from "../cluster/pki-layout";
import { UsageError } from "../common/errors";
import { planPki } from "../pki/plan";
import type { Storage } from "./bucket";
import { NOT_FOUND, tlsObject } from "./bucket-objects";
import { decryptStatement } from "./member-role";

/**
 * The certificate and key of an application in the cluster's bucket. Of all roles, only the application's can read
 * them.
 *
 * @returns S3 URL of the folder
 */
export function clientCertificate(
  scope: Construct,
  cluster: AwsCluster,
  storage: Storage,
  { clientName, roleName }: { clientName: string; roleName: string },
): string {
  checkClientNames([clientName]);
  if (!Token.isUnresolved(roleName) && !/^[\w+=,.@-]{1,64}$/.test(roleName))
    throw new UsageError(`the name of an IAM role is required, got "${roleName}"`, {
      remedy: "use the name of the role, not its ARN",
    });
  const { layout } = planPki(cluster);
  const { certFile, keyFile } = layout.client(clientName);
  const prefix = clientPrefix(clientName);
  const isKept = !existsSync(keyFile);
  for (const [name, file] of [
    ["ca.crt", layout.clientCa.certFile],
    ["client.crt", certFile],
    ["client.key", keyFile],
  ] as const)
    tlsObject(scope, name.replace(".", "_"), storage, {
      key: `${prefix}${name}`,
      file,
      isKept,
      postcondition: [
        {
          condition: `\${self.source_hash != "${NOT_FOUND}"}`,
          errorMessage: `${file} not found. Create it with issueCertificates, or copy it from the machine that created it.`,
        },
      ],
    });
  const objects = `${storage.bucketArn}/${prefix}*`;
  new IamRolePolicy(scope, "role_policy", {
    // Roles are global, so the region prevents conflicts between clusters with the same name.
    name: `etcd-${cluster.name}-${clientName}-${cluster.aws.region}`,
    role: roleName,
    policy: new DataAwsIamPolicyDocument(scope, "access", {
      statement: [
        { sid: "ReadCertificate", actions: ["s3:GetObject"], resources: [objects] },
        decryptStatement(storage, [objects]),
      ],
    }).json,
  });
  return `s3://${storage.bucketName}/${prefix.slice(0, -1)}`;
}
