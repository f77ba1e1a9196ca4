/** Steps of the tests in which the disk of a local member hangs. */
import { readFileSync } from "node:fs";
import { expect, vi } from "vitest";
import type { CliProject } from "../../../support/cli";
import { ENDPOINT_STATUS, parseEndpointStatus } from "../../../support/endpoint-status";
import { succeeds } from "../../../support/succeeds";
import { WAIT } from "../../../support/timeouts";

const STUCK = "does not complete a request through Raft";

/** Names of the running members, the leader first. */
export function leaderFirst(project: CliProject): Promise<[string, string, string]> {
  return vi.waitFor(async () => {
    const members = Object.entries(project.running());
    const endpoints = `--endpoints=${members.map(([, { clientUrl }]) => clientUrl).join()}`;
    const rows = parseEndpointStatus((await project.etcdctl([...ENDPOINT_STATUS, endpoints])).stdout);
    const leaders = rows.filter(({ isLeader }) => isLeader);
    expect(leaders).toHaveLength(1);

    const [leader] = members.find(([, { clientUrl }]) => clientUrl === leaders[0]!.endpoint)!;
    const followers = members.map(([name]) => name).filter((name) => name !== leader);
    return [leader, ...followers] as [string, string, string];
  }, WAIT);
}

export function makeLeader(project: CliProject, member: string): Promise<void> {
  return vi.waitFor(async () => {
    const endpoint = `--endpoints=${project.running()[member]!.clientUrl}`;
    const [status] = parseEndpointStatus((await project.etcdctl([...ENDPOINT_STATUS, endpoint])).stdout);
    await succeeds(project.etcdctl(["move-leader", status!.memberId]));
  }, WAIT);
}

/** Runs a command that must fail because of the sick member, and must stop none. @returns its output */
export async function refuses(project: CliProject, sick: string, ...args: string[]): Promise<string> {
  const pids = project.pids();

  const { code, output } = await project.run([...args, "--timeout", "8s"]);

  expect(project.pids(), `lost quorum:\n${output}`).toEqual(pids);
  expect(code, output).toBe(4);
  expect(output).toContain(`${project.running()[sick]!.clientUrl} ${STUCK}`);
  return output;
}

/** Runs a command that must stop the sick member. Its disk recovers then, because etcd could not exit otherwise. */
export async function stopsSickMember(
  project: CliProject,
  sick: string,
  endHang: () => Promise<void>,
  ...args: string[]
): Promise<string> {
  const signals = (): number =>
    readFileSync(project.memberFolder(sick).logFile, "utf8").split("received signal").length;
  const before = signals();

  const running = project.start(args);
  await vi.waitUntil(() => signals() > before || running.child.exitCode !== null, WAIT);
  await endHang();

  const { code, output } = await running.result;
  expect(code, output).toBe(0);
  return output;
}
