/**
 * Builds the contents of the npm package in dist/:
 *
 * - lib/index.ts, bin/app.ts and `cdktf-etcd/discovery`: the output of tsc.
 * - The CLI, `cdktf-etcd/operations` and `cdktf-etcd/verification`: one bundle each, because loading many small files
 *   takes half of the start time (`npm run bench`). Dependencies are not bundled, so that npm can update them.
 */
import { build } from "esbuild";
import { execFileSync } from "node:child_process";
import { chmodSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";

const root = resolve(dirname(fileURLToPath(import.meta.url)), "../..");
/** Tests build into another folder, next to their own node_modules. */
const dist = resolve(process.argv[2] ?? join(root, "dist"));
const tsc = createRequire(import.meta.url).resolve("typescript/bin/tsc");

rmSync(dist, { recursive: true, force: true });
// The output is the same without the type check, which the tests leave to `npm run build`.
const check = process.argv[2] === undefined ? [] : ["--noCheck"];
execFileSync(
  process.execPath,
  [tsc, ...check, "-p", join(root, ".config/tsconfig.build.json"), "--outDir", dist],
  {
    stdio: "inherit",
  },
);

const VERIFICATION = "lib/verification/index";
const OPERATIONS = "lib/operations/index";
const CLI = "bin/cdktf-etcd";
/** These must exist only once: `instanceof` compares the error classes, and advice keeps the options of the run. */
const COMMON = ["lib/common/errors", "lib/common/advice"];
const CLIENT = "lib/client/index";

await bundle(CLIENT, COMMON);
await bundle(VERIFICATION, [...COMMON, CLIENT]);
await bundle(OPERATIONS, [...COMMON, CLIENT, VERIFICATION]);
await bundle(CLI, [...COMMON, CLIENT, VERIFICATION]);
chmodSync(join(dist, `${CLI}.js`), 0o755);

async function bundle(module, sharedModules) {
  await build({
    absWorkingDir: root,
    entryPoints: [`${module}.ts`],
    outfile: join(dist, `${module}.js`),
    bundle: true,
    packages: "external",
    platform: "node",
    target: "node20",
    format: "cjs",
    logLevel: "warning",
    plugins: [externalModules(sharedModules, module)],
  });
}

/** Does not bundle these modules of the project; the bundle requires them from dist/. */
function externalModules(modules, importer) {
  return {
    name: "external",
    setup({ onResolve }) {
      onResolve({ filter: /^\.\.?\// }, ({ path, resolveDir }) => {
        const imported = relative(root, join(resolveDir, path)).replace(/\.js$/, "");
        const module = modules.find((name) => name === imported || name === `${imported}/index`);
        return module === undefined
          ? undefined
          : { path: `./${relative(dirname(importer), module)}.js`, external: true };
      });
    },
  };
}
