import { inject } from "vitest";
import { startCaptured } from "../../support/captured-program";
import { succeeds } from "../../support/succeeds";
import { temporaryFolder } from "../../support/temporary-folder";

const SCRIPT = `
git ls-files -z -co --exclude-standard | xargs -0 cp --parents -t "$1"
cd "$1"
git init -q; git add .; git -c user.name=test -c user.email=test commit -qm test
`;

/** Commits the files of this checkout, including uncommitted changes, to a new repository. */
export async function newRepository(): Promise<string> {
  const repository = temporaryFolder("repository", inject("runFolder"));
  await succeeds(
    startCaptured(["sh", "-ec", SCRIPT, "sh", repository], { cwd: ".", env: process.env }).result,
  );
  return repository;
}
