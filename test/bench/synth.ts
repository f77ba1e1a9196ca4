import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseCluster } from "../../lib/cluster/define";
import { ensurePki } from "../../lib/pki/issue";
import { buildApp } from "../support/build-app";
import { TYPICAL } from "../support/definitions";
import { temporaryFolder } from "../support/temporary-folder";
import { medianTimes, row } from "./measure";

const LOADER = resolve("bin/run.js");

const MANY = "name: bench\ntarget: aws\nmembers: 3\naws: { region: eu-central-1 }\n";

/**
 * Imports CDKTF and the provider modules that the AWS stack uses. This is the lower limit for the time to synthesize.
 */
function importScript(): string {
  const sources = readdirSync("lib", { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".ts"))
    .map((file) => readFileSync(join("lib", file), "utf8"));
  const provider = sources.flatMap((text) =>
    [...text.matchAll(/^(?:import|\}) (?!type ).*from "(@cdktf\/provider-aws\/[^"]+)"/gm)].map(
      ([, name]) => name!,
    ),
  );
  if (provider.length === 0) throw new Error("no imports of the AWS provider found in lib");
  const modules = ["cdktf", "constructs", ...new Set(provider)];
  return modules.map((name) => `require(${JSON.stringify(require.resolve(name))})`).join(";");
}

/** Compares synthesizing `cluster.yaml` with the imports alone, and measures many definitions in one process. */
export async function benchSynth(rounds: number): Promise<string[][]> {
  const script = importScript();
  const app = resolve("bin/app.ts");
  const definition = JSON.stringify(TYPICAL);
  const home = process.cwd();
  const folder = temporaryFolder("bench");
  // The stack only reads certificates, so `ensurePki` creates them here.
  process.chdir(folder);
  try {
    writeFileSync("cluster.yaml", definition);
    for (const text of [definition, MANY]) await ensurePki(parseCluster(text));
    const times = medianTimes(
      [
        { label: "import", argv: [process.execPath, "-e", script] },
        {
          label: "synth",
          argv: [process.execPath, LOADER, app],
          env: { CDKTF_OUTDIR: folder },
        },
      ],
      rounds,
    );
    const importMs = times.get("import") ?? 0;
    return [
      row("import of CDKTF and the AWS provider's modules", importMs),
      row("synthesizing cluster.yaml", times.get("synth") ?? 0, {
        label: "the import",
        tookMs: importMs,
      }),
      ...(await manyDefinitions(folder)),
    ];
  } finally {
    process.chdir(home);
    rmSync(folder, { recursive: true });
  }
}

async function manyDefinitions(folder: string): Promise<string[][]> {
  await synthesize(5, folder);
  const rows: string[][] = [];
  let perTen: number | undefined;
  for (const count of [10, 50, 100]) {
    const tookMs = await synthesize(count, folder);
    perTen ??= tookMs;
    rows.push(
      row(`synthesizing ${count} definitions in one process`, tookMs, {
        label: "the time for 10",
        tookMs: perTen,
      }),
    );
  }
  return rows;
}

async function synthesize(count: number, folder: string): Promise<number> {
  const began = performance.now();
  for (let index = 0; index < count; index += 1) {
    const app = await buildApp(parseCluster(MANY), {
      outdir: join(folder, String(index)),
    });
    app.synth();
  }
  return performance.now() - began;
}
