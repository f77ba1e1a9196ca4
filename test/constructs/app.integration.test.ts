import { access, readdir, readFile, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { stringify } from "yaml";
import { programs } from "../../lib/rendering/programs";
import { writeBuild } from "../support/built-package";
import { TYPICAL } from "../support/definitions";
import { Project } from "./support/run";

const DEFINITION = "name: demo\ntarget: aws\naws: { region: eu-central-1 }\n";
const LOCAL = DEFINITION.replace("target: aws", "target: local");
const PROVIDER = "@cdktf/provider-aws";

let project: Project;
beforeEach(async () => {
  project = await Project.create(DEFINITION);
});
afterEach(() => project.remove());

describe("bin/app.ts", () => {
  // The metrics port adds one security group rule, and its URL for each member.
  test.each([
    ["without its metrics port", 4173, 88, / +metricsPort:.*\n/],
    ["with its metrics port", 4192, 89, ""],
  ])("a typical cluster %s: at most %i lines and %i resources", async (_, lines, resources, omitted) => {
    await project.write("cluster.yaml", stringify(TYPICAL).replace(omitted, ""));
    await project.run("bin/cdktf-etcd.ts", ["pki", "init"]);
    const { exitCode, stderr } = await project.run("bin/app.ts");
    expect(exitCode, stderr).toBe(0);
    expect(await project.stacks()).toEqual(["demo-aws"]);
    const text = await project.stackText("demo-aws");
    const { resource } = JSON.parse(text) as { resource: Record<string, object> };
    expect(text.split("\n").length).toBeLessThanOrEqual(lines);
    expect(Object.values(resource).flatMap(Object.keys).length).toBeLessThanOrEqual(resources);

    // Only the programs are assets.
    const assets = join(project.folder, "cdktf.out/stacks/demo-aws/assets");
    const expected = ["programs", ...programs().map(({ key }) => key)];
    expect((await readdir(assets, { recursive: true })).toSorted()).toEqual(expected.toSorted());
    for (const { key, content } of programs())
      expect(await readFile(join(assets, key), "utf8")).toBe(content);
  });

  test("supports CDKTF_ETCD_CLUSTER and CDKTF_OUTDIR", async () => {
    await project.write("other.yaml", "name: other\ntarget: local\n");
    const env = {
      CDKTF_ETCD_CLUSTER: "other.yaml",
      CDKTF_OUTDIR: join(project.folder, "elsewhere"),
    };
    const { exitCode, stderr } = await project.run("bin/app.ts", [], env);
    expect(exitCode, stderr).toBe(0);
    const text = await project.stackText("other-local", "elsewhere");
    expect(text).not.toContain(project.folder);
    expect(text).toContain('"path": "../../../terraform.other-local.tfstate"');
  });

  test("reports an invalid definition without a stack trace", async () => {
    await project.write("cluster.yaml", `${DEFINITION}members: 8\n`);
    const { exitCode, stderr } = await project.run("bin/app.ts");
    expect(exitCode).toBe(2);
    expect(stderr).toContain("cluster.yaml:4:10 members: must have 1 to 7 members, got 8");
    expect(stderr).not.toMatch(/\n\s+at /);
    await expect(access(join(project.folder, "cdktf.out"))).rejects.toThrow("ENOENT");
  });
});

/** Large packages must only be loaded by the commands that need them. */
describe("loaded packages", () => {
  const build = resolve("node_modules", ".cache", `test-build-${process.pid}`);
  beforeAll(() => writeBuild(build));
  afterAll(() => rm(build, { recursive: true, force: true }));

  const packagesOf = (files: readonly string[]) => [
    ...new Set(files.map((file) => /node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(file)?.[1])),
  ];

  test("aws: only the required modules of the AWS provider", async () => {
    const { exitCode, stderr, loaded } = await project.runNode([join(build, "bin", "app.js")]);
    expect(exitCode, stderr).toBe(0);
    expect(loaded.filter((file) => file.includes(`${PROVIDER}/lib/instance/`))).not.toEqual([]);
    expect(loaded.filter((file) => /provider-aws\/lib\/(index|lazy-index)\.js$/.test(file))).toEqual([]);
    for (const name of ["etcd3", "@peculiar/x509"]) expect(packagesOf(loaded)).not.toContain(name);
  });

  test("local: not the AWS provider", async () => {
    await project.write("cluster.yaml", LOCAL);
    const { loaded } = await project.runNode([join(build, "bin", "app.js")]);
    expect(await project.stacks()).toEqual(["demo-local"]);
    expect(packagesOf(loaded)).toContain("cdktf");
    for (const name of [PROVIDER, "handlebars", "etcd3", "tar"])
      expect(packagesOf(loaded)).not.toContain(name);
  });
});
