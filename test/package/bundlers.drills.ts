/** The npm package with bundlers, and its types with several settings of TypeScript. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { build } from "esbuild";
import { expect, test } from "vitest";
import { runProgram } from "../../lib/common/run-program";
import { cluster, mustEnd, project, TSC, usePackage } from "./support/installed-package";
import { TYPED } from "./support/typed-programs";

usePackage();

test.each(["cjs", "esm"] as const)(
  "package: works in an application that is bundled as %s",
  async (format) => {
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
    const outfile = join(project, format === "cjs" ? "bundle.cjs" : "bundle.mjs");
    // These are the options in docs/discovery.md.
    await build({
      entryPoints: [entry],
      outfile,
      format,
      bundle: true,
      platform: "node",
      external: ["cdktf-etcd"],
    });
    expect((await mustEnd(process.execPath, [outfile], project)).stdout).toBe("http://here");
  },
);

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

test("package: the types omit internal members, and are complete without them", async () => {
  await writeFile(
    join(project, "internal.ts"),
    `import { parseCluster, type MemberInstance } from "cdktf-etcd";
     import "cdktf-etcd/discovery";
     import "cdktf-etcd/operations";
     import "cdktf-etcd/verification";
     const { name, stack, stackOption } = parseCluster("name: a", { file: "a.yaml" });
     declare const member: MemberInstance;
     console.log(member.volume, member.pendingChanges);\n`,
  );

  const strict = ["--strict", "--exactOptionalPropertyTypes"];
  const args = [TSC, "--noEmit", ...strict, "--module", "node16", "--types", "node", "internal.ts"];
  const { stdout } = await runProgram(process.execPath, args, { cwd: project });

  expect(stdout.match(/^\S+: error .*/gm)).toEqual(
    ["stack", "stackOption", "pendingChanges"].map((name) =>
      expect.stringContaining(`'${name}' does not exist`),
    ),
  );
});
