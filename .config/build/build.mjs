/**
 * Builds the contents of the npm package in dist/:
 *
 * - lib/index.ts and bin/app.ts, which load CDKTF: the output of tsc.
 * - The CLI, `cdktf-etcd/operations` and `cdktf-etcd/verification`: one bundle each, because loading many small files
 *   takes half of the start time (`npm run bench`). Dependencies are not bundled, so that npm can update them.
 * - `cdktf-etcd/discovery`: the output of tsc, and an ES module that re-exports it.
 * - dist/bundlers/: the same as ES modules for bundlers, which remove unused modules. Here, lazy requires are imports.
 */
import { build } from "esbuild";
import { execFileSync } from "node:child_process";
import { chmodSync, existsSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, relative, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import etcd3 from "./etcd3.js";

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
/** Not bundled: with two copies of an error class, `instanceof` would not work. */
const ERRORS = "lib/common/errors";
const CLIENT = "lib/client/index";
const DISCOVERY = "lib/discovery/index";

removeScripts(join(dist, "lib/client"));
const bundled = await bundle(etcd3.entry, "lib/client/etcd3", [etcd3.plugin()]);
writeFileSync(join(dist, "lib/client/LICENSES.txt"), licensesOf(bundled));
await bundle(`${CLIENT}.ts`, CLIENT, [externalModules([ERRORS], CLIENT), etcd3.plugin("./etcd3.js")]);
removeScripts(join(dist, "lib/verification"));
await bundle(`${VERIFICATION}.ts`, VERIFICATION, [externalModules([ERRORS, CLIENT], VERIFICATION)]);
await writeEsModule(DISCOVERY);
await writeModulesForBundlers();
removeScripts(join(dist, "lib/operations"));
await bundle(`${OPERATIONS}.ts`, OPERATIONS, [externalModules([ERRORS, CLIENT, VERIFICATION], OPERATIONS)]);
await bundle(`${CLI}.ts`, CLI, [externalModules([ERRORS, CLIENT, VERIFICATION], CLI)]);
chmodSync(join(dist, `${CLI}.js`), 0o755);

/** @returns the paths of the bundled files, relative to `root` */
async function bundle(entry, output, plugins) {
  const { metafile } = await build({
    absWorkingDir: root,
    entryPoints: [entry],
    outfile: join(dist, `${output}.js`),
    bundle: true,
    packages: "external",
    platform: "node",
    target: "node20",
    format: "cjs",
    metafile: true,
    logLevel: "warning",
    plugins,
  });
  return Object.keys(metafile.inputs);
}

/**
 * Writes an ES module that re-exports the CommonJS files. `import` and `require` then share the same classes and state.
 */
async function writeEsModule(module) {
  const external = {
    name: "external",
    setup({ onResolve }) {
      onResolve({ filter: /^\.\.?\// }, ({ path, kind }) =>
        kind === "entry-point" ? undefined : { path: fileOf(path), external: true },
      );
    },
  };
  const fileOf = (name) =>
    existsSync(join(dist, dirname(module), `${name}.js`)) ? `${name}.js` : `${name}/index.js`;
  await build({
    absWorkingDir: root,
    entryPoints: [`${module}.ts`],
    outfile: join(dist, `${module}.mjs`),
    bundle: true,
    format: "esm",
    target: "node20",
    logLevel: "warning",
    plugins: [external],
  });
  // TypeScript treats a .d.ts file as the declarations of a CommonJS module.
  writeFileSync(join(dist, `${module}.d.mts`), 'export * from "./index.js";\n');
}

/** Writes one ES module for each source file. */
async function writeModulesForBundlers() {
  const outdir = join(dist, "bundlers");
  const esm = {
    absWorkingDir: root,
    outbase: root,
    outdir,
    bundle: true,
    platform: "node",
    target: "node20",
  };
  const modules = ["lib/discovery", "lib/client", "lib/certificates"].flatMap((folder) =>
    readdirSync(join(root, folder), { recursive: true }).map((name) => `${folder}/${name}`),
  );
  const linked = {
    name: "linked",
    setup({ onLoad, onResolve }) {
      onResolve({ filter: /./ }, ({ path, resolveDir, kind }) => {
        if (kind === "entry-point") return undefined;
        const isFolder = path.startsWith(".") && existsSync(join(resolveDir, path, "index.ts"));
        const isModule = path.startsWith(".") && existsSync(join(resolveDir, `${path}.ts`));
        return { path: isModule ? `${path}.mjs` : isFolder ? `${path}/index.mjs` : path, external: true };
      });
      onLoad({ filter: /\.ts$/ }, ({ path }) => ({
        contents: replaceLazyRequires(readFileSync(path, "utf8")),
        loader: "ts",
      }));
    },
  };
  const options = { ...esm, format: "esm", outExtension: { ".js": ".mjs" }, logLevel: "warning" };
  const entryPoints = [
    "lib/common/errors.ts",
    "lib/common/messages.ts",
    ...modules.filter((name) => name.endsWith(".ts")),
  ];
  await build({ ...options, entryPoints, plugins: [linked] });
  const { metafile } = await build({
    ...options,
    entryPoints: [{ in: etcd3.entry, out: "lib/client/etcd3" }],
    // etcd3 uses it only for the path of its .proto files, which the bundle does not read.
    define: { __dirname: '""' },
    metafile: true,
    plugins: [etcd3.esModulePlugin],
  });
  writeFileSync(join(outdir, "lib/client/LICENSES.txt"), licensesOf(Object.keys(metafile.inputs)));
}

/** Replaces `lazyRequire` with imports: a bundle is loaded as a whole anyway. */
function replaceLazyRequires(source) {
  const names = [...source.matchAll(/lazyRequire\("(\w+)"\)/g)].map(([, name]) => name);
  const imports = names.map((name) =>
    name === "etcd3" ? 'import etcd3 from "./etcd3.mjs";' : `import * as ${name} from "${name}";`,
  );
  return [...imports, source.replaceAll(/lazyRequire\("(\w+)"\)/g, "$1")].join("\n");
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

/** Removes the JavaScript files that a bundle replaces. The type declarations stay. */
function removeScripts(folder) {
  for (const name of readdirSync(folder, { recursive: true }).filter((file) => file.endsWith(".js")))
    rmSync(join(folder, name));
}

/** The licenses of the bundled packages, which require that copies include their text. */
function licensesOf(files) {
  const packages = new Set(
    files.flatMap((file) => /^(?:.*\/)?node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? []),
  );
  return [...packages]
    .map((folder) => {
      const { name, version, license } = JSON.parse(readFileSync(join(root, folder, "package.json"), "utf8"));
      return `etcd3.js contains ${name} ${version} (${license}):\n\n${readFileSync(join(root, folder, "LICENSE"), "utf8")}`;
    })
    .join("\n\n");
}
