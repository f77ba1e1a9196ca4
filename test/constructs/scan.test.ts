/** Security checks for all stack variants. checkov.drills.ts has the general ones. */
import { beforeAll, describe, expect, test } from "vitest";
import { Testing } from "cdktf";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join, resolve } from "node:path";
import type { AwsCluster } from "../../lib/cluster/cluster";
import { CLUSTER_OUTPUT, parseOutputs } from "../../lib/cluster/outputs";
import { buildApp } from "../support/build-app";
import { aws, VARIANTS } from "../support/definitions";
import {
  addCertificates,
  environmentOf,
  onlyStack,
  synthesize,
  type Attributes,
  type Synthesized,
} from "../support/synthesized";
import { useProject } from "../support/use-project";

useProject();

const variants = Object.entries({ "the default definition": {}, ...VARIANTS }).map(
  ([name, definition]): [string, AwsCluster] => [name, aws(definition)],
);

/** The name of a checkout that would be evaluated in Terraform's strings. */
const FOLDER = "my ${path.cwd}%{ if";

const ANY_ADDRESS = /^(0\.0\.0\.0|::)\/0$/;

/** Policy statements that can contain `*`, with the reason. */
const WILDCARDS: Readonly<Record<string, string>> = {
  NothingWithoutTls: "a Deny statement",
  BucketOnlyFromVpc: "a Deny statement",
  UpdatesOfAmazonLinux: "AWS's public repositories, which are read without credentials",
  OnlyRolesOfThisAccount: "the policies in the definition determine the buckets",
  SessionManager: "AWS does not support resource restrictions for these actions",
};

interface Statement {
  readonly sid?: string;
  readonly effect?: string;
  readonly actions: readonly string[];
  readonly resources?: readonly string[];
  readonly principals?: readonly { readonly type: string; readonly identifiers: readonly string[] }[];
  readonly condition?: readonly {
    readonly test: string;
    readonly variable: string;
    readonly values: readonly string[];
  }[];
}

function statements(stack: Synthesized, document?: string): Statement[] {
  return Object.entries(stack.data("aws_iam_policy_document"))
    .filter(([name]) => document === undefined || name === document)
    .flatMap(([, { statement }]) => statement as Statement[]);
}

/** Returns the only resource of a type, which must belong to the cluster's bucket. */
function ofBucket(stack: Synthesized, type: string): Attributes {
  const [resource, ...others] = stack.all(type);
  expect(others).toEqual([]);
  expect(resource).toMatchObject({ bucket: "${aws_s3_bucket.storage_bucket.bucket}" });
  return resource!;
}

