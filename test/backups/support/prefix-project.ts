import { expect, onTestFinished } from "vitest";
import { ClusterClient, prefixRange, type MemberRequest } from "../../../lib/client";
import { restorePrefix, type Io, type RestorePrefixOptions } from "../../../lib/operations";
import { BackupProject, optionsAfter } from "../../support/backup-project";
import { STACK, type ProjectOptions } from "../../support/cli";
import { SLOW_MS } from "../../support/timeouts";

/** Keys and values in Latin-1, which has one character for each byte. */
export type Keys = Record<string, string>;

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");

/** Returns `count` keys with this prefix, each with a different value of `valueBytes`. */
export function numbered(prefix: string, count: number, valueBytes = 20, filler = "."): Keys {
  const numbers = Array.from({ length: count }, (_, index) => String(index).padStart(6, "0"));
  return Object.fromEntries(numbers.map((number) => [prefix + number, number.padEnd(valueBytes, filler)]));
}

/** A running local cluster, with an administrator's client that keeps every byte. */
export class PrefixProject {
  private constructor(
    readonly project: BackupProject,
    readonly client: ClusterClient,
  ) {}

  static async start(options: ProjectOptions = {}): Promise<PrefixProject> {
    const { members = 1 } = options;
    const project = await BackupProject.create({ ...options, members });
    await project.run("up --yes");

    const tls = options.tls === false ? undefined : project.connection().tls;
    const client = ClusterClient.open({
      endpoints: project.cli.endpoints(members),
      tls,
      callTimeoutMs: SLOW_MS,
    });
    onTestFinished(() => client.close());
    return new PrefixProject(project, client);
  }

  /** Sends a request that is safe to repeat to any member that works. */
  async call<T>(request: MemberRequest<T>): Promise<T> {
    return (await this.client.hedged((member) => member.call(request))).value;
  }

  /** @param batchKeys how many keys one transaction has */
  async put(keys: Keys, { lease = "0", batchKeys = 100 } = {}): Promise<void> {
    const puts = Object.entries(keys).map(([key, value]) => ({
      request_put: { key: bytes(key), value: bytes(value), lease },
    }));
    for (let start = 0; start < puts.length; start += batchKeys) {
      const success = puts.slice(start, start + batchKeys);
      await this.call(({ kv }, call) => kv.txn({ success }, call));
    }
  }

  async putWithLease(keys: Keys): Promise<void> {
    const { ID } = await this.call(({ leaseClient }, call) => leaseClient.leaseGrant({ TTL: 3600 }, call));
    await this.put(keys, { lease: ID });
  }

  async delete(prefix: string): Promise<void> {
    await this.call(({ kv }, call) => kv.deleteRange(prefixRange(bytes(prefix)), call));
  }

  async read(prefix: string): Promise<Keys> {
    const { kvs } = await this.call(({ kv }, call) => kv.range(prefixRange(bytes(prefix)), call));
    return Object.fromEntries(
      kvs.map(({ key, value }) => [key.toString("latin1"), value.toString("latin1")]),
    );
  }

  async revision(): Promise<string> {
    return (await this.call(({ kv }, call) => kv.range({ key: bytes("any") }, call))).header.revision;
  }

  /** Writes keys, backs them up, and deletes all keys with the prefix. @returns the name of the backup */
  async lose(prefix: string, keys: Keys, batchKeys?: number): Promise<string> {
    await this.put(keys, { batchKeys });
    const backup = await this.project.take();
    await this.delete(prefix);
    return backup;
  }

  /** Runs `restore` in a shell. @returns the output */
  async restore(options: string, expectedCode = 0): Promise<string> {
    const env = { TMPDIR: this.project.temporaryFolder };
    const { code, output } = await this.project.cli.shell(`$CLI restore ${options}`, { env });
    expect(code, output).toBe(expectedCode);
    expect(output).not.toMatch(STACK);
    return output;
  }

  /** Runs the `restore` command that follows these words in the output. */
  follow(words: string, output: string): Promise<string> {
    return this.restore(`${optionsAfter(words, output)} --yes`);
  }

  /** Runs `restore`, which must fail before any write. @returns the output */
  async refuses(options: string, expectedCode: number): Promise<string> {
    const before = await this.revision();
    const output = await this.restore(`${options} --yes`, expectedCode);
    expect(await this.revision(), output).toBe(before);
    return output;
  }

  /** Calls the exported function in the project's folder. By default, it agrees to the plan. */
  async restorePrefix(options: RestorePrefixOptions, io: Partial<Io> = {}): ReturnType<typeof restorePrefix> {
    const folder = process.cwd();
    process.chdir(this.project.cli.folder);
    const defaults = {
      signal: new AbortController().signal,
      onLine: () => undefined,
      ask: () => Promise.resolve(),
    };
    return restorePrefix(options, { ...defaults, ...io }).finally(() => process.chdir(folder));
  }
}
