import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { App, TerraformStack, Token } from "cdktf";
import { spawnSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { parse } from "yaml";
import { DefinitionError, EtcdCluster, parseCluster, type CloudInitDefinition } from "../../lib";
import { MACHINE } from "../../lib/rendering/machine-layout";
import { renderMemberFiles, renderUserData } from "../../lib/rendering/member-files";
import { aws, REGION } from "../support/definitions";
import { Synthesized } from "../support/synthesized";

function create(cloudInit: CloudInitDefinition = {}) {
  const stack = new TerraformStack(new App(), "platform");
  new AwsProvider(stack, "aws", { region: REGION });
  const props = { name: "shop", members: 1, tls: false, aws: { region: REGION, cloudInit } } as const;
  return { stack, etcd: new EtcdCluster(stack, "etcd", props) };
}

const files = (...paths: string[]) => ({ write_files: paths.map((path) => ({ path, content: "" })) });

function issuesOf(attempt: () => unknown): DefinitionError["issues"] {
  try {
    attempt();
    return [];
  } catch (error) {
    if (error instanceof DefinitionError) return error.issues;
    throw error;
  }
}

describe("addCloudInit", () => {
  test("adds to the props and to earlier calls, line by line, and escapes Terraform's templates", () => {
    const { stack, etcd } = create({ runcmd: ["echo first"] });
    etcd.addCloudInit({ write_files: [{ path: "/etc/agent.conf", content: "a=${HOME}\nb=%{x}\n" }] });
    etcd.addCloudInit({ runcmd: ["echo second"], packages: ["htop"] });
    // JavaScript callers pass undefined for a missing setting.
    etcd.addCloudInit(undefined as never);
    expect(etcd.cluster.aws.cloudInit).toMatchObject({ runcmd: ["echo first", "echo second"] });
    const { text, userData } = Synthesized.of(stack);
    expect(text).toMatch(/^ +" {3}a=\$\$\{HOME\}",\n +" {3}b=%%\{x\}",$/m);
    expect(userData[0]).toMatch(/packages htop\n[^]* echo first\n[^]* echo second\n/);
  });

  test("changes only the setting aws.cloudInit, by which the members are rolled", () => {
    const { stack, etcd } = create();
    const settings = () =>
      Object.entries(Synthesized.of(stack).json.locals ?? {}).find(([name]) =>
        name.includes("settings_in_definition"),
      )?.[1] as Record<string, string>;
    const before = settings();
    etcd.addCloudInit({ packages: ["htop"] });
    expect(before["aws.cloudInit"]).toBe("none");
    expect(settings()).toEqual({ ...before, "aws.cloudInit": expect.stringMatching(/^[0-9a-f]{8}$/) });
  });

  test("fails synthesis with the number of bytes that do not fit", () => {
    const synthesize = (bytes: number) => {
      const { stack, etcd } = create();
      etcd.addCloudInit({ write_files: [{ path: "/opt/large", content: "x".repeat(bytes) }] });
      return issuesOf(() => Synthesized.of(stack));
    };
    const [issue] = synthesize(9000);
    expect(issue?.path).toBe("aws.cloudInit");
    const excess = Number(/ is (\d+) bytes too large/.exec(issue?.message ?? "")?.[1]);
    expect(synthesize(9000 - excess)).toEqual([]);
    expect(synthesize(9001 - excess)).toHaveLength(1);
  });

  test("refuses references and control characters, all at once", () => {
    const { etcd } = create();
    const runcmd = [`echo ${etcd.bucketName}`, `echo ${Token.asNumber({ resolve: () => 1 })}`, "a\rb"];
    expect(() => etcd.addCloudInit({ runcmd })).toThrow(
      /runcmd\[0\]: must not contain a reference[^]*\[1\]: must not contain a reference[^]*\[2\]: .* control/,
    );
    expect(etcd.cluster.aws.cloudInit.runcmd).toEqual([]);
  });

  test("refuses all paths that a member uses, however they are written", () => {
    const { etcd } = create({ runcmd: ["true"] });
    const paths = [
      ...renderMemberFiles(etcd.cluster, etcd.cluster.members[0]!).map(({ path }) => path),
      ...Object.values(MACHINE).filter((value) => /^\/.*etcd/.test(value)),
      ...["/etc/etcd/tls/peer.key", "/var/lib/etcd/data/member/snap/db", "/var/run/etcd-once.env"],
      ...["/opt/../etc/etcd/etcd.env", "//etc/etcd/etcd.env", "/etc/./etcd/etcd.env", "etc/etcd/etcd.env"],
      ...["etcd.service", "etcd-.service", "service", "var-lib-etcd.mount", "var-.mount"].map(
        (unit) => `/etc/systemd/system/${unit}.d/a.conf`,
      ),
      "/usr/lib/systemd/system/etcd.service.d/a.conf",
    ];
    const accepted = paths.filter((path) => issuesOf(() => etcd.addCloudInit(files(path))).length === 0);
    expect(accepted).toEqual([]);
    etcd.addCloudInit(files("/etc/systemd/system/agent.service", "/opt/agent/etcd.yaml", "/root/.profile"));
  });
});

describe("aws.cloudInit", () => {
  const written = (cloudInit: CloudInitDefinition) => {
    const cluster = aws({ aws: { region: REGION, cloudInit } });
    const userData = renderUserData(cluster, cluster.members[0]!);
    return (parse(userData) as { write_files: { path: string; content: string }[] }).write_files;
  };

  test("reports each mistake with its line, and accepts variables of the shell", () => {
    const lines = [
      ...["name: demo", "target: aws", "aws:", `  region: ${REGION}`, "  cloudInit:", "    write_files:"],
      "      - { path: /etc/etcd/etcd.env, content: a }",
      "      - { path: /opt/a, content: a, permissions: 600 }",
      "    packages: [a; reboot]",
      "    runcmd: ['echo ${HOME}']",
      "    bootcmd: []",
    ];
    const issues = issuesOf(() => parseCluster(lines.join("\n")));
    expect(issues.map(({ line }) => line)).toEqual([7, 8, 9, 11]);
    const valid = [...lines.slice(0, 5), lines[9]].join("\n");
    expect(issuesOf(() => parseCluster(valid))).toEqual([]);
  });

  test("writes files unchanged", () => {
    const contents = ["", "\n", "a", "  a\nb\n", "\n\ta\n \n\n", "a: b\n---\nruncmd: [x]\n", "{{a}} é \n"];
    const write_files = contents.map((content, i) => ({ path: `/opt/${i}`, content, permissions: "0600" }));
    expect(written({ write_files }).slice(-contents.length)).toEqual(write_files);
  });

  test("runs all commands in one shell, and reports those that fail", () => {
    const script = written({ runcmd: ["A=1", "(exit 3)", 'echo "${A}" # comment'] }).at(-1)?.content ?? "";
    expect(spawnSync("sh", ["-c", script], { encoding: "utf8" })).toMatchObject({
      status: 1,
      stdout: "etcd-additions: FAILED: runcmd[1]: exit status 3\n1\n",
    });
  });
});
