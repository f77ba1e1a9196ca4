/** Steps of the main path and the acceptance run. They cannot use vitest, because the latter is a plain program. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { packageRoot } from "../../../lib/common/package-root";

export interface Shell {
  /** Runs a command that must succeed, and returns its output. */
  succeeds(line: string): Promise<string>;
}

/** The tests have no user who confirms a plan, and no access to Terraform's registry. */
export const UNATTENDED = "--auto-approve --skip-provider-lock";

const SCREEN_LINES = 50;

export const lastScreen = (output: string): string =>
  output.trimEnd().split("\n").slice(-SCREEN_LINES).join("\n");

/** The command that an output advises. */
export const printed = (command: RegExp, output: string): string =>
  command.exec(output)?.[0].trim() ?? assert.fail(`${command} not found in:\n${output}`);

/** The first line of the README that starts with these words. */
export const readme = (words: string): string =>
  printed(new RegExp(`^${words}.*`, "m"), readFileSync(join(packageRoot(), "README.md"), "utf8"));

export const DEPLOY = `${readme("npx cdktf deploy")} ${UNATTENDED}`;

/** Runs a command whose last screen must say that the cluster is healthy, and returns that screen. */
export async function endsHealthy(shell: Shell, cluster: string, line: string): Promise<string> {
  const screen = lastScreen(await shell.succeeds(line));
  assert.ok(
    screen.includes(`cluster ${cluster} on AWS is healthy`),
    `${line} printed no verdict:\n${screen}`,
  );
  return screen;
}

export async function firstDeploy(shell: Shell, cluster: string): Promise<string> {
  await shell.succeeds(readme("cdktf-etcd pki init"));
  await shell.succeeds(readme("npx cdktf synth"));
  return endsHealthy(shell, cluster, DEPLOY);
}

export const MARKER = { key: "/app/colour", value: "green" } as const;

/** Deletes the marker, and gets it back from the latest backup. */
export async function restoreMarker(
  shell: Shell,
  etcdctl: (words: string) => Promise<string>,
): Promise<void> {
  const read = async (): Promise<string> => (await etcdctl(`get ${MARKER.key} --print-value-only`)).trim();
  await etcdctl(`del ${MARKER.key}`);
  assert.equal(await read(), "", "the marker was not deleted");
  await shell.succeeds("cdktf-etcd backup get");
  await shell.succeeds("cdktf-etcd restore --yes");
  assert.equal(await read(), MARKER.value, "lost write: the marker was not restored");
}
