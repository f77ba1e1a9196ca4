/** Reads and changes the member list of a cluster that etcd-join manages. */
import { expect } from "vitest";
import type { JoiningMember } from "./joining-member";

export const LONG_POLL = { timeout: 60_000, interval: 500 };

interface ListedMember {
  readonly ID: number;
  readonly name?: string;
  readonly isLearner?: boolean;
  readonly peerURLs: readonly string[];
}

export async function listed(asked: JoiningMember): Promise<ListedMember[]> {
  const answer = JSON.parse(await asked.etcdctl("member", "list", "-w", "json")) as {
    members: ListedMember[];
  };
  return answer.members;
}

export async function idOf(asked: JoiningMember, { member }: JoiningMember): Promise<string> {
  const lines = (await asked.etcdctl("member", "list")).split("\n");
  const own = lines.find((line) => line.includes(member.peerUrl));
  return own?.split(",")[0] ?? "not listed";
}

/** Checks that the member has rejoined the cluster with a new ID, and has the data. */
export async function expectToBeBack(
  asked: JoiningMember,
  back: JoiningMember,
  idBefore: string,
  learners: readonly string[] = [],
): Promise<void> {
  expect((await listed(asked)).filter(({ isLearner }) => isLearner).map(({ name }) => name)).toEqual(
    learners,
  );
  expect((await listed(asked)).map(({ name, peerURLs }) => `${name}=${peerURLs.join()}`).sort()).toEqual(
    [0, 1, 2].map((index) => `etcd-${index}=${asked.member.peerUrl.replace(/0\.\d\.10/, `0.${index}.10`)}`),
  );
  expect(await idOf(asked, back)).not.toBe(idBefore);
  const own = ["get", "precious", "--print-value-only", "--consistency=s"];
  await expect.poll(() => back.etcdctl(...own), { timeout: 30_000, message: "lost write" }).toBe("data");
}

/** Retries, because etcd rejects changes until its members have been connected for 5 s. */
export async function change(
  asked: JoiningMember,
  action: "remove" | "promote",
  member: JoiningMember,
): Promise<void> {
  const id = await idOf(asked, member);
  await expect.poll(() => asked.etcdctl("member", action, id), LONG_POLL).toContain(`${action}d`);
}
