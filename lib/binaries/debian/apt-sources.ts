import { readdir, readFile } from "node:fs/promises";
import { join } from "node:path";

/**
 * An apt repository entry: a deb822 stanza of sources.list(5). Maps lowercase field names to values, which can have
 * several lines.
 */
export type AptSource = ReadonlyMap<string, string>;

// Options of the one-line format whose deb822 field has another name: sources.list(5).
const DEB822_FIELD: Readonly<Record<string, string>> = {
  arch: "architectures",
  lang: "languages",
  target: "targets",
};

/** Reads this machine's enabled apt sources of type `deb`, from both `.list` and `.sources` files. */
export async function readAptSources(): Promise<AptSource[]> {
  const parts = "/etc/apt/sources.list.d";
  const names = (await readdir(parts).catch(() => [])).sort();
  const files = ["/etc/apt/sources.list", ...names.map((name) => join(parts, name))];

  const sources: AptSource[] = [];
  for (const file of files) {
    const text = await readFile(file, "utf8").catch(() => "");
    if (file.endsWith(".sources")) sources.push(...parseDeb822(text));
    else if (file.endsWith(".list")) sources.push(...parseOneLine(text));
  }
  return sources;
}

/**
 * Parses an apt `.sources` file, and returns its enabled entries of type `deb`.
 *
 * @internal exported for tests
 */
export function parseDeb822(text: string): AptSource[] {
  const stanzas = [new Map<string, string>()];
  let field = "";
  for (const line of text.split("\n")) {
    const stanza = stanzas.at(-1)!;
    if (line.startsWith("#")) continue;
    if (line.trim() === "") stanzas.push(new Map<string, string>());
    else if (/^\s/.test(line)) stanza.set(field, `${stanza.get(field) ?? ""}\n${line}`);
    else {
      const colon = line.indexOf(":");
      field = line.slice(0, colon).toLowerCase();
      stanza.set(field, line.slice(colon + 1).trim());
    }
  }

  return stanzas.filter(
    (stanza) => wordsOf(stanza, "types").includes("deb") && stanza.get("enabled") !== "no",
  );
}

/**
 * Parses an apt `.list` file, and returns its entries of type `deb`.
 *
 * @internal exported for tests
 */
