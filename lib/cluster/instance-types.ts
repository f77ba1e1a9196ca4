import type { Architecture } from "./etcd-release";
import table from "./instance-types.json";

/** Properties of an EC2 instance type. */
export interface InstanceTypeProperties {
  readonly memoryBytes: number;
  readonly architecture: Architecture;
}

/** 2 vCPU and 8 GiB, as etcd recommends for small clusters. https://etcd.io/docs/v3.6/op-guide/hardware/ */
export const DEFAULT_INSTANCE_TYPE = "m7g.large";

const GIB = 1024 ** 3;

/** Memory per vCPU or, for irregular families like t3, memory per size. */
type Family =
  | { readonly gibPerVcpu: number; readonly sizes: string }
  | { readonly memoryGiB: Readonly<Record<string, number>> };

const FAMILIES: Readonly<Record<string, Family>> = table.families;

const VCPUS: ReadonlyMap<string, number> = new Map([
  ["medium", 1],
  ["large", 2],
  ["xlarge", 4],
]);

/**
 * Properties of the m, c, r, t, x, z, i and d families from generation 5 on (t: from generation 3). Undefined for other
 * types and bare metal, which need `aws.memory` and `aws.architecture`.
 */
export function instanceTypeProperties(instanceType: string): InstanceTypeProperties | undefined {
  const [family = "", size = "", ...more] = instanceType.split(".");
  const memoryGiB = more.length > 0 ? undefined : memoryBySize(family)?.get(size);
  return memoryGiB === undefined
    ? undefined
    : { memoryBytes: memoryGiB * GIB, architecture: architectureOf(family) };
}

/** Sizes of the family, smallest first; undefined for unknown families. */
export function sizesOfFamily(instanceType: string): readonly string[] | undefined {
  const [family = ""] = instanceType.split(".");
  const memory = memoryBySize(family);
  return memory === undefined ? undefined : [...memory.keys()];
}

/**
 * Families that run on Xen, where machines cannot identify volumes by ID, and EBS optimization is not always available.
 * @see https://docs.aws.amazon.com/ec2/latest/instancetypes/ec2-nitro-instances.html
 */
const XEN_FAMILIES: readonly string[] =
  "c1 c3 c4 cc2 cg1 cr1 d2 f1 g2 g3 g3s h1 hi1 hs1 i2 i3 m1 m2 m3 m4 p2 p3 r3 r4 t1 t2 x1 x1e".split(" ");

export function runsOnXen(instanceType: string): boolean {
  const [family = "", size] = instanceType.split(".");
  return XEN_FAMILIES.includes(family) && size !== "metal";
}

function memoryBySize(name: string): ReadonlyMap<string, number> | undefined {
  const family = Object.hasOwn(FAMILIES, name) ? FAMILIES[name] : undefined;
  if (family === undefined) return undefined;
  return new Map(
    "memoryGiB" in family
      ? Object.entries(family.memoryGiB)
      : family.sizes.split(" ").map((size) => [size, family.gibPerVcpu * vcpus(size)]),
  );
}

/** An xlarge has 4 vCPUs, an Nxlarge N × 4. */
function vcpus(size: string): number {
  return VCPUS.get(size) ?? Number.parseInt(size, 10) * 4;
}

/**
 * The first letter after the generation number identifies the processor: g is Graviton (arm64).
 * https://docs.aws.amazon.com/ec2/latest/instancetypes/instance-type-names.html
 */
function architectureOf(family: string): Architecture {
  return /^[a-z]+\d+g/.test(family) ? "arm64" : "amd64";
}
