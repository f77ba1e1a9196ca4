import type { Architecture } from "./etcd-release";

/**
 * Default of `aws.instanceType`. It has 2 vCPU and 8 GiB, as etcd recommends for small clusters.
 * https://etcd.io/docs/v3.6/op-guide/hardware/
 */
export const DEFAULT_INSTANCE_TYPE = "m7g.large";

/**
 * Infers the CPU architecture from an EC2 instance type: arm64 for Graviton types like `m7g.large`, otherwise amd64.
 * https://docs.aws.amazon.com/ec2/latest/instancetypes/instance-type-names.html
 */
export function defaultArchitecture(instanceType: string): Architecture {
  // Graviton types have a "g" after the generation number, except for a1, which is older than this rule.
  return /^(a1\.|[a-z]+\d+g)/.test(instanceType) ? "arm64" : "amd64";
}

/** The names that EC2 uses for the architectures. */
export const EC2_ARCHITECTURES = { amd64: "x86_64", arm64: "arm64" } as const;
