import { randomUUID } from "node:crypto";
import { existsSync, lstatSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { stringify } from "yaml";
import { TARGETS, type Target } from "../cluster/cluster";
import { examine } from "../cluster/define";
import { DEFAULT_RELEASE } from "../cluster/etcd-release";
import { TRAITS } from "../cluster/traits";
import { DEFAULT_DEFINITION_FILE } from "../common/advice";
import { tryOrUndefined, UsageError } from "../common/errors";
import { explainSystemError, quoteForShell, singleQuoted } from "../common/messages";
import { packageManifest, packageRoot } from "../common/package-root";
import { readInputText } from "../common/read-input";
import { definitionFile } from "../project/definition-file";
import { renderTemplate } from "../rendering/template";

const IGNORED = [
  "node_modules/",
  ".cdktf-etcd/",
  "pki/",
  "*.key",
  "*.db",
  "*.db.*",
  "*.tfstate",
  "*.tfstate.*",
  // In docs/recovery.md, this file has the key of the backups.
  "offsite.conf",
  // With the lock file in Git, all checkouts deploy with the same version of the provider.
  "cdktf.out/**",
  "!cdktf.out/**/",
  "!cdktf.out/stacks/*/.terraform.lock.hcl",
];

/** The npm package that the `cdktf` CLI uses to run Terraform in a pseudo-terminal. */
const NODE_PTY = "@cdktf/node-pty-prebuilt-multiarch";
// `init` copies it from `templates/` into new CDKTF projects, to replace NODE_PTY. Its index.js explains why.
/** Name of a small npm package that makes an interrupted `cdktf deploy` wait for Terraform to exit. */
const SHIM = "wait-for-terraform";

interface NewProject {
  readonly written: readonly string[];
  /** Recommended ignore patterns, such as `pki/`, that are missing from the project's existing .gitignore. */
  readonly notIgnored: readonly string[];
  /**
   * Path of the node_modules folder in which cdktf-etcd is or will be installed. Undefined if the project runs
   * cdktf-etcd from PATH.
   */
  readonly modules: string | undefined;
  /** Shell commands that must run before the first deploy. */
  readonly setup: readonly string[];
}

/**
 * Creates a project in the current folder: cluster.yaml, .gitignore and, if the target needs them, CDKTF's files.
 * Existing files are kept.
 *
 * @throws {UsageError} before it writes, if the name is invalid, or a conflicting cluster.yaml or cdktf.json exists
 */
export function init(name: string, target: Target): NewProject {
  checkName(name);
  const { needsCdktf, isOnThisMachine } = TRAITS[target];
  const installed = tryOrUndefined(() => findModules("."));
  // A checkout has its command in PATH. The copy that npx downloads is in PATH only while it runs.
  const modules = installed ?? (needsCdktf || !isCheckout() ? "node_modules" : undefined);
  const mustInstall = installed === undefined && modules !== undefined;
  const packageFolder = modules && `${modules}/cdktf-etcd`;

  // A local cluster takes any supported etcd that is installed.
  const release = isOnThisMachine ? undefined : DEFAULT_RELEASE;
  const values = { name: stringify(name).trim(), target, [target]: true, packageFolder, release };
  const definition = renderTemplate("cluster.yaml", values);
  refuseDifferent(DEFAULT_DEFINITION_FILE, (text) => text === definition);
  const files = new Map([[DEFAULT_DEFINITION_FILE, definition]]).set(".gitignore", `${IGNORED.join("\n")}\n`);

  const setup = needsCdktf || mustInstall ? installCommands(installed, needsCdktf) : [];
  if (needsCdktf) {
    const app = `node ${packageFolder}/dist/bin/app.js`;
    // `cdktf deploy` would deploy the other app.
    refuseDifferent("cdktf.json", (text) => text.includes(JSON.stringify(app)));
    const project = { language: "typescript", app, projectId: randomUUID(), sendCrashReports: "false" };
    files.set("cdktf.json", `${JSON.stringify(project, null, 2)}\n`);
    for (const file of [`${SHIM}/package.json`, `${SHIM}/index.js`]) {
      files.set(file, readFileSync(join(packageRoot(), "templates", file), "utf8"));
    }
  }
  // Without this file, npm would change the project of a parent folder.
  if (mustInstall) files.set("package.json", '{ "private": true }\n');
  // The variable would make the next commands act on a different cluster.
  if (definitionFile({}) !== DEFAULT_DEFINITION_FILE) setup.unshift("unset CDKTF_ETCD_CLUSTER");

  const missing = [...files].filter(([file]) => !exists(file));
  try {
    for (const [file, text] of missing) {
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, text, { flag: "wx" });
    }
  } catch (error) {
    throw explainSystemError("cannot create the project", error);
  }

  const ignored = textOf(".gitignore").split(/\r?\n/);
  const notIgnored = IGNORED.filter((line) => !ignored.includes(line));
  return { written: missing.map(([file]) => file), notIgnored, modules, setup };
}

