import * as z from "zod";

/**
 * The schema of the JSON report, the source of its type and of `verification.schema.json`. At runtime, this file is not
 * imported, so that zod is not loaded.
 */

const outcome = z
  .enum(["passed", "warned", "failed", "skipped"])
  .describe(
    "warned: the cluster works, but an operator should act. skipped: the check does not apply or got no result.",
  );

const memberName = z
  .string()
  .nullable()
  .describe("Name of the member in the definition; null without a definition.");

const ms = z.int().nonnegative().describe("Milliseconds.");

const id = z.string().regex(/^[0-9a-f]{1,16}$/, "not hexadecimal");

const uint64 = z
  .string()
  .regex(/^\d{1,20}$/, "not decimal")
  .describe("64-bit number in decimal, because JSON numbers lose digits.");

const status = z
  .object({
    clusterId: id.describe("Hexadecimal, as in etcdctl's table."),
    memberId: id.describe("Hexadecimal, as in etcdctl's table."),
    leaderId: id.nullable().describe("null while the member has no leader."),
    isLeader: z.boolean(),
    isLearner: z.boolean(),
    version: z.string().describe("Release of the member, without v."),
    dbSizeBytes: z.number().nonnegative().describe("Size of the database file."),
    dbSizeInUseBytes: z
      .number()
      .nonnegative()
      .nullable()
      .describe("Size after defragmentation; null before etcd 3.4."),
    raftTerm: uint64,
    raftIndex: uint64,
    raftAppliedIndex: uint64.nullable().describe("null before etcd 3.4."),
    revision: uint64.describe("Revision of the key-value store, in decimal."),
    alarms: z
      .array(z.object({ memberId: id, type: z.string().describe("NOSPACE or CORRUPT.") }))
      .describe("Alarms of all members, as this member reports them; empty before etcd 3.4."),
    errors: z.array(z.string()).describe("Error messages of the member."),
  })
  .describe("Status of the member.");

const endpoint = z
  .object({
    endpoint: z.string().describe("URL."),
    member: memberName,
    tookMs: ms.describe("Time until the response or the error, in milliseconds."),
    status: status.nullable().describe("null if there is a problem."),
    problem: z
      .object({
        kind: z.string().describe("Stable ID, such as refused or timed-out. New kinds may be added."),
        message: z.string().describe("Text for people, which may change."),
        remedy: z.string().nullable(),
        detail: z.string().describe("The original error message."),
      })
      .nullable()
      .describe("Why there is no status."),
  })
  .describe("One row of the status table.");

const result = z
  .object({
    outcome,
    member: memberName,
    endpoint: z.string().nullable().describe("URL; null for the whole cluster."),
    reason: z.string().describe("One sentence without a final period."),
    remedy: z.string().nullable().describe("What to do about it."),
    lasting: z.boolean().describe("Whether waiting cannot fix it."),
  })
  .describe("A finding about one member or the cluster.");

const check = z.object({
  id: z.string().describe("Stable ID, for --checks and --skip."),
  title: z.string().describe("Text for people, which may change."),
  outcome: outcome.describe("The worst outcome of the results; skipped if all were skipped."),
  tookMs: ms,
  results: z.array(result),
});

const schemaVersion = z
  .literal(2)
  .describe("Increases when a field is removed or changes its meaning, but not for new fields.");

const verificationJsonSchema = z.object({
  schemaVersion,
  producedBy: z
    .object({ name: z.string(), version: z.string() })
    .nullable()
    .describe("The program that created the report; null if unknown."),
  verdict: z
    .enum(["healthy", "unhealthy", "unreachable"])
    .describe(
      "unhealthy: a check failed, or warned with --strict. unreachable: no endpoint in the private network could be reached from this machine.",
    ),
  clusterName: z.string().nullable(),
  startedAt: z.string().meta({ format: "date-time", description: "UTC." }),
  tookMs: ms,
  endpoints: z.array(endpoint).describe("In the given order."),
  checks: z.array(check).describe("In the order of docs/verification.md."),
});

export type VerificationJson = z.infer<typeof verificationJsonSchema>;
export type StatusJson = Pick<VerificationJson, "schemaVersion" | "endpoints">;

/** The JSON Schema of a report. It allows unknown fields, so that it accepts reports of later versions. */
export function verificationSchemaFile(): object {
  return {
    ...z.toJSONSchema(verificationJsonSchema, { io: "input", target: "draft-7" }),
    title: "cdktf-etcd verification report",
    description: "What `cdktf-etcd verify --output json` prints.",
  };
}
