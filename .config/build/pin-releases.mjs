/**
 * Pins new etcd releases: npm run pin-releases [-- BASE_URL [CHECKOUT]]
 *
 * First compares each checksum in lib/cluster/etcd-releases.json with the release's SHA256SUMS, and fails if one
 * differs. That also confirms the checksums from a different source, so it deletes `unconfirmed`, which names them.
 *
 * Then adds the missing releases of each minor version under `lines`, and raises `etcd.release` in our definitions,
 * within its minor version. Review the difference before you commit it: members install what these checksums allow.
 */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const [
  baseUrl = "https://github.com/etcd-io/etcd/releases/download",
  root = fileURLToPath(new URL("../..", import.meta.url)),
] = process.argv.slice(2);

/** Some patch versions were never released, so the search continues after a missing one. */
const MISSING_IN_A_ROW = 3;

const file = join(root, "lib/cluster/etcd-releases.json");
const table = JSON.parse(readFileSync(file, "utf8"));

const differences = [];
for (const [release, pinned] of Object.entries(table.releases)) {
  differences.push(...differencesOf(release, pinned, await publishedChecksums(release)));
}
if (differences.length > 0) {
  for (const difference of differences) console.error(`error: ${difference}`);
  process.exit(1);
}
delete table.unconfirmed;

const known = Object.keys(table.releases).map((release) => release.split(".").map(Number));
const added = {};
for (const line of Object.keys(table.lines)) {
  const patches = known.filter(([major, minor]) => `${major}.${minor}` === line).map(([, , patch]) => patch);
  const newest = Math.max(...patches);
  const oldest = patches.length === 0 ? 0 : Math.min(...patches);
  for (let patch = oldest, missing = 0; missing < MISSING_IN_A_ROW; patch += 1) {
    if (patches.includes(patch)) continue;
    const release = `${line}.${patch}`;
    const checksums = await publishedChecksums(release);
    if (checksums !== undefined) added[release] = checksums;
    if (patch > newest) missing = checksums === undefined ? missing + 1 : 0;
  }
}

const releases = Object.entries({ ...table.releases, ...added }).sort(([a], [b]) => compare(b, a));
const newestOf = (line) => releases.find(([release]) => release.startsWith(`${line}.`))?.[0];
const unreleased = Object.keys(table.lines).filter((line) => newestOf(line) === undefined);
if (unreleased.length > 0) {
  console.error(`error: no release of etcd ${unreleased.join(" or ")} found at ${baseUrl}`);
  process.exit(1);
}

writeFileSync(
  file,
  `${JSON.stringify({ ...table, releases: Object.fromEntries(releases) }, undefined, 2)}\n`,
);
const names = Object.keys(added);
console.log(names.length === 0 ? "no new releases" : `pinned etcd ${names.join(", ")}`);

const examples = readdirSync(join(root, "examples"), { recursive: true })
  .filter((name) => name.endsWith(".yaml"))
  .map((name) => join("examples", name));
for (const definition of ["cluster.yaml", ...examples]) raiseRelease(definition);

/** Describes each pinned checksum of a release that the published ones do not confirm. */
function differencesOf(release, pinned, published) {
  if (published === undefined) return [`etcd ${release} is pinned, but was not found at ${baseUrl}`];
  return Object.keys(published)
    .filter((architecture) => pinned[architecture] !== published[architecture])
    .map(
      (architecture) =>
        `etcd ${release} for ${architecture} is pinned as ${pinned[architecture]}, but published as ${published[architecture]}`,
    );
}

/** Sets `etcd.release` and `etcd.sha256`, if the definition has them, to the newest pinned patch of its minor version. */
function raiseRelease(definition) {
  const text = readFileSync(join(root, definition), "utf8");
  const [, release, line] = /^ {2}release: ((\d+\.\d+)\.\d+)/m.exec(text) ?? [];
  const newest = newestOf(line);
  if (newest === undefined || compare(newest, release) <= 0) return;

  const checksums = Object.fromEntries(releases)[newest];
  const raised = text
    .replace(`  release: ${release}`, `  release: ${newest}`)
    .replace(
      /\b(amd64|arm64): [0-9a-f]{64}/g,
      (_, architecture) => `${architecture}: ${checksums[architecture]}`,
    );
  writeFileSync(join(root, definition), raised);
  console.log(`${definition}: etcd.release ${release} → ${newest}`);
}

/** Downloads the checksums of a release, by architecture; undefined if the release does not exist. */
async function publishedChecksums(release) {
  const url = `${baseUrl}/v${release}/SHA256SUMS`;
  const response = await get(url);
  if (response.status === 404) return undefined;
  if (!response.ok) throw new Error(`${url}: status ${response.status}`);
  const text = await response.text();
  const checksum = (architecture) => {
    const name = `etcd-v${release}-linux-${architecture}.tar.gz`;
    const found = text
      .split("\n")
      .find((line) => line.endsWith(`  ${name}`))
      ?.slice(0, 64);
    if (!/^[0-9a-f]{64}$/.test(found)) throw new Error(`${url} has no checksum of ${name}`);
    return found;
  };
  return { amd64: checksum("amd64"), arm64: checksum("arm64") };
}

/** Follows redirects, but not from https to http. */
async function get(url) {
  const response = await fetch(url, { redirect: "manual" });
  const location = response.headers.get("location");
  if (location === null) return response;
  const next = new URL(location, url);
  if (url.startsWith("https:") && next.protocol !== "https:")
    throw new Error(`${url} redirects to ${next.origin}, which is not encrypted`);
  return get(next.href);
}

function compare(a, b) {
  const [left, right] = [a, b].map((release) => release.split(".").map(Number));
  return left[0] - right[0] || left[1] - right[1] || left[2] - right[2];
}
