import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test, vi } from "vitest";
import { CliProject } from "../support/cli";
import { etcdBinaries } from "../support/etcd";
import { freePortRange } from "../support/free-ports";
import { SLOW_MS } from "../support/timeouts";

/**
 * `etcdHighNumberOfFailedGRPCRequests` fires if 1% of the calls of any one method end with these codes:
 * https://github.com/etcd-io/etcd/blob/main/contrib/mixin/alerts/alerts.libsonnet
 */
const FAILED_CALLS =
  /^grpc_server_handled_total\{grpc_code="(Unknown|FailedPrecondition|ResourceExhausted|Internal|Unavailable|DataLoss|DeadlineExceeded)".* [1-9]\d*$/gm;

const TIMER = /^ExecStart=\S+ (.*)$/m.exec(readFileSync("docs/monitoring.md", "utf8"))![1]!;

const sum = (metrics: string, name: string): number =>
  [...metrics.matchAll(new RegExp(`^${name}\\{.* (\\d+)$`, "gm"))].reduce((all, [, one]) => all + +one!, 0);

test.each([true, false])(
  "timer: with auth: %s, verify causes no failed calls and no failed logins",
  async (auth) => {
    for (const { etcd, release } of await etcdBinaries()) {
      const metricsPort = await freePortRange(6);
      const project = await CliProject.create({ name: "demo", auth, etcd: { metricsPort } });
      const up = await project.run(["up"], { env: { PATH: `${dirname(etcd)}:${process.env["PATH"]}` } });
      expect(up.code, up.output).toBe(0);
      expect(up.output).toContain(release);
      const printed = await project.succeeds("monitoring");
      expect(printed).toContain(`cdktf-etcd ${TIMER}\n`);
      const addresses = printed.match(/127\.0\.0\.1:\d+/g)!;
      const failedCalls = (): Promise<unknown> => Promise.all(addresses.map(failedCallsAt));
      const logs = (): string[] =>
        Object.keys(project.running()).map((name) =>
          readFileSync(project.memberFolder(name).logFile, "utf8"),
        );

      const [callsBefore, logsBefore] = [await failedCalls(), logs()];
      await project.succeeds(...TIMER.replace(/=\S+/, "=etcd.prom").split(" "));
      expect(await failedCalls(), release).toEqual(callsBefore);
      for (const [index, log] of logs().entries()) {
        const added = log.slice(logsBefore[index]!.length);
        expect(added.match(/invalid auth/g), release).toBeNull();
        // Only a rejected handshake shows the peer certificate to a client.
        expect(added.match(/rejected connection/g)?.length ?? 0, release).toBeLessThanOrEqual(1);
      }
      const metrics = readFileSync(join(project.folder, "etcd.prom"), "utf8");
      for (const id of ["authentication", "auth-setting", "write-read"])
        expect(metrics).toMatch(new RegExp(`check="${id}".* 0$`, "m"));
      for (const name of Object.keys(project.running())) await project.signal(name, "SIGKILL");
    }
  },
  SLOW_MS,
);

/** Waits until all calls have ended, because etcd counts a stream only then. */
function failedCallsAt(address: string): Promise<string[]> {
  return vi.waitFor(async () => {
    const metrics = await (await fetch(`http://${address}/metrics`)).text();
    expect(sum(metrics, "grpc_server_handled_total")).toBeGreaterThan(0);
    expect(sum(metrics, "grpc_server_handled_total")).toBe(sum(metrics, "grpc_server_started_total"));
    return metrics.match(FAILED_CALLS) ?? [];
  }, 20_000);
}