describe.each(variants)("%s", (_, cluster) => {
  let stack: Synthesized;
  beforeAll(async () => {
    stack = await synthesize(cluster);
  });

  test("opens no port to 0.0.0.0/0 unless the definition acknowledges it", () => {
    const open = stack
      .all("aws_vpc_security_group_ingress_rule")
      .filter(({ cidr_ipv4 }) => ANY_ADDRESS.test(String(cidr_ipv4)));
    const acknowledged = cluster.aws.clientAccess.cidrs.filter((cidr) => ANY_ADDRESS.test(cidr));
    const ports = cluster.members[0]?.metricsUrl === undefined ? [2379] : [2379, 2381];
    expect(open.map(({ from_port }) => from_port).toSorted()).toEqual(acknowledged.length === 0 ? [] : ports);
    for (const group of [...stack.all("aws_security_group"), ...stack.all("aws_default_security_group")])
      for (const rules of ["ingress", "egress"]) expect(group).not.toHaveProperty(rules);
  });

  test("opens the peer port only to the members", () => {
    const rules = stack
      .all("aws_vpc_security_group_ingress_rule")
      .filter(({ from_port }) => from_port === 2380);
    expect(rules).toMatchObject([{ referenced_security_group_id: rules[0]?.["security_group_id"] }]);
  });

  test("requires certificates from clients and peers, unless TLS is off", () => {
    for (const variable of ["ETCD_CLIENT_CERT_AUTH", "ETCD_PEER_CLIENT_CERT_AUTH"])
      expect(
        stack.userData.map((text) => environmentOf(text, variable)),
        variable,
      ).toEqual(cluster.members.map(() => (cluster.tls === undefined ? undefined : "true")));
  });

  test("keeps the versions of backups, which members can neither delete nor read", () => {
    expect(ofBucket(stack, "aws_s3_bucket_versioning")["versioning_configuration"]).toEqual({
      status: "Enabled",
    });
    for (const { name } of cluster.members) {
      const actionsOn = (pattern: RegExp): string[] =>
        statements(stack, `${name}_access`)
          .filter(({ resources = [] }) => resources.some((resource) => pattern.test(resource)))
          .flatMap(({ actions }) => actions);
      expect(actionsOn(/bucket_arn\}\/(backups|\*)/)).toEqual(["s3:PutObject"]);
      // A change of the bucket's versioning or lifecycle rules would also delete them.
      expect(actionsOn(/bucket_arn\}$/)).toEqual(["s3:GetEncryptionConfiguration", "s3:ListBucket"]);
    }
  });

  test("describes every rule, and allows outbound traffic only if required", () => {
    const rules = [
      ...stack.all("aws_vpc_security_group_ingress_rule"),
      ...stack.all("aws_vpc_security_group_egress_rule"),
    ];
    for (const rule of rules) {
      // https://docs.aws.amazon.com/AWSEC2/latest/APIReference/API_IpRange.html
      expect(rule["description"]).toMatch(/^[A-Za-z0-9 ._:/()#,@[\]+=&;{}!$*-]{1,255}$/);
      expect(rule["ip_protocol"]).toBe("tcp");
      expect(rule["from_port"]).toBe(rule["to_port"]);
    }
    const { internet, vpcId } = cluster.aws.network;
    const needsInternet =
      internet !== "none" ||
      cluster.etcd.source === "download" ||
      (cluster.aws.sessionManager && vpcId !== undefined);
    const out = rules.filter(
      ({ cidr_ipv4, description }) =>
        ANY_ADDRESS.test(String(cidr_ipv4)) && !/client|metrics/.test(String(description)),
    );
    expect(out.length > 0).toBe(needsInternet);
  });

  test("allows connections to interface endpoints, which have private addresses", () => {
    const rules = stack
      .all("aws_vpc_security_group_egress_rule")
      .filter(({ from_port, to_port }) => from_port === 443 && to_port === 443);
    const { vpcId, endpoints } = cluster.aws.network;
    if (vpcId !== undefined)
      expect(rules).toContainEqual(expect.objectContaining({ cidr_ipv4: "10.0.0.0/8" }));
    const groups = rules.filter(
      ({ referenced_security_group_id }) => referenced_security_group_id !== undefined,
    );
    expect(groups).toHaveLength(endpoints.length === 0 ? 0 : 1);
  });

  test("creates public addresses only if the definition requires them", () => {
    const { internet } = cluster.aws.network;
    const expected = { none: 0, nat: 1, public: cluster.members.length }[internet];
    expect(stack.all("aws_eip")).toHaveLength(expected);
  });

  test("encrypts the bucket with its key, and the state", () => {
    const given = cluster.aws.bucket.kmsKeyId;
    const key = "${local.storage_key_arn}";
    expect(stack.json.locals?.["storage_key_arn"]).toBe(given ?? "${aws_kms_key.storage_key.arn}");
    expect(ofBucket(stack, "aws_s3_bucket_server_side_encryption_configuration")["rule"]).toEqual([
      {
        apply_server_side_encryption_by_default: { sse_algorithm: "aws:kms", kms_master_key_id: key },
        bucket_key_enabled: false,
      },
    ]);
    for (const object of stack.all("aws_s3_object"))
      expect(object).toMatchObject({ server_side_encryption: "aws:kms", kms_key_id: key });
    expect(stack.all("aws_kms_key")).toHaveLength(given === undefined ? 1 : 0);
    for (const kmsKey of stack.all("aws_kms_key"))
      expect(kmsKey).toMatchObject({ deletion_window_in_days: 30 });
    if (cluster.aws.state !== undefined)
      expect(stack.json.terraform["backend"]).toMatchObject({ s3: { encrypt: true } });
  });

  test("has a bucket that requires TLS", () => {
    const policy = ofBucket(stack, "aws_s3_bucket_policy");
    expect(policy["policy"]).toBe("${data.aws_iam_policy_document.storage_tls_only.json}");
    expect(statements(stack, "storage_tls_only")).toEqual([
      {
        sid: "NothingWithoutTls",
        effect: "Deny",
        principals: [{ type: "*", identifiers: ["*"] }],
        actions: ["s3:*"],
        resources: ["${local.storage_bucket_arn}", "${local.storage_bucket_arn}/*"],
        condition: [{ test: "Bool", variable: "aws:SecureTransport", values: ["false"] }],
      },
    ]);
    for (const object of stack.all("aws_s3_object"))
      expect(object["depends_on"]).toContain("aws_s3_bucket_policy.storage_policy");
  });

  test("keeps instance metadata from containers, and has no SSH key", () => {
    for (const instance of stack.all("aws_instance")) {
      expect(instance).toMatchObject({ metadata_options: { http_put_response_hop_limit: 1 } });
      expect(instance).not.toHaveProperty("key_name");
    }
  });

  test("protects data from destruction unless preventDestroy is false", () => {
    const { preventDestroy } = cluster.aws;
    for (const type of ["aws_ebs_volume", "aws_s3_bucket", "aws_kms_key"])
      for (const resource of stack.all(type))
        expect(resource, type).toMatchObject({ lifecycle: { prevent_destroy: preventDestroy } });
    expect(stack.all("aws_s3_bucket")).toMatchObject([{ force_destroy: !preventDestroy }]);
  });

  test("has no wildcards in policies without a documented reason", () => {
    const wild = statements(stack).filter(
      ({ actions, resources = [] }) =>
        actions.some((action) => action.includes("*")) ||
        resources.some((resource) => resource === "*" || !resource.startsWith("${local.storage_")),
    );
    expect(wild.map(({ sid }) => sid).filter((sid) => WILDCARDS[sid ?? ""] === undefined)).toEqual([]);
    // Other wildcards are only allowed at the end of a path in the cluster's bucket.
    for (const { sid, resources = [] } of statements(stack).filter((statement) => !wild.includes(statement)))
      for (const resource of resources.filter((candidate) => candidate.includes("*")))
        expect(resource, sid).toMatch(/^\$\{local\.storage_bucket_arn\}\/([^*]+\/)?\*$/);
    for (const statement of statements(stack)) {
      const isPublic = (statement.principals ?? []).some(({ identifiers }) => identifiers.includes("*"));
      if (isPublic && statement.sid !== "UpdatesOfAmazonLinux")
        expect(statement.condition, statement.sid).not.toBeUndefined();
    }
    for (const type of ["aws_iam_user", "aws_iam_access_key"]) expect(stack.all(type)).toEqual([]);
    const attached = stack.all("aws_iam_role_policy_attachment").map(({ policy_arn }) => policy_arn);
    expect(new Set(attached)).toEqual(new Set(cluster.aws.rolePolicyArns));
    expect(attached).toHaveLength(cluster.members.length * cluster.aws.rolePolicyArns.length);
  });

  test("has a role for each member that can only read its own part of the bucket", () => {
    const names = cluster.members.map(({ name }) => name);
    expect(stack.all("aws_iam_role")).toHaveLength(names.length);
    for (const name of names) {
      const texts = statements(stack, `${name}_access`)
        .filter(({ sid }) => sid !== "SessionManager")
        .flatMap(({ resources = [], condition = [] }) => [
          ...resources,
          ...condition.filter(({ test: how }) => how === "StringLike").flatMap(({ values }) => values),
        ]);
      expect(texts).not.toEqual([]);
      for (const text of texts) {
        const path = text.replace(/^\$\{local\.storage_bucket_arn\}\/?/, "");
        const isAllowed =
          ["", "${local.storage_key_arn}"].includes(path) ||
          new RegExp(`^(members|status|restore)/${name}/\\*$`).test(path) ||
          ["programs/*", "etcd/*", "restore/request.json", "restore/backup.db.gz"].includes(path) ||
          // Only for writing.
          ["backups/hourly.db.gz", "backups/daily/*"].includes(path) ||
          // A prefix for listing, not an object: the names show whether the cluster exists.
          text === "status/*";
        expect(isAllowed, `${name}: ${text}`).toBe(true);
      }
      const instance = stack.resources("aws_instance")[`${name}_instance`];
      expect(instance?.["iam_instance_profile"]).toBe(`\${aws_iam_instance_profile.${name}_profile.name}`);
      expect(stack.resources("aws_iam_instance_profile")[`${name}_profile`]).toMatchObject({
        role: `\${aws_iam_role.${name}_role.name}`,
      });
      expect(stack.resources("aws_iam_role_policy")[`${name}_role_policy`]).toMatchObject({
        role: `\${aws_iam_role.${name}_role.name}`,
        policy: `\${data.aws_iam_policy_document.${name}_access.json}`,
      });
    }
  });

  test("creates instances after the endpoints, rules and permissions that they need", () => {
    const addresses = ["aws_vpc_endpoint", "aws_vpc_security_group_egress_rule"].flatMap((type) =>
      Object.keys(stack.resources(type)).map((name) => `${type}.${name}`),
    );
    for (const { name } of cluster.members) {
      const policies = ["aws_iam_role_policy", "aws_iam_role_policy_attachment"].flatMap((type) =>
        Object.keys(stack.resources(type))
          .filter((id) => id.startsWith(`${name}_`))
          .map((id) => `${type}.${id}`),
      );
      expect(policies).toHaveLength(1 + cluster.aws.rolePolicyArns.length);
      const { depends_on } = stack.resources("aws_instance")[`${name}_instance`]!;
      expect(depends_on).toEqual(expect.arrayContaining([...addresses, ...policies]));
    }
  });

  test("has outputs that the commands can read", () => {
    expect(Object.keys(stack.json.output ?? {})).toEqual([
      "etcd_bucket",
      CLUSTER_OUTPUT,
      "etcd_endpoints",
      "etcd_initial_cluster",
      "etcd_verify",
    ]);
    // Terraform evaluates the settings to maps.
    const value: unknown = JSON.parse(
      JSON.stringify(stack.json.output?.[CLUSTER_OUTPUT]?.value),
      (key, one: unknown) => (/settings$/i.test(key) ? {} : one),
    );
    expect(parseOutputs(value)).toEqual(value);
    // The check at the end of a deploy gets the IDs of the instances, not the escaped references.
    expect(stack.text).not.toContain("$${aws_");
  });

  test("does not contain private keys", () => {
    expect(keysIn(stack.text)).toEqual([]);
    if (cluster.tls?.pkiFolder !== undefined) expect(keyBodies().size).toBeGreaterThan(0);
  });
});