export function parseOneLine(text: string): AptSource[] {
  const sources: AptSource[] = [];
  for (const line of text.split("\n")) {
    const match = /^\s*deb\s+(?:\[([^\]]*)\]\s+)?(\S+)\s+(\S+)\s*([^#]*)/.exec(line);
    if (match === null) continue;

    const [, options = "", uri = "", suite = "", components = ""] = match;
    const source = new Map([
      ["types", "deb"],
      ["uris", uri],
      ["suites", suite],
      ["components", components.trim()],
    ]);
    for (const option of options.split(/\s+/).filter((word) => word !== "")) {
      const [name = "", value = ""] = option.split("=", 2);
      source.set(DEB822_FIELD[name.toLowerCase()] ?? name.toLowerCase(), value.replaceAll(",", " "));
    }
    sources.push(source);
  }
  return sources;
}

/**
 * Returns the apt sources that appear to be Debian's or Ubuntu's own. Third-party repositories are left out, because
 * they do not have etcd and may be slow.
 */
export function distributionSources(sources: readonly AptSource[], codename: string): AptSource[] {
  const generic = /^(old)*stable|^testing|^unstable|^sid|^devel/;
  const candidates = sources.filter(
    (source) =>
      hasCodename(source, codename) || wordsOf(source, "suites").some((suite) => generic.test(suite)),
  );

  // Many vendors name their suite "stable", too. But without a recognized mirror, any of them could be the mirror.
  const mirrors = candidates.filter((source) => isRecognizedMirror(source, candidates));
  if (!mirrors.some(isMainArchive)) return candidates;
  return candidates.filter((source) => mirrors.includes(source) || hasCodename(source, codename));
}

/**
 * Whether an apt source is a Debian or Ubuntu mirror. A mirror can have any host name, so it is recognized by the
 * official archive keyring, or by an `-updates` or `-security` suite at the same URI.
 */
function isRecognizedMirror(source: AptSource, all: readonly AptSource[]): boolean {
  if (/\/(debian|ubuntu)-archive-keyring\./.test(source.get("signed-by") ?? "")) return true;

  const uriOf = (entry: AptSource) => entry.get("uris")?.replace(/\/$/, "");
  return all
    .filter((other) => uriOf(other) === uriOf(source))
    .flatMap((other) => wordsOf(other, "suites"))
    .some((suite) => /-(updates|security)$/.test(suite));
}

function hasCodename(source: AptSource, codename: string): boolean {
  return wordsOf(source, "suites").some((suite) => suite === codename || suite.startsWith(`${codename}-`));
}

function isMainArchive(source: AptSource): boolean {
  return (
    wordsOf(source, "components").includes("main") &&
    wordsOf(source, "suites").some((name) => !name.includes("-"))
  );
}

/** A Debian or Ubuntu suite, such as `bookworm` or `testing`, and the apt sources that provide it. */
export interface Suite {
  readonly name: string;
  readonly sources: readonly AptSource[];
}

/** For each distribution, the apt suites to search for a recent etcd, newest first, and their components. */
const LATER_SUITES: Readonly<Record<string, { suites: readonly string[]; components: string }>> = {
  debian: { suites: ["unstable", "testing", "stable"], components: "main" },
  ubuntu: { suites: ["devel"], components: "main universe" },
};

/** Returns the Debian or Ubuntu suites to search for an etcd package: newest first, this machine's own last. */
export async function distributionSuites(): Promise<Suite[]> {
  const [all, codename, id] = await Promise.all([readAptSources(), distributionCodename(), osRelease("ID")]);
  const { suites, components } = LATER_SUITES[id] ?? { suites: [], components: "" };
  // apt verifies these suites with this machine's keys, so it will reject one that is signed with an unknown key.
  const later = suites.flatMap((name): Suite[] => {
    const source = sourceForSuite(all, codename, name, components);
    return source === undefined ? [] : [{ name, sources: [source] }];
  });

  const current = distributionSources(all, codename);
  return current.length === 0 ? later : [...later, { name: codename, sources: current }];
}

/**
 * Returns an apt source for `suite` that uses the same mirror and signing key as this machine's main Debian or Ubuntu
 * source. Undefined if the machine has no such source.
 */
export function sourceForSuite(
  sources: readonly AptSource[],
  codename: string,
  suite: string,
  components = "main",
): AptSource | undefined {
  const candidates = distributionSources(sources, codename);
  const archives = candidates.filter(isMainArchive);
  const main =
    archives.find((source) => isRecognizedMirror(source, candidates)) ??
    // Vendors that use the codename usually bring their own key.
    archives.find((source) => hasCodename(source, codename) && !source.has("signed-by")) ??
    archives[0];
  return main && new Map([...main, ["suites", suite], ["components", components]]);
}

/**
 * Formats apt sources as a deb822 `.sources` file. The file tells apt to download only package lists, without
 * translations, desktop metadata and file lists.
 */
export function formatSources(sources: readonly AptSource[]): string {
  return sources
    .map((source) =>
      [...new Map([...source, ["types", "deb"], ["targets", "Packages"]])]
        .map(([field, value]) => `${field}: ${value}\n`)
        .join(""),
    )
    .join("\n");
}

/** `VERSION_CODENAME` of os-release(5), e.g. `bookworm`. */
export function distributionCodename(): Promise<string> {
  return osRelease("VERSION_CODENAME");
}

/** Returns a field of os-release(5), or an empty string. */
async function osRelease(field: string): Promise<string> {
  const text = await readFile("/etc/os-release", "utf8").catch(() => "");
  return new RegExp(`^${field}="?([^"\\n]*)"?$`, "m").exec(text)?.[1] ?? "";
}

function wordsOf(source: AptSource, field: string): string[] {
  return (source.get(field) ?? "").split(/\s+/).filter((word) => word !== "");
}