function checkName(name: string): void {
  const [issue] = examine({ name, target: "local" }, "yaml").issues;
  if (issue !== undefined) throw new UsageError(`the argument ${issue.message}`, { remedy: issue.remedy });
  if (TARGETS.some((target) => target === name)) {
    throw new UsageError(`${name} is a target, not a name`, { remedy: `use --target ${name}` });
  }
}

/** Whether the path exists. Unlike `existsSync`, this also finds a broken link. */
const exists = (file: string): boolean => tryOrUndefined(() => lstatSync(file)) !== undefined;

/** Returns a file's text, or "" if it cannot be read or is a symlink. This matches how Git reads .gitignore. */
const textOf = (file: string): string =>
  tryOrUndefined(() => (lstatSync(file).isFile() ? readInputText(file) : "")) ?? "";

function refuseDifferent(file: string, isOurs: (text: string) => boolean): void {
  if (exists(file) && !isOurs(textOf(file))) {
    throw new UsageError(`${file} already exists`, { remedy: "run this command in an empty folder" });
  }
}

/** Returns the nearest node_modules, in `folder` or above it, in which the `cdktf-etcd` command is installed. */
function findModules(folder: string): string | undefined {
  const modules = join(folder, "node_modules");
  const parent = join(folder, "..");
  // Without this file, `npx cdktf-etcd` would try to download the package from the npm registry.
  if (existsSync(join(modules, ".bin", "cdktf-etcd"))) return modules;
  return resolve(parent) === resolve(folder) ? undefined : findModules(parent);
}

/** Whether this code runs from a checkout. The npm package has no sources, and so no folder `bin`. */
const isCheckout = (): boolean => existsSync(join(packageRoot(), "bin"));

/**
 * Returns the npm commands that install cdktf-etcd if it is missing, and CDKTF if the target needs it.
 *
 * @param installed the node_modules folder that already contains cdktf-etcd, if any
 */
function installCommands(installed: string | undefined, needsCdktf: boolean): string[] {
  const { version, peerDependencies } = packageManifest();
  const peers = Object.entries(peerDependencies).map(([name, range]) => `'${name}@${range}'`);
  const isFromRegistry = installed === undefined && !isCheckout();
  // Both packages must be in the same node_modules.
  const root = dirname(installed ?? "node_modules");
  // Without --prefix, npm would install into a parent folder whose `workspaces` include this one.
  const npm = root === "." && !isFromRegistry ? "npm" : `npm --prefix ${root}`;
  const override = [
    `dependencies.${NODE_PTY}=file:${relative(root, SHIM)}`,
    `overrides.${NODE_PTY}=$${NODE_PTY}`,
  ].map((setting) => `${npm} pkg set ${singleQuoted(setting)}`);
  const install = (...packages: string[]): string[] =>
    needsCdktf
      ? [...override, `${npm} install ${[...packages, ...peers].join(" ")}`]
      : [`${npm} install ${packages.join(" ")}`];

  if (installed !== undefined) return install();
  if (isFromRegistry) return install(`cdktf-etcd@${version}`);
  const pack = `npm pack --loglevel=warn ${quoteForShell(packageRoot())}`;
  return [pack, ...install(`./cdktf-etcd-${version}.tgz`)];
}
