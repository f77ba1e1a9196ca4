/** Quick tests cannot rely on OpenSSH, so a script records the options. The SSH lab tests their effect. */
import { readFileSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import type { SshMachine } from "../../../lib/cluster/cluster";
import { SshConnection } from "../../../lib/targets/ssh/connection";
import { inEmptyFolder } from "../../support/in-process";

const SSH = `#!/bin/sh
echo "$*" >>calls
echo "Host key verification failed." >&2
exit 255
`;

test.each([
  { address: "192.0.2.1", isTTY: false, hostKey: undefined, modes: ["yes"] },
  { address: "192.0.2.2", isTTY: true, hostKey: undefined, modes: ["yes", "ask"] },
  { address: "192.0.2.3", isTTY: true, hostKey: "ssh-ed25519 AAAA", modes: ["yes", "yes"] },
])(
  "ssh: never accepts an unknown host key by itself (terminal: $isTTY, hostKey: $hostKey)",
  async ({ isTTY, modes, ...machine }) => {
    const folder = inEmptyFolder();
    for (const variable of ["PATH", "TMPDIR"]) vi.stubEnv(variable, folder);
    writeFileSync("ssh", SSH, { mode: 0o755 });
    const stdin = vi
      .spyOn<{ stdin: { isTTY: boolean } }, "stdin">(process, "stdin", "get")
      .mockReturnValue({ isTTY });
    onTestFinished(() => stdin.mockRestore());

    const [connection] = await SshConnection.to([machine as SshMachine], {}, new AbortController().signal);

    // The first value of an option wins: ssh_config(5).
    const calls = readFileSync("calls", "utf8").trim().split("\n");
    expect(calls.map((call) => /StrictHostKeyChecking=(\S+)/.exec(call)?.[1])).toEqual(modes);
    expect(connection?.failure).toBeDefined();
  },
);
