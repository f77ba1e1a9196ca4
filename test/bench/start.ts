import { resolve } from "node:path";
import { medianTimes, row } from "./measure";

/** Measures the start of the CLI and of the library, compared with an empty Node program. */
export function benchStart(rounds: number): string[][] {
  const node = (label: string, ...args: readonly string[]) => ({
    label,
    argv: [process.execPath, ...args] as const,
    mayFail: true,
  });
  const program = resolve("dist/bin/cdktf-etcd.js");
  const library = resolve("dist/lib/verification/index.js");
  const refused = ["--endpoints", "http://127.0.0.1:1"];
  const empty = "Node, empty program";
  const times = medianTimes(
    [
      node(empty, "--eval", "0"),
      node("cdktf-etcd --version", program, "--version"),
      node("cdktf-etcd verify, connection refused", program, "verify", ...refused),
      node(
        "bin/cdktf-etcd verify, connection refused",
        resolve("bin/run.js"),
        resolve("bin/cdktf-etcd.ts"),
        "verify",
        ...refused,
      ),
      node(
        "import of cdktf-etcd/verification",
        "--input-type=module",
        "--eval",
        `import { verify } from ${JSON.stringify(library)}; verify.name`,
      ),
      node("import of etcd3", "--eval", `require(${JSON.stringify(require.resolve("etcd3"))})`),
    ],
    rounds,
  );
  const emptyMs = times.get(empty) ?? 0;
  return [...times].map(([label, tookMs]) =>
    label === empty ? row(label, tookMs) : row(label, tookMs, { label: "Node", tookMs: emptyMs }),
  );
}
