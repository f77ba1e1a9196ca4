import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join, resolve } from "node:path";
import { ClusterClient } from "../../lib/client";
import { OPERATOR, pkiLayout } from "../../lib/cluster/pki-layout";
import { runProgram } from "../../lib/common/run-program";
import { defaultEtcd } from "../support/etcd";
import { freePortRange } from "../support/free-ports";
import { temporaryFolder } from "../support/temporary-folder";
import { median, row } from "./measure";

/** A write takes a few milliseconds. */
const PAUSE_MS = 50;

/** Measures how long no write succeeds while all members restart: one after another, and at the same time. */
export async function benchRoll(rounds: number): Promise<string[][]> {
  const { etcd } = await defaultEtcd();
  const cwd = temporaryFolder("bench");
  const firstPort = await freePortRange(6);
  const local = `{ clientPort: ${firstPort}, peerPort: ${firstPort + 1}, portStep: 2 }`;
  writeFileSync(join(cwd, "cluster.yaml"), `name: bench\ntarget: local\nlocal: ${local}\n`);
  const env = { ...process.env, PATH: [dirname(etcd), process.env["PATH"]].join(delimiter) };
  const run = async (...words: string[]): Promise<void> => {
    const program = resolve("dist/bin/cdktf-etcd.js");
    const { failure, stderr } = await runProgram(process.execPath, [program, ...words], { cwd, env });
    if (failure !== undefined) throw new Error(`${words.join(" ")}: ${failure}\n${stderr}`);
  };
  try {
    await run("up");
    const { clientCa, client } = pkiLayout({ name: "bench", target: "local" });
    const { certFile, keyFile } = client(OPERATOR);
    const [ca, cert, key] = [clientCa.certFile, certFile, keyFile].map((file) =>
      readFileSync(join(cwd, file)),
    );
    const endpoints = [0, 2, 4].map((step) => `https://127.0.0.1:${firstPort + step}`);
    const writes = ClusterClient.open({ endpoints, tls: { ca, cert, key }, callTimeoutMs: 1000 });
    const [rolled, together]: [number[], number[]] = [[], []];
    for (let round = 0; round < rounds; round += 1) {
      rolled.push(await pausesDuring(writes, () => run("roll", "--all")));
      together.push(
        await pausesDuring(writes, async () => {
          await run("down");
          await run("up");
        }),
      );
    }
    writes.close();
    return [
      row("no write succeeds: down, up", median(together)),
      row("– roll --all", median(rolled), { label: "down, up", tookMs: median(together) }),
    ];
  } finally {
    await run("down");
    rmSync(cwd, { recursive: true });
  }
}

/** Writes continuously, and adds up the pauses between two successful writes. */
async function pausesDuring(client: ClusterClient, work: () => Promise<void>): Promise<number> {
  let isOver = false;
  const end = work().finally(() => (isOver = true));
  let pausesMs = 0;
  let last = performance.now();
  while (!isOver) {
    await client
      .hedged((member) => member.call((etcd) => etcd.put("bench").value("x").exec()))
      .then(
        () => {
          const now = performance.now();
          if (now - last > PAUSE_MS) pausesMs += now - last;
          last = now;
        },
        () => undefined,
      );
  }
  await end;
  return pausesMs;
}
