/** An EtcdCluster among the aspects, stacks and tests of a larger app. */
import { DataAwsVpc } from "@cdktf/provider-aws/lib/data-aws-vpc";
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import {
  App,
  Aspects,
  Fn,
  TerraformDataSource,
  TerraformStack,
  TerraformVariable,
  Testing,
  Token,
} from "cdktf";
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { describe, expect, test } from "vitest";
import { EtcdCluster } from "../../lib";
import { taggingAspect } from "../support/aws/tagging-aspect";
import { REGION } from "../support/definitions";
import { environmentOf, Synthesized } from "../support/synthesized";
import { useProject } from "../support/use-project";

useProject();

const SHOP = { name: "shop", members: 1 } as const;

function userStack(app = new App({ outdir: "cdktf.out" }), id = "platform", region = REGION): TerraformStack {
  const stack = new TerraformStack(app, id);
  new AwsProvider(stack, "aws", { region });
  return stack;
}

describe("tagging aspect", () => {
  test.each(["stack", "cluster"] as const)(
    "on the %s: tags both volumes, but no lookups or objects",
    (scope) => {
      const stack = userStack();
      const cluster = new EtcdCluster(stack, "etcd", SHOP);
      cluster.grantClient("checkout", "checkout-role");
      for (const node of cluster.node.findAll()) {
        if (node instanceof TerraformDataSource && "tags" in node) node.addOverride("tags.owner", "ops");
      }
      new DataAwsVpc(cluster, "of_the_user");
      Aspects.of({ stack, cluster }[scope]).add(taggingAspect({ team: "platform" }));

      const synthesized = Synthesized.of(stack);
      const isTagged = (type: string) => Object.values(synthesized.data(type)).some((one) => "tags" in one);
      expect(Object.keys(synthesized.json.data!).filter(isTagged)).toEqual(["aws_vpc"]);
      for (const object of synthesized.all("aws_s3_object")) expect(object).not.toHaveProperty("tags");
      expect(synthesized.all("aws_ebs_volume")).toMatchObject([{ tags: { team: "platform" } }]);
      expect(synthesized.all("aws_instance")).toMatchObject([
        { volume_tags: { team: "platform", Name: "shop-etcd-0-root" } },
      ]);
    },
  );

  test("can use overrides, and keeps the user's tags of the root volume", () => {
    const stack = userStack();
    const { volume, instance } = new EtcdCluster(stack, "etcd", SHOP).instances.get("etcd-0")!;
    instance.volumeTags = { ...instance.volumeTagsInput, backup: "no" };
    for (const resource of [volume, instance]) resource.addOverride("tags.team", "platform");

    const synthesized = Synthesized.of(stack);
    expect(synthesized.all("aws_instance")).toMatchObject([
      { volume_tags: { team: "platform", backup: "no" } },
    ]);
    const [, mustBeKnown] = Object.entries(synthesized.json.locals!).find(([name]) =>
      name.includes("tag_values"),
    )!;
    expect(mustBeKnown).toMatchObject([{ team: "platform" }]);
  });

  test("can merge the tags in Terraform", () => {
    const stack = userStack();
    const { volume } = new EtcdCluster(stack, "etcd", SHOP).instances.get("etcd-0")!;
    const common = new TerraformVariable(stack, "common", {});
    volume.tags = Token.asStringMap(Fn.merge([common.value, volume.tagsInput]));
    const [instance] = Synthesized.of(stack).all("aws_instance");
    expect(instance?.["volume_tags"]).toMatch(
      /^\$\{merge\(.*merge\(var\.common, .*"shop-etcd-0-root"\}\)\}$/,
    );
  });
});

describe("two stacks", () => {
  function synth(dev: object, prod: object): void {
    const app = new App({ outdir: "cdktf.out" });
    new EtcdCluster(userStack(app, "dev"), "etcd", { ...SHOP, ...dev });
    new EtcdCluster(userStack(app, "prod", "us-west-2"), "etcd", { ...SHOP, ...prod });
    app.synth();
  }

  test("cannot share a folder in pki/, even in different regions", () => {
    expect(() => synth({}, {})).toThrow("and prod/etcd would share the CAs and private keys in pki/shop");
    expect(() => synth({ name: "shop-dev" }, {})).not.toThrow();
  });

  test("can have clusters of the same name without TLS", () => {
    expect(() => synth({ tls: false }, { tls: false })).not.toThrow();
  });
});

test("synth: writes the cloud-init of each member, and deletes that of former members", () => {
  const folder = "cdktf.out/stacks/platform";
  const files = () => readdirSync(folder).filter((file) => file.endsWith(".yaml"));
  const app = new App({ outdir: "cdktf.out" });
  const stack = userStack(app);
  for (const name of ["locks", "shop"]) {
    new EtcdCluster(stack, name, { ...SHOP, name }).addCloudInit({ runcmd: ["echo added"] });
  }
  app.synth();
  const contents = files().map((file) => readFileSync(`${folder}/${file}`, "utf8"));
  expect(contents).toEqual(Synthesized.of(stack).userData.map((text) => text.replaceAll("$${", "${")));

  const later = new App({ outdir: "cdktf.out" });
  new EtcdCluster(userStack(later), "shop", SHOP);
  later.synth();
  expect(files()).toEqual(["etcd-0.cloud-init.yaml"]);
});

test("outputs: show the members' peer list in plain text", () => {
  const stack = userStack();
  new EtcdCluster(stack, "etcd", { name: "shop" });
  const { json, userData } = Synthesized.of(stack);
  const value = environmentOf(userData[0]!, "ETCD_INITIAL_CLUSTER");
  expect(Object.values(json.output!)).toContainEqual({ value });
});

test("Testing.synth: is the same in different checkouts, with the app that docs/own-stack.md names", () => {
  const home = process.cwd();
  const [first, second] = ["checkout", "ci/runner/checkout"].map((folder) => {
    mkdirSync(folder, { recursive: true });
    process.chdir(folder);
    try {
      const stack = userStack(Testing.app({ outdir: "cdktf.out" }));
      new EtcdCluster(stack, "etcd", SHOP);
      return Synthesized.of(stack).text;
    } finally {
      process.chdir(home);
    }
  });
  expect(second).toBe(first);
});
