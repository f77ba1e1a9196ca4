import * as http from "node:http";
import * as https from "node:https";
import type { Socket } from "node:net";
import { ExternalError } from "../common/errors";
import { proxyFor, type Proxy } from "./proxy";

const MAX_REDIRECTS = 10;

/**
 * Requests a URL and follows redirects, but not from https to http. Uses the proxy in the environment variables, which
 * `fetch` of Node 20 ignores.
 *
 * @returns the response of the server, or that of the proxy if it rejects the request
 */
export async function httpGet(url: string, signal: AbortSignal): Promise<http.IncomingMessage> {
  let target = new URL(url);
  for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects += 1) {
    const response = await request(target, signal);
    const { statusCode = 0, headers } = response;
    if (headers.location === undefined || statusCode < 300 || statusCode > 399) return response;
    response.destroy();
    const next = new URL(headers.location, target);
    if (target.protocol === "https:" && next.protocol !== "https:")
      throw new ExternalError(`${target.origin} redirects to ${next.origin}, which is not encrypted`);
    target = next;
  }
  throw new ExternalError(`more than ${MAX_REDIRECTS} redirects`);
}

async function request(url: URL, signal: AbortSignal): Promise<http.IncomingMessage> {
  // Redirects can lead to a host in NO_PROXY.
  const proxy = proxyFor(url);
  if (url.protocol === "https:") {
    const tunnel = proxy && (await openTunnel(proxy, url, signal));
    if (tunnel instanceof http.IncomingMessage) return tunnel;
    return responseTo(https.request(url, { signal, agent: new https.Agent({ socket: tunnel }) }));
  }
  if (proxy === undefined) return responseTo(http.request(url, { signal, agent: false }));
  const headers = { host: url.host, ...proxy.headers };
  return responseTo(clientFor(proxy).request(proxy.url, { path: url.href, headers, signal, agent: false }));
}

async function responseTo(sent: http.ClientRequest): Promise<http.IncomingMessage> {
  return new Promise((resolve, reject) => {
    sent.on("response", resolve).on("error", reject).end();
  });
}

/** Opens a connection to the host of the URL through the proxy. */
async function openTunnel(
  proxy: Proxy,
  url: URL,
  signal: AbortSignal,
): Promise<Socket | http.IncomingMessage> {
  const path = `${url.hostname}:${url.port || 443}`;
  const headers = { host: path, ...proxy.headers };
  const options = { method: "CONNECT", path, headers, signal, agent: false as const };
  return new Promise((resolve, reject) => {
    const sent = clientFor(proxy).request(proxy.url, options);
    sent.on("connect", (response, socket: Socket) => {
      const isOpen = response.statusCode === 200;
      if (!isOpen) socket.destroy();
      resolve(isOpen ? socket : response);
    });
    sent.on("error", reject).end();
  });
}

const clientFor = ({ url }: Proxy): typeof http | typeof https => (url.protocol === "https:" ? https : http);
