import { fileURLToPath } from "node:url";
import { defineConfig } from "vitest/config";
import { TEST_MS } from "./support/timeouts.js";
import LongestFirst from "./support/vitest/longest-first.mjs";

const INTEGRATION = "test/**/*.integration.test.ts";
const DRILLS = "test/**/*.drills.ts";
const areDrills = process.env["DRILLS"] === "all";

export default defineConfig({
  root: fileURLToPath(new URL("..", import.meta.url)),
  test: {
    projects: [
      {
        extends: true,
        test: {
          name: "quick",
          include: ["test/**/*.test.ts"],
          exclude: [INTEGRATION],
          globalSetup: ["test/support/vitest/quick-setup.ts"],
          // Saves a quarter of the processor time: each file would load CDKTF and etcd3 again.
          isolate: false,
        },
      },
      {
        extends: true,
        test: {
          ...(areDrills
            ? { name: "drills", include: [DRILLS] }
            : { name: "integration", include: [INTEGRATION] }),
          globalSetup: ["test/support/vitest/integration-setup.ts"],
        },
      },
    ],
    setupFiles: ["test/support/vitest/worker-setup.ts"],
    reporters: [
      "default",
      "./test/support/vitest/time-reporter.mts",
      "./test/support/vitest/summary-reporter.mts",
    ],
    testTimeout: TEST_MS,
    hookTimeout: TEST_MS,
    teardownTimeout: 60_000,
    pool: "forks",
    // More than the two cores of the smallest machine, because slow tests mostly wait for boots, leases and elections.
    maxWorkers: areDrills ? 4 : 3,
    sequence: { sequencer: LongestFirst },
  },
});
