/** Installs the npm package in another project. */
import clusterSchema from "../../lib/cluster/cluster.schema.json";
import { cp, mkdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import type { Backup } from "../../lib/backups/backup";
import { runProgram } from "../../lib/common/run-program";
import { definitionJsonSchema } from "../support/definition-docs";
import { defaultEtcd } from "../support/etcd";
import { freePortRange } from "../support/free-ports";
import { cluster, mustEnd, project, TSC, usePackage } from "./support/installed-package";
import { TYPED } from "./support/typed-programs";

const CLI = "node_modules/cdktf-etcd/dist/bin/cdktf-etcd.js";

usePackage();

const packageOf = (file: string): string | undefined =>
  /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(file)?.[1];

test("package: verify --endpoints works, and does not load code for definitions or downloads", async () => {
  const list = join(project, "list.cjs");
  await writeFile(
    list,
    'process.on("exit", () => process.stderr.write(Object.keys(require.cache).join("\\n")));\n',
  );
  const verify = [CLI, "verify", "--endpoints", cluster.endpoints.join(","), "--output", "json"];
  const { stdout, stderr } = await mustEnd(process.execPath, ["--require", list, ...verify], project);
  expect(JSON.parse(stdout)).toMatchObject({ verdict: "healthy" });
  const loaded = stderr
    .split("\n")
    .map(packageOf)
    .filter((name) => name !== undefined);
  expect(loaded).toContain("@grpc/grpc-js");
  expect(loaded).toContain("etcd3");
  expect(stderr).toContain("dist/lib/common/advice.js");
  for (const name of [
    "zod",
    "yaml",
    "cdktf",
    "constructs",
    "@cdktf/provider-aws",
    "handlebars",
    "execa",
    "undici",
  ])
    expect(loaded).not.toContain(name);
});

test("package: a deploy to AWS says what to install if CDKTF is missing", async () => {
  const place = join(project, "node_modules", "cdktf");
  await rm(place);
  try {
    await writeFile(
      join(project, "cluster.yaml"),
      "name: demo\ntarget: aws\ntls: false\naws: { region: eu-central-1 }\n",
    );
    const env = { ...process.env, TERRAFORM_BINARY_NAME: "true" };
    const command = [CLI, "up"];
    const { exitCode, stderr } = await runProgram(process.execPath, command, { cwd: project, env });
    expect(exitCode, stderr).toBe(4);
    expect(stderr).toContain("error: the npm package cdktf is not installed, which deploys need\n");
    expect(stderr).toContain("npm install cdktf constructs @cdktf/provider-aws");
  } finally {
    await symlink(resolve("node_modules", "cdktf"), place);
  }
});

test.each([
  ["require", "main.cjs", 'const { verify } = require("cdktf-etcd/verification");'],
  ["import", "main.mjs", 'import { verify } from "cdktf-etcd/verification";'],
])("package: an application can verify a cluster with %s()", async (_, file, load) => {
  const options = JSON.stringify({ endpoints: cluster.endpoints });
  await writeFile(
    join(project, file),
    `${load}\nvoid verify(${options}).then(({ verdict }) => { console.log(verdict); process.exit(0); });\n`,
  );
  expect((await mustEnd(process.execPath, [file], project)).stdout).toBe("healthy");
});

test("package: all entry points share the same error classes", async () => {
  await writeFile(
    join(project, "errors.cjs"),
    `const { verify } = require("cdktf-etcd/verification");
     const { up } = require("cdktf-etcd/operations");
     const { UsageError } = require("cdktf-etcd");
     void Promise.allSettled([verify({ endpoints: ["ftp://a"] }), up({ cluster: "missing.yaml" }, {})]).then((results) => {
       console.log(results.map(({ reason }) => reason instanceof UsageError).join());
       process.exit(0);
     });\n`,
  );
  expect((await mustEnd(process.execPath, ["errors.cjs"], project)).stdout).toBe("true,true");
});

test("package: an application can run the operations on a local cluster without loading CDKTF", async () => {
  const folder = join(project, "operations");
  await mkdir(folder);
  const port = await freePortRange(2);
  const local = { clientPort: port, peerPort: port + 1, etcdPath: (await defaultEtcd()).etcd };
  await writeFile(
    join(folder, "cluster.yaml"),
    JSON.stringify({ name: "demo", target: "local", members: 1, local }),
  );
  await writeFile(
    join(folder, "main.mjs"),
    `import { createRequire } from "node:module";
     import { backup, backupName, defrag, down, listBackups, restore, roll, up } from "cdktf-etcd/operations";
     const io = { signal: new AbortController().signal, onLine: () => {}, ask: async () => {} };
     const options = { callTimeout: "60s" };
     const results = {};
     try {
       results.up = await up({}, io);
       const aborted = { ...io, signal: AbortSignal.abort() };
       results.aborted = await down({ deleteData: true }, aborted).catch(({ name }) => name);
       results.taken = await backup(options, io);
       results.listed = await listBackups(options, io);
       results.roll = await roll({ members: "all", allowDowntime: true }, io);
       results.defrag = await defrag(options, io);
       results.restore = await restore({ ...options, from: backupName(results.taken[0]) }, io);
     } finally {
       results.down = await down({ deleteData: true, deleteBackups: true }, io);
     }
     const loaded = Object.keys(createRequire(import.meta.url).cache);
     console.log(JSON.stringify({ results, loaded }, (_, value) => (typeof value === "bigint" ? String(value) : value)));
     process.exit(0);\n`,
  );
  const { stdout } = await mustEnd(process.execPath, ["main.mjs"], folder);
  const { results, loaded } = JSON.parse(stdout) as { results: { taken: [Backup] }; loaded: string[] };
  const verification = { isHealthy: true, report: { verdict: "healthy" } };
  expect(results).toMatchObject({
    up: { steps: [{ kind: "create" }], verification },
    aborted: "AbortError",
    taken: [{ kind: "regular", member: "etcd-0" }],
    listed: { backups: results.taken },
    roll: { steps: [{ kind: "restart" }], verification },
    defrag: [{}],
    restore: {
      backup: results.taken[0],
      revision: expect.any(Number) as number,
      undo: { from: expect.stringMatching(/^before-restore_/) as string, withUsers: false },
      verification,
    },
    down: { wasDeployed: true },
  });
  const packages = loaded.map(packageOf);
  expect(packages).toContain("zod");
  for (const name of ["cdktf", "constructs", "@cdktf/provider-aws"]) expect(packages).not.toContain(name);
});

test("package: has source maps that contain the sources", async () => {
  const program = 'require("cdktf-etcd/verification").verify({ endpoints: ["ftp://a"] })';
  const { stderr } = await runProgram(process.execPath, ["--enable-source-maps", "--eval", program], {
    cwd: project,
  });
  expect(stderr).toMatch(/lib\/verification\/verify\.ts:\d+:\d+/);

  const map: unknown = JSON.parse(await readFile(join(project, `${CLI}.map`), "utf8"));
  expect(map).toMatchObject({ sourcesContent: [await readFile("bin/cdktf-etcd.ts", "utf8")] });
});

test("package: the types contain the comments on all keys of a definition", () => {
  const declarations = "node_modules/cdktf-etcd/dist/lib/cluster/definition.d.ts";
  expect(definitionJsonSchema(join(project, declarations))).toEqual(clusterSchema);
});

test("package: import and require of discovery share the same classes", async () => {
  await writeFile(
    join(project, "discovery.mjs"),
    `import { createRequire } from "node:module";
     import * as imported from "cdktf-etcd/discovery";
     const required = createRequire(import.meta.url)("cdktf-etcd/discovery");
     const different = Object.keys(required).filter((name) => required[name] !== imported[name]);
     const registry = new imported.ServiceRegistry({ endpoints: ${JSON.stringify(cluster.endpoints)} });
     const registration = registry.register({ service: "packed", instance: "1", endpoint: "http://here" });
     await registration.ready();
     const { instances } = await registry.discover("packed").ready();
     await registry.close();
     console.log(JSON.stringify({ different, endpoints: instances.map(({ endpoint }) => endpoint) }));\n`,
  );
  const { stdout } = await mustEnd(process.execPath, ["discovery.mjs"], project);
  expect(JSON.parse(stdout)).toEqual({ different: [], endpoints: ["http://here"] });
});

test.each([
  ["require", "loads.cjs", 'require("cdktf-etcd/discovery");'],
  ["import", "loads.mjs", 'import "cdktf-etcd/discovery";'],
])("package: discovery loads no other packages with %s()", async (_, file, load) => {
  await writeFile(join(project, file), `${load}\n`);
  const list = join(project, "list-packages.cjs");
  await writeFile(
    list,
    'process.on("exit", () => console.log(JSON.stringify(Object.keys(require.cache))));\n',
  );
  const { stdout } = await mustEnd(process.execPath, ["--require", list, file], project);
  const packages = (JSON.parse(stdout) as string[]).map(packageOf);
  expect([...new Set(packages.filter((name) => name !== undefined))]).toEqual(["cdktf-etcd"]);
});

test("package: all entry points work in a project of `cdktf init`", async () => {
  const folder = join(project, "initialized");
  await mkdir(folder);
  await cp("node_modules/@cdktf/cli-core/templates/typescript/tsconfig.json", join(folder, "tsconfig.json"));
  for (const [name, text] of Object.entries(TYPED)) await writeFile(join(folder, `${name}.ts`), text);
  await writeFile(
    join(folder, "main.ts"),
    `import { defineCluster } from "cdktf-etcd";
     import { ServiceRegistry } from "cdktf-etcd/discovery";
     import { verify } from "cdktf-etcd/verification";
     import * as metadata from "cdktf-etcd/package.json";
     import * as schema from "cdktf-etcd/schema.json";
     console.log([defineCluster, ServiceRegistry, verify].map((each) => typeof each).join());
     console.log([metadata.name, schema.type].join());\n`,
  );
  await mustEnd(process.execPath, [TSC, "--project", "."], folder);
  const { stdout } = await mustEnd(process.execPath, ["main.js"], folder);
  expect(stdout).toBe("function,function,function\ncdktf-etcd,object");
});
