/** Checkouts of a team's repository, set up with the commands in examples/team/README.md. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { quoteForShell } from "../../lib/common/messages";
import { packageRoot } from "../../lib/common/package-root";
import { CLI, type CliResult } from "./cli";
import { succeeds } from "./succeeds";

const RECIPE = join(packageRoot(), "examples", "team");
const [CREATE_IDENTITY = "", SET_UP = ""] =
  readFileSync(join(RECIPE, "README.md"), "utf8").match(/(?<=```sh\n)[^`]*/g) ?? [];

interface Project {
  readonly folder: string;
  shell(commands: string): Promise<CliResult>;
}

export class Checkout {
  private constructor(
    private readonly project: Project,
    private readonly cluster: string,
    private readonly person: string,
    readonly folder: string,
  ) {}

  /** Turns the project into a repository with a remote, and shares `pki/CLUSTER`. */
  static async first(project: Project, cluster: string): Promise<Checkout> {
    const first = new Checkout(project, cluster, "first", project.folder);
    const cli = [process.execPath, ...CLI].map(quoteForShell).join(" ");
    await first.succeeds(`${CREATE_IDENTITY}
      mkdir -p bin; printf '#!/bin/sh\\nexec %s "$@"\\n' ${quoteForShell(cli)} > bin/cdktf-etcd; chmod +x bin/cdktf-etcd
      git init -q --bare -b main people/remote.git; git init -q -b main; git remote add origin "$PWD/people/remote.git"
      git add cluster.yaml bin/cdktf-etcd; git commit -qm first; git push -qu origin main
      cp -R ${quoteForShell(RECIPE)} team
      ${SET_UP.replaceAll("prod", cluster)}`);
    return first;
  }

  /** Adds a person to the recipients of these archives, and clones the repository for them. */
  async invite(person: string, ...archives: ("keys" | "ca-keys")[]): Promise<Checkout> {
    const { project, cluster } = this;
    const home = join(project.folder, "people", person);
    const other = new Checkout(project, cluster, person, join(home, "my checkout"));
    await this.succeeds(`(HOME=${home}; ${CREATE_IDENTITY})
      for archive in ${archives.join(" ")}; do
        age-keygen -y ${home}/.config/age/identity >> team/${cluster}.$archive.recipients
      done
      team/pki.sh share ${cluster}; git clone -q "$(git remote get-url origin)" '${other.folder}'`);
    return other;
  }

  run(commands: string): Promise<CliResult> {
    const { project, person, folder } = this;
    return project.shell(`set -e; cd '${folder}'; unset AGE_IDENTITY XDG_CONFIG_HOME
      export HOME=${project.folder}/people/${person} PATH="$PWD/bin:$PATH" GIT_CONFIG_NOSYSTEM=1
      export GIT_AUTHOR_NAME=${person} GIT_COMMITTER_NAME=${person} EMAIL=${person}@example.com
      ${commands}`);
  }

  succeeds(commands: string): Promise<string> {
    return succeeds(this.run(commands));
  }

  async fails(commands: string): Promise<string> {
    const { code, output } = await this.run(commands);
    expect(code, output).not.toBe(0);
    return output;
  }

  /** Runs the command at the end of the line of advice that contains these words. */
  follow(output: string, words: string): Promise<string> {
    const [, command] = new RegExp(`^  .*${words}.*: (team/.*)$`, "m").exec(output) ?? [];
    expect(command, output).toBeDefined();
    return this.succeeds(command!);
  }

  /** The hash and the name of each file. */
  async files(folder = `pki/${this.cluster}`): Promise<string[]> {
    const output = await this.succeeds(`cd ${folder}; find . -type f ! -name '.*' | sort | xargs sha256sum`);
    return output.trim().split("\n");
  }
}
