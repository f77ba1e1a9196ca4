import { AwsProvider } from "@cdktf/provider-aws/lib/provider";
import { SnsTopic } from "@cdktf/provider-aws/lib/sns-topic";
import { App, TerraformStack } from "cdktf";
import { expect, test } from "vitest";
import { EtcdCluster } from "../../lib";
import { REGION } from "../support/definitions";
import { Synthesized } from "../support/synthesized";
import { useProject } from "../support/use-project";

useProject();

test("aws.alarms: accepts a topic of the same stack, and has no alarm for backups that are turned off", () => {
  const stack = new TerraformStack(new App(), "platform");
  new AwsProvider(stack, "aws", { region: REGION });
  const alarms = { topicArn: new SnsTopic(stack, "topic").arn };
  new EtcdCluster(stack, "etcd", {
    name: "shop",
    members: 1,
    tls: false,
    etcd: { backup: false },
    aws: { alarms },
  });
  const synthesized = Synthesized.of(stack);
  expect(synthesized.all("aws_s3_bucket_metric")).toEqual([]);
  expect(synthesized.all("aws_cloudwatch_metric_alarm")).toMatchObject([
    {
      alarm_name: "etcd-shop/etcd-0/reboot",
      alarm_actions: [expect.stringMatching(/partition\}:automate:/)],
    },
    { alarm_name: "etcd-shop/etcd-0/status", alarm_actions: ["${aws_sns_topic.topic.arn}"] },
  ]);
});
