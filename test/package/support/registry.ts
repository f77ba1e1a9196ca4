import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { mustEnd } from "./installed-package";

export interface Registry {
  readonly url: string;
  readonly stop: () => void;
}

/** Starts an npm registry on loopback that serves our tarball. It redirects all other requests to npm's registry. */
export async function startRegistry(tarball: string): Promise<Registry> {
  const upstream = (await mustEnd("npm", ["config", "get", "registry"])).stdout.replace(/\/$/, "");
  const manifest = JSON.parse(readFileSync("package.json", "utf8")) as { name: string; version: string };
  const { name, version } = manifest;
  const bytes = readFileSync(tarball);
  const integrity = `sha512-${createHash("sha512").update(bytes).digest("base64")}`;

  const server = createServer(({ url: path, headers }, response) => {
    const dist = { tarball: `http://${headers.host}/${name}.tgz`, integrity };
    const versions = { [version]: { ...manifest, dist } };
    if (path === `/${name}`)
      response.end(JSON.stringify({ name, "dist-tags": { latest: version }, versions }));
    else if (path === `/${name}.tgz`) response.end(bytes);
    else response.writeHead(307, { location: `${upstream}${path}` }).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  return { url: `http://127.0.0.1:${port}`, stop: () => void server.close() };
}
