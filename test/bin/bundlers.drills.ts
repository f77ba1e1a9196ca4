/** The npm package with bundlers, and with each module resolution of TypeScript. */
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { build } from "esbuild";
import { expect, test } from "vitest";
import { cluster, mustEnd, project, TSC, usePackage } from "./installed-package";
import { TYPED } from "./typed-programs";

usePackage();

test.each([
  ['import { roundRobin as used } from "cdktf-etcd/discovery";', 4, false],
  ['import { ServiceRegistry as used } from "cdktf-etcd/discovery";', Infinity, true],
])("package: bundlers can remove unused code of discovery: %s", async (line, limitKiB, hasRegistration) => {
  const entry = join(project, "bundled.mjs");
  await writeFile(entry, `${line}\nconsole.log(typeof used);\n`);
  const { outputFiles } = await build({
    entryPoints: [entry],
    absWorkingDir: project,
    bundle: true,
    packages: "bundle",
    platform: "node",
    format: "esm",
    external: ["etcd3", "cockatiel", "@grpc/*"],
    write: false,
    logLevel: "silent",
  });
  const text = outputFiles[0]!.text;
  expect(text.length / 1024).toBeLessThan(limitKiB);
  expect(text.includes("Registration")).toBe(hasRegistration);
});

const BANNER = 'import { createRequire } from "node:module"; const require = createRequire(import.meta.url);';
/** The dependencies of cdktf-etcd/discovery. */
const PACKAGES = ["etcd3", "cockatiel", "@grpc/grpc-js", "protobufjs", "bignumber.js"];

test.each([
  ["CommonJS with all in it", { format: "cjs" }],
  ["an ES module with all in it, and require() by a banner", { format: "esm", banner: { js: BANNER } }],
  ["an ES module with packages outside", { format: "esm", external: PACKAGES }],
  [
    "an ES module with those outside that require",
    { format: "esm", external: ["@grpc/grpc-js", "protobufjs"] },
  ],
] as const)("an application that is bundled registers and discovers a service: %s", async (_, options) => {
  const entry = join(project, "application.mjs");
  await writeFile(
    entry,
    `import { ServiceRegistry } from "cdktf-etcd/discovery";
     const registry = new ServiceRegistry({ endpoints: ${JSON.stringify(cluster.endpoints)} });
     const registration = registry.register({ service: "bundled", instance: "1", endpoint: "http://here" });
     registration.ready()
       .then(() => registry.discover("bundled").ready())
       .then(({ instances }) => { console.log(instances.map(({ endpoint }) => endpoint).join()); return registry.close(); });\n`,
  );
  // In a folder without installed packages, except for external ones.
  const folder = "external" in options ? project : await mkdtemp(join(tmpdir(), "cdktf-etcd-bundle-"));
  const outfile = join(folder, options.format === "cjs" ? "bundle.cjs" : "bundle.mjs");
  const external = "external" in options ? [...options.external] : [];
  try {
    await build({
      ...options,
      external,
      entryPoints: [entry],
      absWorkingDir: project,
      outfile,
      bundle: true,
      platform: "node",
      logLevel: "silent",
    });
    expect((await mustEnd(process.execPath, [outfile], folder)).stdout).toBe("http://here");
  } finally {
    if (folder !== project) await rm(folder, { recursive: true });
  }
});

test.each([
  ["node16", "node16", ["cts", "mts"]],
  ["nodenext", "nodenext", ["mts"]],
  ["esnext", "bundler", ["ts"]],
] as const)(
  "package: the types resolve with --module %s and --moduleResolution %s, in %s",
  async (module, resolution, extensions) => {
    const files = extensions.flatMap((extension) =>
      Object.entries(TYPED).map(([name, text]) => ({ file: `${name}.${extension}`, text })),
    );
    for (const { file, text } of files) await writeFile(join(project, file), text);
    const options = ["--module", module, "--moduleResolution", resolution, "--target", "es2022", "--strict"];
    const names = files.map(({ file }) => file);
    // Any package but `node`: TypeScript 6 and later do not load its types by default either.
    await mustEnd(
      process.execPath,
      [TSC, ...options, "--types", "picocolors", "--noEmit", ...names],
      project,
    );
  },
);
