import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { Tree } from "./instance-metadata";

export const METADATA_ADDRESS = "169.254.169.254";

const PORT = 80;
const TOKEN_PATH = "/latest/api/token";
const TOKEN_HEADER = "x-aws-ec2-metadata-token";
const TTL_HEADER = "x-aws-ec2-metadata-token-ttl-seconds";

/** The versions that programs request. EC2 has more; cloud-init uses the newest one that it knows. */
const VERSIONS = ["2009-04-04", "2016-09-02", "2018-09-24", "2021-03-23", "latest"];

/** Metadata for one instance. */
export interface MetadataInstance {
  /** Identifies the caller. */
  readonly address: string;
  readonly metadata: Tree;
  readonly dynamic: Tree;
  readonly userDataBase64: string | null;
}

interface Answer {
  readonly status: number;
  readonly body?: string | Buffer;
}

/**
 * EC2's instance metadata service, version 2: each request needs a token that was issued to the same address.
 * @see https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/instancedata-data-retrieval.html
 */
export class MetadataService {
  /** Addresses by token. */
  private readonly tokens = new Map<string, string>();
  private instances: ReadonlyMap<string, MetadataInstance> = new Map();

  async listen(): Promise<void> {
    const server = createServer((request, response) => this.serve(request, response));
    await once(server.listen(PORT, METADATA_ADDRESS), "listening");
  }

  /** Replaces the instances that the service responds to. */
  setInstances(instances: readonly MetadataInstance[]): void {
    this.instances = new Map(instances.map((instance) => [instance.address, instance]));
  }

  private serve(request: IncomingMessage, response: ServerResponse): void {
    const instance = this.instances.get(request.socket.remoteAddress ?? "");
    if (instance === undefined) {
      // A machine that boots before its instance is known retries.
      request.socket.resetAndDestroy();
      return;
    }
    const { status, body = "" } = this.answer(instance, request);
    response.writeHead(status, { "Content-Length": Buffer.byteLength(body) }).end(body);
  }

  private answer(instance: MetadataInstance, { method, url = "", headers }: IncomingMessage): Answer {
    if (method === "PUT") {
      if (url !== TOKEN_PATH || headers[TTL_HEADER] === undefined) return { status: 400 };
      const token = randomUUID();
      this.tokens.set(token, instance.address);
      return { status: 200, body: token };
    }
    if (this.tokens.get(String(headers[TOKEN_HEADER])) !== instance.address) return { status: 401 };
    return documentAt(instance, url);
  }
}

function documentAt({ metadata, dynamic, userDataBase64 }: MetadataInstance, url: string): Answer {
  const [version, ...names] = decodeURIComponent(url)
    .split("/")
    .filter((name) => name !== "");
  if (version === undefined) return { status: 200, body: VERSIONS.join("\n") };
  if (!VERSIONS.includes(version)) return { status: 404 };
  if (names.join("/") === "user-data" && userDataBase64 !== null)
    return { status: 200, body: Buffer.from(userDataBase64, "base64") };
  const body = lookUp({ "meta-data": metadata, dynamic }, names);
  return body === undefined ? { status: 404 } : { status: 200, body };
}

/** The value at a path, or the list of its categories. Those with subcategories end with a slash. */
function lookUp(tree: Tree, path: readonly string[]): string | undefined {
  let found: string | Tree | undefined = tree;
  for (const name of path) found = typeof found === "object" ? found[name] : undefined;
  if (typeof found !== "object") return found;
  return Object.entries(found)
    .map(([name, below]) => (typeof below === "string" ? name : `${name}/`))
    .join("\n");
}
