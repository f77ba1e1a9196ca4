/** The first plan of a cluster with the user's own certificates. The drill of the same name deploys it. */
import { afterAll, beforeAll, expect, test } from "vitest";
import { AwsProject } from "../../support/aws/aws-project";
import { CompanyCertificates } from "../../support/company-certificates";
import { HANG_MS } from "../../support/timeouts";
import { planOf } from "./support/plan";

const REGION = "eu-central-1";

let project: AwsProject;
beforeAll(async () => {
  project = await AwsProject.create({ definition: "", region: REGION });
}, HANG_MS);
afterAll(() => project?.dispose(), HANG_MS);

test(
  "plan: refuses a new cluster with own certificates, but without clients or auth",
  { timeout: HANG_MS },
  async () => {
    const { tls } = await CompanyCertificates.create(project.folder);
    await project.write(
      "cluster.yaml",
      JSON.stringify({ name: "demo", target: "aws", members: 1, tls, aws: { region: REGION } }),
    );

    const { errors } = await planOf(project.terraform, await project.synth());
    expect(errors).toEqual([
      expect.stringMatching(/needs clients or auth[^]*add: clients: [^]*add: auth: false/),
    ]);
  },
);
