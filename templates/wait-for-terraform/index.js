"use strict";
/**
 * Makes an interrupted `cdktf deploy` or `cdktf destroy` wait for Terraform. It comes from cdktf-etcd; keep it in Git.
 *
 * cdktf-cli 0.21 runs Terraform in a pseudo-terminal. After Ctrl-C, it exits at once, which closes that terminal. The
 * kernel then kills Terraform while it rewrites its state, so a state file can be empty, and a lock in S3 stays.
 * cdktf-cli is archived, and will not get a fix.
 *
 * The project's package.json installs this folder in place of cdktf-cli's package for pseudo-terminals, which also does
 * not install on Node 24 and newer.
 */
const pty = require("@lydell/node-pty");

const CTRL_C = "\x03";
const WAITING =
  "waiting for Terraform to stop and save its state; if the next run fails on AWS, see docs/aws.md#an-interrupted-deploy of cdktf-etcd";
const NEEDS_GLIBC = `error: cannot start Terraform: wait-for-terraform (from cdktf-etcd) needs glibc
  use a system with glibc, such as the image node:24 instead of node:24-alpine`;
const exitNow = process.exit;

/** Number of Terraform processes. Each stack has its own. */
let running = 0;
let isWatching = false;
let isInterrupted = false;

/** Starts Terraform. cdktf-cli calls no other function. */
exports.spawn = (...args) => {
  // After an interrupted destroy, cdktf-cli would go on with the next stack.
  if (isInterrupted) return { onData() {}, onExit() {}, write() {} };
  if (!isWatching) {
    checkGlibc();
    watchForInterruptions();
  }

  const terraform = pty.spawn(...args);
  running++;
  // cdktf-cli would hide the rest of the output, which says what to do if the state cannot be saved.
  terraform.onData((text) => isInterrupted && process.stderr.write(text));
  terraform.onExit(() => {
    running--;
    // cdktf-cli would end an interrupted destroy with 0.
    if (isInterrupted && running === 0) exitNow(1);
  });
  return terraform;
};

/** Exits on Linux without glibc, where node-pty loads, but its `spawn` ends with a segmentation fault. */
function checkGlibc() {
  if (process.platform !== "linux") return;
  // Otherwise, the report can wait for DNS: https://github.com/nodejs/node/issues/46060
  process.report.excludeNetwork = true;
  if (process.report.getReport().header.glibcVersionRuntime !== undefined) return;

  console.error(NEEDS_GLIBC);
  exitNow(1);
}

function watchForInterruptions() {
  isWatching = true;

  // For these signals, cdktf-cli sends Ctrl-C to Terraform. It does so only once, so Terraform always saves its state.
  for (const signal of ["SIGINT", "SIGTERM", "SIGQUIT"]) process.on(signal, onInterrupted);
  const interrupt = () => process.emit("SIGINT");

  process.on("SIGHUP", interrupt);
  // While cdktf-cli asks for approval, Ctrl-C is an ordinary key. Without `pause`, the listener would start reading.
  process.stdin.pause().on("data", (keys) => keys.includes(CTRL_C) && interrupt());
  process.exit = (code) => (running === 0 ? exitNow(code) : interrupt());

  // A closed terminal or pipe causes errors, which would end this process.
  for (const stream of [process.stdin, process.stdout, process.stderr]) stream.on("error", () => {});
}

function onInterrupted() {
  if (running === 0) exitNow(1);
  if (!isInterrupted) console.error(WAITING);
  isInterrupted = true;
}
