#!/usr/bin/env node
"use strict";
/**
 * Starts a TypeScript program of this checkout: node bin/run.js FILE.ts [ARGUMENT...]
 *
 * Bundles the program with its imports into one file in node_modules/.cache, and again after each change (0.3 s).
 * Loading one file takes half the time of loading 1500 (npm run bench). The npm package is already bundled
 * (.config/build/build.mjs).
 */
const { createHash, randomUUID } = require("node:crypto");
const fs = require("node:fs");
const path = require("node:path");
const { Script } = require("node:vm");
const { arePackagesCurrent, INSTALL_COMMAND, INSTALLED } = require("./packages.js");

const root = path.dirname(__dirname);
const cache = path.join(root, "node_modules", ".cache", "cdktf-etcd");
const entry = path.resolve(process.argv[2] ?? "");
const record = path.join(cache, `${createHash("sha256").update(entry).digest("hex").slice(0, 16)}.json`);
/** CDKTF would be half of this program's bundle, and only `up` and `down` need it. */
const COMMAND_LINE = path.join(root, "bin", "cdktf-etcd.ts");
const APP = path.join(root, "bin", "app.ts");
const MAX_UNUSED_AGE_MS = 60 * 60 * 1000;

const fresh = freshBundle();
if (fresh === undefined) void createBundle().then(start);
else start(fresh);

function start(bundle) {
  process.argv.splice(1, 2, entry);
  if (entry === APP) runWithCodeCache(bundle);
  else require(bundle);
}

/** Keeps V8's compiled code for the next start, like `module.enableCompileCache()`, which Node 20 does not have. */
function runWithCodeCache(bundle) {
  const file = `${bundle}.v8`;
  const cachedData = fs.existsSync(file) ? fs.readFileSync(file) : undefined;
  const source = `(function (require, __filename, __dirname) {${fs.readFileSync(bundle, "utf8")}\n})`;
  const script = new Script(source, { filename: bundle, cachedData });
  // At the end, the code includes all functions that have run.
  if (cachedData === undefined || script.cachedDataRejected) {
    process.once("exit", () => {
      try {
        writeAtomically(file, script.createCachedData());
      } catch {
        // A checkout that is read-only works without the cache.
      }
    });
  }
  script.runInThisContext()(require, bundle, cache);
}

/** The bundle of the last start, if none of its files has changed since. */
function freshBundle() {
  try {
    const { file, inputs } = JSON.parse(fs.readFileSync(record, "utf8"));
    const isFresh = Object.entries(inputs).every(([input, version]) => versionOf(input) === version);
    return isFresh && fs.existsSync(file) ? file : undefined;
  } catch {
    return undefined;
  }
}

async function createBundle() {
  checkPackages();
  const began = Date.now();
  const { metafile, outputFiles } = await build();
  const own = Object.keys(metafile.inputs)
    .map((input) => path.resolve(root, input))
    .filter((input) => !input.includes(`${path.sep}node_modules${path.sep}`));
  // INSTALLED stands for the files of all packages, which would take too long to check.
  const inputs = Object.fromEntries(
    [...own, INSTALLED, __filename].map((input) => [input, versionOf(input, began)]),
  );
  const [{ contents, hash }] = outputFiles;
  const file = path.join(cache, `${path.basename(entry, ".ts")}-${hash.replace(/\W/g, "")}.js`);
  fs.mkdirSync(cache, { recursive: true });
  removeUnused();
  writeAtomically(file, contents);
  writeAtomically(record, JSON.stringify({ entry, file, inputs }));
  return file;
}

/** Ends the program if packages are missing or outdated, for example after a pull. */
function checkPackages() {
  if (arePackagesCurrent()) return;
  console.error(`error: npm packages are missing or outdated\n  run \`${INSTALL_COMMAND}\` in ${root}`);
  process.exit(2);
}

async function build() {
  const esbuild = require("esbuild");
  try {
    return await esbuild.build({
      entryPoints: [entry],
      absWorkingDir: root,
      bundle: true,
      platform: "node",
      target: "node20",
      format: "cjs",
      // A script from the code cache cannot use `import()`.
      supported: { "dynamic-import": entry !== APP },
      external: entry === COMMAND_LINE ? ["cdktf", "constructs", "@cdktf/*"] : [],
      metafile: true,
      write: false,
      outdir: cache,
      logLevel: "error",
      plugins: [
        { name: "source-paths", setup: ({ onLoad }) => onLoad({ filter: /\.ts$/ }, defineSourcePaths) },
      ],
    });
  } catch {
    // esbuild has printed the errors, with file and line.
    process.exit(70);
  } finally {
    await esbuild.stop();
  }
}

/** Keeps `__dirname` and `__filename` of each source file, because code reads files next to it. */
function defineSourcePaths({ path: file }) {
  const source = fs.readFileSync(file, "utf8");
  if (!/\b__(dir|file)name\b/.test(source)) return undefined;
  const paths = `const __dirname = ${JSON.stringify(path.dirname(file))}, __filename = ${JSON.stringify(file)};`;
  return { contents: source.replace(/^(#!.*\n)?/, (shebang) => `${shebang}${paths}`), loader: "ts" };
}

/** Identifies the state of a file. The result never matches a later one if the file changed during the build. */
function versionOf(file, readSince = Infinity) {
  const stat = fs.statSync(file, { throwIfNoEntry: false });
  if (stat === undefined) return "none";
  return stat.mtimeMs >= readSince ? "changed during the build" : `${stat.mtimeMs} ${stat.size}`;
}

/** Several programs may start at the same time, so none may see an incomplete file. */
function writeAtomically(file, contents) {
  const unfinished = `${file}.${randomUUID()}`;
  fs.writeFileSync(unfinished, contents);
  fs.renameSync(unfinished, file);
}

/** Removes bundles that no record names. Recent ones stay, because another start may be about to load them. */
function removeUnused() {
  const files = fs.readdirSync(cache).map((name) => path.join(cache, name));
  const records = files.filter((file) => file.endsWith(".json")).flatMap(readRecord);
  for (const unused of records.filter(({ program }) => !fs.existsSync(program))) {
    fs.rmSync(unused.record, { force: true });
  }
  const used = new Set(records.map(({ bundle: file }) => file));
  for (const file of files.filter((name) => name.endsWith(".js"))) {
    const stat = fs.statSync(file, { throwIfNoEntry: false });
    if (stat !== undefined && Date.now() - stat.mtimeMs > MAX_UNUSED_AGE_MS && !used.has(file)) {
      for (const each of [file, `${file}.v8`]) fs.rmSync(each, { force: true });
    }
  }
}

function readRecord(file) {
  try {
    const { entry: program, file: bundleFile } = JSON.parse(fs.readFileSync(file, "utf8"));
    return [{ record: file, program, bundle: bundleFile }];
  } catch {
    // Another start has just removed it.
    return [];
  }
}
