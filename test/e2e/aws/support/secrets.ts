import { expect } from "vitest";
import type { AwsState } from "../../../support/aws/aws-state";
import { evidenceInProject, evidenceOfUserData } from "./evidence";
import type { ClusterLife } from "./life";
import { privateKeysIn, type Evidence } from "./private-keys";

const KINDS = [
  "another file of the project",
  "backup of the state",
  "output of a command",
  "outputs",
  "plan as JSON",
  "plan as it is printed",
  "plan file",
  "state as JSON",
  "state file",
  "synthesized JSON",
  "user data",
];

/** Searches all files, outputs and requests for the cluster's private keys. */
export async function findPrivateKeys(
  life: ClusterLife,
  state: AwsState,
  planned: readonly Evidence[],
): Promise<string[]> {
  const evidence = [
    ...planned,
    ...life.transcripts,
    ...evidenceOfUserData(state),
    ...(await evidenceInProject(life.project.folder)),
  ];
  // Makes sure that there was something to search.
  expect([...new Set(evidence.map(({ kind }) => kind).toSorted())]).toEqual(KINDS);
  expect(life.keys.length).toBeGreaterThan(0);
  return privateKeysIn(evidence, life.keys);
}
