"use strict";
/**
 * Runs `cdktf` for `npm run synth` and `npm run deploy`. `npm run verify` accepts `--cluster`, but `cdktf` ignores
 * unknown options, and would deploy the cluster in cluster.yaml instead.
 */
const [command, ...args] = process.argv.slice(2);
// Without `--`, npm takes the option for itself. Its own -c is --call.
const { npm_config_cluster: taken, npm_config_call: call = "" } = process.env;

if (taken || /^\S+\.ya?ml$/.test(call) || args.some((arg) => /^(--cluster|-c)/.test(arg))) {
  console.error(`error: cdktf does not accept --cluster\n  run CDKTF_ETCD_CLUSTER=FILE npm run ${command}`);
  // The same as in lib/cli/exit-codes.ts.
  process.exit(2);
}

require("../node_modules/.bin/cdktf");
