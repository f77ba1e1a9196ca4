import type { AwsInstance, AwsRole, AwsState } from "../../aws/aws-state";
import { ACCOUNT_ID, type RoleCredentials } from "../../aws/emulator";
import { privateHostName } from "./aws-names";

/** Categories by name. Text is the value of a category. */
export interface Tree {
  readonly [name: string]: string | Tree;
}

/**
 * The metadata that cloud-init needs. The role's credentials are separate.
 * @see https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/instancedata-data-categories.html
 */
export function instanceMetadata(instance: AwsInstance, { interfaces, subnets }: AwsState): Tree {
  const { id, imageId, instanceType, availabilityZone } = instance;
  const nic = interfaces.find((one) => one.id === instance.interfaceIds[0]);
  const subnet = subnets.find((one) => one.id === nic?.subnetId);
  if (nic === undefined || subnet === undefined) throw new Error(`${id} has no network interface`);
  const region = regionOf(instance);
  return {
    "ami-id": imageId,
    "instance-id": id,
    "instance-type": instanceType,
    "local-hostname": privateHostName(nic.privateIp, region),
    "local-ipv4": nic.privateIp,
    network: {
      interfaces: {
        macs: {
          [nic.macAddress]: {
            "device-number": "0",
            "local-ipv4s": nic.privateIp,
            "subnet-ipv4-cidr-block": subnet.cidr,
          },
        },
      },
    },
    placement: { "availability-zone": availabilityZone, region },
  };
}

/** https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/instance-identity-documents.html */
export function instanceIdentity(instance: AwsInstance): string {
  const { id: instanceId, availabilityZone } = instance;
  return JSON.stringify({ accountId: ACCOUNT_ID, availabilityZone, instanceId, region: regionOf(instance) });
}

/** The role of the instance's profile. */
export function roleOf({ profileArn }: AwsInstance, state: AwsState): AwsRole | undefined {
  const profile = state.instanceProfiles.find(({ arn }) => arn === profileArn);
  return state.roles.find(({ name }) => name === profile?.roleNames[0]);
}

/** Whether EC2 can assume the role for instances. */
export function trustsEc2({ trustPolicy }: AwsRole): boolean {
  return trustPolicy.Statement.some(
    ({ Effect, Principal }) =>
      Effect === "Allow" && [(Principal as Service).Service].flat().includes("ec2.amazonaws.com"),
  );
}

interface Service {
  readonly Service?: string | string[];
}

/**
 * The category `iam`.
 * @param credentials undefined if EC2 cannot assume the role
 * @see https://docs.aws.amazon.com/IAM/latest/UserGuide/troubleshoot_iam-ec2.html
 */
export function roleMetadata({ name }: AwsRole, credentials: RoleCredentials | undefined): Tree {
  const document =
    credentials === undefined
      ? { Code: "AssumeRoleUnauthorizedAccess", Message: `EC2 cannot assume the role ${name}.` }
      : {
          Code: "Success",
          AccessKeyId: credentials.accessKeyId,
          SecretAccessKey: credentials.secretAccessKey,
          Token: credentials.sessionToken,
          Expiration: credentials.expiresAt.toISOString(),
        };
  return { "security-credentials": { [name]: JSON.stringify(document) } };
}

function regionOf({ availabilityZone }: AwsInstance): string {
  return availabilityZone.slice(0, -1);
}
