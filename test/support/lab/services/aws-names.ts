/** Names that AWS uses in most regions. */
export const s3HostName = (region: string): string => `s3.${region}.amazonaws.com`;

/** https://docs.aws.amazon.com/vpc/latest/userguide/vpc-dns.html#vpc-dns-hostnames */
export const privateHostName = (address: string, region: string): string =>
  `ip-${address.replaceAll(".", "-")}.${region}.compute.internal`;
