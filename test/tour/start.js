"use strict";
/**
 * `npm run lab`: checks this machine, and starts as-root.sh. It is plain JavaScript, because the checks come before
 * the installation of the npm packages.
 */
const { spawn, spawnSync } = require("node:child_process");
const fs = require("node:fs");
const path = require("node:path");
const HOST_PACKAGES = require("../support/lab/image/host-packages.json");

const CLONE = path.join(__dirname, "..", "..");
const MODULES = path.join(CLONE, "node_modules");
const CACHE = "/var/cache/cdktf-etcd-lab";
/** Root runs only these programs, and the user's `tools`. */
const SYSTEM_PATH = "/usr/sbin:/usr/bin:/sbin:/bin";

const isRoot = process.getuid?.() === 0;
const sudo = isRoot ? "" : "sudo ";
const tools = {
  node: process.execPath,
  npx: find("npx"),
  terraform: find("terraform"),
  micromamba: find("micromamba"),
};

const INTRODUCTION = `The lab deploys three etcd members with \`cdktf deploy\`, without an AWS account.
  Real:     CDKTF, Terraform, the AWS provider, cloud-init, systemd, etcd, and the check through etcd3.
  Emulated: AWS is an emulator (moto), and the machines are Debian containers.

It needs root for the containers. Its first run downloads about 650 MB:
  the npm packages, into this clone (130 MB)
  the AWS provider, from ${tools.micromamba ? "conda-forge" : "Terraform's registry"} (up to 320 MB)
  moto and its dependencies, from PyPI (55 MB)
  Debian 13, from your apt mirror (80 MB)
  etcd, from GitHub or your apt mirror (25 MB)
The cache takes 2 GB. To delete it later, run: ${sudo}rm -r ${CACHE}
`;

/** Returns the real path of a program, or undefined. npm adds node_modules/.bin of all parent folders to PATH. */
function find(program, folders = process.env.PATH ?? "") {
  const file = folders
    .split(path.delimiter)
    .filter((folder) => path.isAbsolute(folder) && !folder.endsWith("node_modules/.bin"))
    .map((folder) => path.join(folder, program))
    .find((candidate) => fs.existsSync(candidate));
  return file && fs.realpathSync(file);
}

/** Runs a program without the user's settings, as the lab will. */
function probe(program, ...args) {
  const env = { PATH: SYSTEM_PATH, HOME: "/dev/null", CHECKPOINT_DISABLE: "1" };
  return spawnSync(program, args, { cwd: "/", env, encoding: "utf8" });
}

/** Returns each problem with its remedy. */
function* problems() {
  if (process.argv.length > 2) yield ["the lab has no options", "run: npm run lab"];

  // Debian testing has no version.
  if (
    probe("sh", "-c", '. /etc/os-release; [ "$ID" = debian ] && [ "${VERSION_ID:-12}" -ge 12 ]').status !== 0
  ) {
    yield [
      "this system is not Debian 12 or newer",
      "use a Debian VM, or start a local cluster: npm run local",
    ];
    return;
  }

  const missing = Object.entries({ ...HOST_PACKAGES, bsdutils: ["script"] })
    .filter(([, programs]) => !programs.every((program) => find(program, SYSTEM_PATH)))
    .map(([name]) => name);
  if (probe("python3", "-B", "-c", "import ensurepip").status !== 0) missing.push("python3-venv");
  if (missing.length > 0) {
    const install = `${sudo}apt-get install --no-install-recommends ${missing.join(" ")}`;
    yield ["Debian packages are missing", `run: ${sudo}apt-get update && ${install}`];
  }

  yield* toolProblems();
  yield* rootProblems();
}

function* toolProblems() {
  const install = [
    "install Terraform 1.5 or newer (https://developer.hashicorp.com/terraform/install), for example with:",
    "curl -fLo ~/terraform.zip https://releases.hashicorp.com/terraform/1.11.4/terraform_1.11.4_linux_$(dpkg --print-architecture).zip",
    `${sudo}unzip ~/terraform.zip terraform -d /usr/local/bin`,
  ];
  if (tools.terraform === undefined) {
    const needed = ["curl", "unzip"].filter((program) => !find(program));
    if (needed.length > 0) install.splice(1, 0, `${sudo}apt-get install ${needed.join(" ")}`);
    yield ["terraform not found in PATH", ...install];
  } else if (!/^Terraform v/m.test(probe(tools.terraform, "version").stdout ?? "")) {
    yield [
      `${tools.terraform} does not run Terraform without your home folder and variables`,
      "if it belongs to a version manager, put the folder of the real terraform first in PATH",
    ];
  }

  // See MachineHost.
  for (const file of [CLONE, ...Object.values(tools)]) {
    if (/^\/(media|run)\//.test(file))
      yield [`the lab hides /media and /run, and so ${file}`, "move it elsewhere"];
  }
}

function* rootProblems() {
  if (!isRoot) {
    if (!find("sudo", SYSTEM_PATH))
      yield ["sudo not found", "log in as root, and run the lab in a new clone"];
    return;
  }

  if (fs.statSync(fs.existsSync(MODULES) ? MODULES : CLONE).uid !== 0) {
    yield ["this clone does not belong to root", "run the lab as its owner, without sudo: npm run lab"];
  }
  if (probe("unshare", "--mount", "--net", "true").status !== 0) {
    yield ["root cannot create namespaces here", "use a Debian VM instead of a container"];
  }
}

function main() {
  const found = [...problems()].map((lines) => `\n  - ${lines.join("\n    ")}`);
  if (found.length > 0) {
    console.error(`error: cannot start the lab; nothing was changed${found.join("")}`);
    process.exit(2);
  }

  // The lab ends with this process or with npm, because the user cannot send signals to the processes of root.
  const launchers = [process.pid, process.ppid].map(String);
  console.log(INTRODUCTION);

  const { status } = spawnSync(process.execPath, [path.join(CLONE, "bin", "packages.js")], {
    stdio: "inherit",
  });
  if (status !== 0) process.exit(status ?? 1);
  fs.mkdirSync(path.join(MODULES, ".cache"), { recursive: true });

  const links = Object.entries(tools).flatMap(([name, file]) => (file === undefined ? [] : [name, file]));
  const script = ["bash", path.join(__dirname, "as-root.sh"), CLONE, CACHE, ...launchers, ...links];
  const words = ["/usr/bin/env", "-i", `PATH=${SYSTEM_PATH}`, "unshare", "--mount", ...script];
  if (!isRoot) words.unshift(find("sudo", SYSTEM_PATH));
  const lab = spawn(words[0], words.slice(1), { stdio: "inherit" });

  // Ctrl-C also reaches the lab, and the prompt must not return before it has cleaned up.
  process.on("SIGINT", () => isRoot && lab.kill("SIGINT"));
  // Until it has the password, sudo accepts the user's signals. It must not keep reading from the terminal.
  process.on("SIGTERM", () => {
    lab.on("error", () => undefined).kill();
    process.exit(130);
  });
  lab.on("exit", (code) => {
    if (![0, 1, 130].includes(code))
      console.error(`error: the lab ended unexpectedly\n  see ${CACHE}/lab.log`);
    process.exit(code ?? 1);
  });
}

main();
