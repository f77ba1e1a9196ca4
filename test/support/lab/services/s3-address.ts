import type { Emulator } from "../../aws/emulator";

/** Name of the AWS-managed prefix list with S3's addresses in a region, for security groups and routes. */
function s3PrefixList(region: string): string {
  return `com.amazonaws.${region}.s3`;
}

/** The address of S3 in the lab: the first one of the prefix list. */
export async function s3AddressIn(emulator: Emulator): Promise<string> {
  const name = s3PrefixList(emulator.region);
  const Filters = [{ Name: "prefix-list-name", Values: [name] }];
  const { PrefixLists } = await emulator.response("ec2", "describe_managed_prefix_lists", { Filters });
  const [list] = PrefixLists as { PrefixListId: string }[];
  if (list === undefined) throw new Error(`the emulator has no prefix list ${name}`);
  const { PrefixListId } = list;
  const { Entries } = await emulator.response("ec2", "get_managed_prefix_list_entries", { PrefixListId });
  const [first] = Entries as { Cidr: string }[];
  if (first === undefined) throw new Error(`the emulator's prefix list ${name} is empty`);
  return first.Cidr.replace(/\.\d+\/\d+$/, ".1");
}
