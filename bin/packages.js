"use strict";
/**
 * The npm packages of this checkout. As a program, installs them if they are missing or outdated. Only npm scripts
 * start it, so that no other command downloads packages unexpectedly.
 */
const { spawn } = require("node:child_process");
const fs = require("node:fs");
const path = require("node:path");

const root = path.dirname(__dirname);
/** npm writes this file at the end of each installation. */
const INSTALLED = path.join(root, "node_modules", ".package-lock.json");
/** With NODE_ENV=production, npm would omit esbuild and vitest. */
const INSTALL_COMMAND = "npm ci --include=dev";
/** The same as in lib/cli/exit-codes.ts, which cannot be loaded without the packages. */
const EXIT = { external: 4, interrupted: 130 };

/** Whether all packages of package-lock.json are installed, in its versions. */
function arePackagesCurrent() {
  const packagesIn = (file) => JSON.parse(fs.readFileSync(file, "utf8")).packages;
  try {
    const installed = packagesIn(INSTALLED);
    return Object.entries(packagesIn(path.join(root, "package-lock.json"))).every(
      ([name, { version, optional, peer }]) =>
        // Optional packages are for other platforms, and peers depend on npm's settings.
        // `rm -r node_modules/*` keeps the list of installed packages.
        name === "" ||
        optional ||
        peer ||
        (installed[name]?.version === version && fs.existsSync(path.join(root, name))),
    );
  } catch {
    // A list is missing or damaged. npm replaces the one in node_modules, and explains what is wrong with the other.
    return false;
  }
}

function install() {
  console.error(`npm packages are missing or outdated: running \`${INSTALL_COMMAND}\``);

  // The user's settings and the options of `npm run` must not leave out packages or hide errors. --include overrides
  // the remaining `omit`.
  const env = {
    ...process.env,
    npm_config_dry_run: "false",
    npm_config_legacy_peer_deps: "false",
    npm_config_omit: "dev",
  };
  if (env.npm_config_loglevel === "silent") env.npm_config_loglevel = "error";

  const [program, ...args] = INSTALL_COMMAND.split(" ");
  // Standard input and output belong to the command that runs next.
  const npm = spawn(program, args, { cwd: root, env, stdio: ["ignore", process.stderr, process.stderr] });

  // After other signals, npm waits for its downloads. The next run starts over anyway.
  const stop = () => npm.kill("SIGKILL");
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, stop);
  // `npm run` passes signals only to the shell that started this program.
  const shell = process.ppid;
  setInterval(() => process.ppid !== shell && stop(), 100).unref();

  npm.on("error", (error) => console.error(error.message));
  npm.on("close", (code) => {
    if (npm.killed) process.exit(EXIT.interrupted);
    if (code === 0) return;
    console.error(`error: \`${INSTALL_COMMAND}\` failed\n  fix the errors above, and run the command again`);
    process.exitCode = EXIT.external;
  });
}

/** Refuses native Windows as lib/cli/main.ts does, because the npm scripts would fail before they reach the CLI. */
function checkPlatform() {
  if (process.platform !== "win32") return;
  console.error(
    "error: Windows is not supported\n  use WSL 2, and keep the project in your Linux home folder",
  );
  process.exit(EXIT.external);
}

if (require.main === module) {
  checkPlatform();
  if (!arePackagesCurrent()) install();
}

module.exports = { arePackagesCurrent, INSTALL_COMMAND, INSTALLED };
