/** A user's CDKTF app: the stack `platform`, with an `EtcdCluster` whose props are in `props.yaml`. */
import { readFileSync } from "node:fs";
import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { App, TerraformStack } from "cdktf";
import { parse } from "yaml";
import type { EtcdClusterProps } from "../../../lib/constructs/cluster-props";
import { EtcdCluster } from "../../../lib/constructs/etcd-cluster";
import { REGION } from "./lab-definition";

const app = new App();
const stack = new TerraformStack(app, "platform");
new AwsProvider(stack, "aws", { region: REGION });
new EtcdCluster(stack, "etcd", parse(readFileSync("props.yaml", "utf8")) as EtcdClusterProps);
app.synth();
