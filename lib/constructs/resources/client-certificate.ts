import { DataAwsIamPolicyDocument } from "@cdktf/provider-aws/lib/data-aws-iam-policy-document";
import { IamRolePolicy } from "@cdktf/provider-aws/lib/iam-role-policy";
import { Construct } from "constructs";
import { existsSync } from "node:fs";
import { clientPrefix } from "../../cluster/bucket";
import type { AwsCluster } from "../../cluster/cluster";
import { checkClientNames, OPERATOR } from "../../cluster/pki-layout";
import { UsageError } from "../../common/errors";
import { quote } from "../../common/messages";
import { planPki } from "../../pki/plan";
import { resolveTokens } from "../hcl-string";
import type { Storage } from "./bucket";
import { NOT_FOUND, addTlsObject } from "./bucket-objects";
import { decryptStatement } from "./member-role";

/**
 * Matches an IAM role name, or a Terraform reference that could be one. References to an ARN or a security group are
 * likely mistakes, and do not match.
 */
const ROLE_NAME = /^[\w+=,.@-]{1,64}$|\$\{(?!aws_security_group\.|.*\.arn\}$)/;

/** S3 URLs of an application's files, for `aws s3 cp`. */
export interface ClientFiles {
  /** S3 URL of the CA certificate with which the client verifies the members: `s3://BUCKET/clients/NAME/ca.crt`. */
  readonly caUrl: string;
  /** The application's certificate: `s3://BUCKET/clients/NAME/client.crt`. */
  readonly certUrl: string;
  /** The application's private key: `s3://BUCKET/clients/NAME/client.key`. */
  readonly keyUrl: string;
  /** For a client with `password: true`: `s3://BUCKET/clients/NAME/password`. @default - it has no password */
  readonly passwordUrl?: string;
}

interface ClientProps {
  readonly clientName: string;
  readonly roleName: unknown;
  /** Address of the check at the end of a deploy; undefined with `postDeployCheck: false`. */
  readonly check: string | undefined;
}

/**
 * Adds an application's client certificate and key to the cluster's S3 bucket, and allows the application's IAM role to
 * read them. The IAM roles of members and of other applications get no access.
 */
export function addClientCertificate(
  parent: Construct,
  cluster: AwsCluster,
  storage: Storage,
  { clientName, roleName, check }: ClientProps,
): ClientFiles {
  if (typeof clientName !== "string") {
    throw new UsageError("grantClient: pass the client's name, then its role");
  }
  checkClientNames([clientName]);
  if ([OPERATOR, "root", ...cluster.members.map(({ name }) => name)].includes(clientName)) {
    throw new UsageError(`the client name ${clientName} is reserved for an administrator or a member`);
  }

  if (cluster.clients !== undefined && !Object.hasOwn(cluster.clients, clientName)) {
    throw new UsageError(`grantClient: ${clientName} is not among the clients, so etcd would deny it`, {
      remedy: "declare it in the prop clients, or remove this call",
    });
  }

  if (typeof roleName !== "string" || !ROLE_NAME.test(resolveTokens(parent, roleName))) {
    throw new UsageError(`the name of an IAM role is required, got ${quote(roleName)}`, {
      remedy: "pass the role or its name, not its ARN",
    });
  }
  if (parent.node.tryFindChild(`client_${clientName}`)) {
    throw new UsageError(`the client ${clientName} already has a role`, {
      remedy: "use one name for each role",
    });
  }

  const { layout, advice } = planPki(cluster);
  const scope = new Construct(parent, `client_${clientName}`);
  const { certFile, keyFile } = layout.client(clientName);
  const prefix = clientPrefix(clientName);

  const hasPassword = cluster.clients?.[clientName]?.password === true;
  const files = {
    "ca.crt": layout.clientCa.certFile,
    "client.crt": certFile,
    "client.key": keyFile,
    ...(hasPassword && { password: layout.passwordFile(clientName) }),
  };
  for (const [name, file] of Object.entries(files)) {
    addTlsObject(scope, name.replace(".", "_"), storage, {
      key: `${prefix}${name}`,
      file,
      lacksLocalKey: !existsSync(name === "password" ? file : keyFile),
      postcondition: [
        {
          condition: `\${self.source_hash != "${NOT_FOUND}"}`,
          errorMessage: `${file} not found. To create it, ${advice.init}. If it is already deployed, copy it from the machine that created it.`,
        },
      ],
    });
  }

  const objects = `${storage.bucketArn}/${prefix}*`;
  const policy = new IamRolePolicy(scope, "role_policy", {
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
  // Until the check has enabled authentication, the key gives access to everything in etcd.
  if (check !== undefined) policy.dependsOn = [check];

  const folder = `s3://${storage.bucketName}/${prefix}`;
  return {
    caUrl: `${folder}ca.crt`,
    certUrl: `${folder}client.crt`,
    keyUrl: `${folder}client.key`,
    ...(hasPassword && { passwordUrl: `${folder}password` }),
  };
}