test("Terraform does not evaluate text from this machine", async () => {
  const outdir = resolve("out");
  mkdirSync(FOLDER);
  process.chdir(FOLDER);
  try {
    await addCertificates(aws());
    const { terraform, ...evaluated } = JSON.parse(
      Testing.synth(onlyStack(await buildApp(aws(), { outdir }))),
    ) as { terraform: object };
    // The exception is the configuration of the backend.
    expect(terraform).toMatchObject({
      backend: { local: { path: expect.stringContaining(`/${FOLDER}/`) } },
    });
    const text = JSON.stringify(evaluated);
    expect(text).toContain("$${path.cwd}%%{ if");
    expect(text).not.toMatch(/(?<!\$)\$\{path\.cwd|(?<!%)%\{/);
  } finally {
    process.chdir("..");
    rmSync(FOLDER, { recursive: true });
  }
});

/** The first line of each private key in the project, by file name. */
function keyBodies(): Map<string, string> {
  const files = existsSync("pki") ? readdirSync("pki", { recursive: true, encoding: "utf8" }) : [];
  return new Map(
    files
      .filter((file) => file.endsWith(".key"))
      .map((file) => [file, readFileSync(join("pki", file), "utf8").split("\n")[1] ?? ""]),
  );
}

/** Finds the project's private keys, and other strings that look like PEM or AWS keys. */
function keysIn(text: string): string[] {
  const own = [...keyBodies()].filter(([, body]) => text.includes(body)).map(([file]) => file);
  return [...own, ...(text.match(/-----BEGIN [A-Z ]+-----|\b(AKIA|ASIA)[0-9A-Z]{16}\b/g) ?? [])];
}
