/** Commands for the program in the namespace: lines of JSON, with one line in response to each. */
import type { MetadataInstance } from "./metadata-service";
import type { S3EndpointOptions, S3Connectivity } from "./s3-endpoint";

/** The first command must be `start`. */
export type Command =
  | { readonly kind: "start"; readonly s3: S3EndpointOptions }
  | { readonly kind: "update"; readonly instances: readonly MetadataInstance[] }
  | { readonly kind: "S3 connectivity"; readonly connectivity: S3Connectivity };

/** Error of the command. */
export interface Answer {
  readonly error?: string;
}
