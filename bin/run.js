#!/usr/bin/env node
"use strict";
/**
 * Starts a TypeScript program of this checkout: node bin/run.js FILE.ts [ARGUMENT...]
 *
 * Bundles the program with its imports into one file in node_modules/.cache, and again after each change (0.3 s).
 * Loading one file takes half the time of loading 1500 (npm run bench). The npm package does not use this file.
 */
const { createHash, randomUUID } = require("node:crypto");
const fs = require("node:fs");
const { SourceMap } = require("node:module");
const path = require("node:path");
const { arePackagesCurrent, INSTALL_COMMAND, INSTALLED } = require("./packages.js");

const root = path.dirname(__dirname);
const cache = path.join(root, "node_modules", ".cache", "cdktf-etcd");
const entry = path.resolve(process.argv[2] ?? "");
const record = path.join(cache, `${createHash("sha256").update(entry).digest("hex").slice(0, 16)}.json`);
/** CDKTF would be half of this program's bundle, and only `up` and `down` need it. */
const COMMAND_LINE = path.join(root, "bin", "cdktf-etcd.ts");
const MAX_UNUSED_AGE_MS = 60 * 60 * 1000;

const fresh = freshBundle();
if (fresh === undefined) void createBundle().then(start);
else start(fresh);

function start(bundle) {
  process.argv.splice(1, 2, entry);
  mapPrintedStackTraces(bundle);
  require(bundle);
}

/**
 * Applies the source map only to stack traces that are printed. Node's --enable-source-maps would add 0.5 s to each
 * synthesis and 0.2 s to a failing `verify`, because CDKTF and gRPC take many stack traces that nobody reads.
 */
function mapPrintedStackTraces(bundle) {
  const write = process.stderr.write.bind(process.stderr);
  process.stderr.write = (text, ...rest) => write(withSourcePositions(text, bundle), ...rest);
  // Node prints uncaught errors without that stream.
  process.on("uncaughtExceptionMonitor", (error) => {
    if (error instanceof Error) Reflect.set(error, "stack", withSourcePositions(error.stack, bundle));
  });
}

/** Replaces each BUNDLE:LINE:COLUMN in a text with the position in the source file. */
function withSourcePositions(text, bundle) {
  const mapFile = `${bundle}.map`;
  if (typeof text !== "string" || !text.includes(bundle) || !fs.existsSync(mapFile)) return text;

  const map = new SourceMap(JSON.parse(fs.readFileSync(mapFile, "utf8")));
  const positions = new RegExp(`${bundle.replace(/\W/g, "\\$&")}:(\\d+):(\\d+)`, "g");
  return text.replace(positions, (position, line, column) => {
    // Source maps count from 0, and stack traces from 1.
    const { originalSource, originalLine, originalColumn } = map.findEntry(line - 1, column - 1);
    if (originalSource === undefined) return position;
    return `${path.resolve(cache, originalSource)}:${originalLine + 1}:${originalColumn + 1}`;
  });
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
  const sources = Object.keys(metafile.inputs)
    .map((input) => path.resolve(root, input))
    .filter((input) => !input.includes(`${path.sep}node_modules${path.sep}`));
  // INSTALLED stands for the files of all packages, which would take too long to check.
  const inputs = Object.fromEntries(
    [...sources, INSTALLED, __filename].map((input) => [input, versionOf(input, began)]),
  );

  const [code, map] = [".js", ".map"].map((end) => outputFiles.find((output) => output.path.endsWith(end)));
  // A new comment changes only the map.
  const hash = `${code.hash}${map.hash}`.replace(/\W/g, "");
  const file = path.join(cache, `${path.basename(entry, ".ts")}-${hash}.js`);
  fs.mkdirSync(cache, { recursive: true });
  removeUnused();
  writeAtomically(`${file}.map`, map.contents);
  writeAtomically(file, code.contents);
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
      sourcemap: "external",
      sourcesContent: false,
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
      for (const name of [file, `${file}.map`]) fs.rmSync(name, { force: true });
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
