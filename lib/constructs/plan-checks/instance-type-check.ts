import { DataAwsEc2InstanceType } from "@cdktf/provider-aws/lib/data-aws-ec2-instance-type";
import type { ITerraformDependable } from "cdktf";
import type { Construct } from "constructs";
import type { AwsCluster } from "../../cluster/cluster";
import { DEFAULT_INSTANCE_TYPE, EC2_ARCHITECTURES } from "../../cluster/instance-types";
import { effectiveSettings } from "../../cluster/settings";
import { formatSize } from "../../cluster/units";

/**
 * Fails the plan if the EC2 instance type has too little memory, has the wrong architecture, or is not Nitro-based.
 * Returns the check for the instances' `depends_on`, so that plans with `-target` include it.
 */
export function addInstanceTypeCheck(scope: Construct, { aws, etcd }: AwsCluster): ITerraformDependable {
  const { instanceType, architecture } = aws;
  const { quotaBackendBytes: quota = 0 } = effectiveSettings(etcd.settings, etcd.release);

  const postcondition = [
    {
      // etcd maps the whole database into memory. If it does not fit, reads wait for the disk.
      condition: `\${self.memory_size * 1024 * 1024 >= ${quota}}`,
      errorMessage: `aws.instanceType: ${instanceType} has \${self.memory_size / 1024}GiB of memory, less than the quota of ${formatSize(quota)}. Use a larger type, or lower etcd.settings.quotaBackendBytes.`,
    },
    {
      // Bare metal types are Nitro-based, but have no hypervisor.
      // https://docs.aws.amazon.com/ec2/latest/instancetypes/ec2-nitro-instances.html
      condition: `\${self.hypervisor == "nitro" || self.bare_metal}`,
      errorMessage: `aws.instanceType: ${instanceType} is not Nitro-based, so etcd's data volume cannot be identified reliably. Use e.g. ${DEFAULT_INSTANCE_TYPE} or t3.medium.`,
    },
    {
      condition: `\${contains(self.supported_architectures, "${EC2_ARCHITECTURES[architecture]}")}`,
      errorMessage: `aws.instanceType: ${instanceType} does not support ${architecture}. Use a different type, or change aws.architecture.`,
    },
  ];
  return new DataAwsEc2InstanceType(scope, "instance_type", { instanceType, lifecycle: { postcondition } });
}
