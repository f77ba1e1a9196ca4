import { App, TerraformStack, type LocalExecProvisioner } from "cdktf";
import type { Construct } from "constructs";
import { join, relative, resolve } from "node:path";
import { singleQuoted } from "../common/messages";
import { programEntry } from "../common/program-entry";
import { escapeTemplate } from "./hcl-string";

const PLAIN_WORD = /^[A-Za-z0-9@%+=:,./_-]+$/;

/**
 * Returns a `local-exec` provisioner that runs `cdktf-etcd` with `args`. The CLI's path and the working directory are
 * relative, so that the synthesized JSON is the same in every checkout.
 *
 * `args` must be literal text, without references to Terraform's state. Otherwise, anyone who can change the state
 * could inject shell commands.
 *
 * @param input environment variables for the command. Each value is encoded as JSON. @default {}
 */
export function cliCommand(
  scope: Construct,
  args: readonly string[],
  input: Readonly<Record<string, unknown>> = {},
): LocalExecProvisioner {
  const entry = programEntry("cdktf-etcd").map((path) => relative(process.cwd(), path));
  const words = ["node", ...entry, ...args].map((word) =>
    PLAIN_WORD.test(word) ? word : singleQuoted(word),
  );
  const variables = Object.entries(input).map(([name, value]) => [
    name,
    escapeTemplate(JSON.stringify(value)),
  ]);
  return {
    type: "local-exec",
    command: escapeTemplate(words.join(" ")),
    workingDir: projectFolder(scope),
    environment: Object.fromEntries(variables) as Record<string, string>,
  };
}

/** Relative path from the stack's folder to the project's folder, escaped for Terraform. */
export function projectFolder(scope: Construct): string {
  return escapeTemplate(unescapedProjectFolder(scope));
}

/**
 * Returns the relative path from the synthesized stack's folder to the project's folder, without Terraform escaping.
 * Use it where Terraform does not evaluate expressions, such as the configuration of a backend.
 */
export function unescapedProjectFolder(scope: Construct): string {
  const stack = TerraformStack.of(scope);
  const app = stack.node.root;
  const outdir = App.isApp(app) ? app.outdir : "cdktf.out";
  return relative(join(resolve(outdir), "stacks", stack.node.id), process.cwd());
}
