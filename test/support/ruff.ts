import { dirname, join } from "node:path";
import { pythonWithLocked } from "./aws/python";

/** Returns the path of ruff, the linter and formatter for Python, in the test cache. */
export async function ruff(): Promise<string> {
  return join(dirname(await pythonWithLocked("ruff")), "ruff");
}
