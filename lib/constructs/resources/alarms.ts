import {
  CloudwatchMetricAlarm,
  type CloudwatchMetricAlarmConfig,
} from "@cdktf/provider-aws/lib/cloudwatch-metric-alarm";
import { S3BucketMetric } from "@cdktf/provider-aws/lib/s3-bucket-metric";
import type { Construct } from "constructs";
import { BACKUP_KEYS } from "../../cluster/bucket";
import type { AwsCluster } from "../../cluster/cluster";
import { commandFor, IN_ANY_SHELL } from "../../common/advice";
import type { Account } from "../account";
import { memberTags, tagsFor } from "../tags";
import type { Storage } from "./bucket";
import type { MemberInstance } from "./member-instance";

/** How long EC2 status checks must fail before the CloudWatch alarm notifies: longer than a normal reboot takes. */
const NOTIFY_AFTER_MINUTES = 3;

/**
 * How long an EC2 instance's status check must fail before CloudWatch reboots it. The five minutes are two for a slow
 * boot, plus the three that AWS recommends to avoid a race with the recovery from a failed host.
 * @see https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/UsingAlarmActions.html#AddingRebootActions
 */
const REBOOT_AFTER_MINUTES = 5;

const MAX_BACKUP_AGE_SECONDS = 2 * 3600;
/** Period of the S3 request metrics behind the CloudWatch alarm for missing backups. */
const BACKUP_PERIOD_SECONDS = 300;

/**
 * Returns the `cdktf-etcd verify` command that the descriptions of CloudWatch alarms suggest. It never contains the
 * path of `cluster.yaml`, so that moving that file does not change the alarms.
 */
const verifyCommand = ({ stackOption }: AwsCluster): string =>
  commandFor("verify", { ...IN_ANY_SHELL, cluster: undefined, lacksDefinition: true, stack: stackOption });

interface AlarmsProps {
  readonly account: Account;
  readonly storage: Storage;
  readonly instances: ReadonlyMap<string, MemberInstance>;
}

/**
 * Adds CloudWatch alarms if `aws.alarms` is set. Each member gets two for failed EC2 status checks: one notifies, and
 * one reboots the instance. If backups are on, one more alarm reports missing backups.
 */
export function addAlarms(scope: Construct, cluster: AwsCluster, props: AlarmsProps): void {
  const { alarms, region } = cluster.aws;
  if (alarms === undefined) return;

  const notify = { alarmActions: [alarms.topicArn], okActions: [alarms.topicArn] };
  // CloudWatch overwrites an alarm with the same name. Names of clusters and members can contain "-", but not "/".
  const prefix = `etcd-${cluster.name}/`;

  // Alarms are named after members, so they outlive an instance, and notify if its replacement fails halfway.
  for (const member of cluster.members) {
    const parent = props.instances.get(member.name)!;
    // https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/viewing_metrics_with_cloudwatch.html#status-check-metrics
    const failedCheck = {
      namespace: "AWS/EC2",
      dimensions: { InstanceId: parent.instance.id },
      statistic: "Maximum",
      period: 60,
      comparisonOperator: "GreaterThanOrEqualToThreshold",
      threshold: 1,
    };

    new CloudwatchMetricAlarm(parent, "status_alarm", {
      alarmName: `${prefix}${member.name}/status`,
      alarmDescription: `The instance of ${member.name} is stopped, or fails its status checks. Run: ${verifyCommand(cluster)}`,
      ...failedCheck,
      metricName: "StatusCheckFailed",
      evaluationPeriods: NOTIFY_AFTER_MINUTES,
      // A stopped instance, or one in a lost zone, reports nothing.
      treatMissingData: "breaching",
      ...notify,
      tags: memberTags(cluster, member, "-status"),
    });

    new CloudwatchMetricAlarm(parent, "reboot_alarm", {
      alarmName: `${prefix}${member.name}/reboot`,
      alarmDescription: `Reboots the instance of ${member.name} if its operating system does not respond.`,
      ...failedCheck,
      metricName: "StatusCheckFailed_Instance",
      evaluationPeriods: REBOOT_AFTER_MINUTES,
      // Otherwise, a gap in CloudWatch's data would reboot all members at the same time.
      treatMissingData: "notBreaching",
      alarmActions: [`arn:${props.account.partition}:automate:${region}:ec2:reboot`],
      tags: memberTags(cluster, member, "-reboot"),
    });
  }

  if (cluster.etcd.backup === undefined) return;
  new CloudwatchMetricAlarm(scope, "backup_alarm", {
    alarmName: `${prefix}backup`,
    alarmDescription: `No hourly backup was uploaded for two hours. Run: ${verifyCommand(cluster)}`,
    ...addUploadMetrics(scope, props.storage),
    ...notify,
    tags: tagsFor(cluster, `${cluster.name}-backup`),
  });
}

/**
 * Adds S3 request metrics for hourly backups, and returns the query and threshold for a CloudWatch alarm that fires
 * when uploads stop.
 * @see https://docs.aws.amazon.com/AmazonS3/latest/userguide/metrics-dimensions.html#s3-request-cloudwatch-metrics
 */
function addUploadMetrics(scope: Construct, { bucketName }: Storage) {
  const filter = new S3BucketMetric(scope, "backup_metrics", {
    bucket: bucketName,
    name: "hourly-backup",
    filter: { prefix: BACKUP_KEYS.hourly },
  });

  const sum = (id: string, metricName: string) => ({
    id,
    metric: {
      namespace: "AWS/S3",
      metricName,
      dimensions: { BucketName: bucketName, FilterId: filter.name },
      stat: "Sum",
      period: BACKUP_PERIOD_SECONDS,
    },
  });

  return {
    metricQuery: [
      // An hourly backup is a single PUT request. `PutRequests` includes failed ones, so the errors are subtracted.
      // Errors include failed downloads, so the period is short: they then rarely cancel out a successful upload.
      { id: "uploads", expression: "FILL(puts, 0) - FILL(denied, 0) - FILL(failed, 0)", returnData: true },
      sum("puts", "PutRequests"),
      sum("denied", "4xxErrors"),
      sum("failed", "5xxErrors"),
    ],
    comparisonOperator: "LessThanThreshold",
    threshold: 1,
    evaluationPeriods: MAX_BACKUP_AGE_SECONDS / BACKUP_PERIOD_SECONDS,
    // Without requests, S3 reports nothing.
    treatMissingData: "breaching",
  } satisfies Partial<CloudwatchMetricAlarmConfig>;
}
