import type { IncomingMessage } from "node:http";
import { request, type RequestOptions } from "node:https";
import { text } from "node:stream/consumers";

const TIMEOUT_MS = 20_000;

export interface Answer {
  readonly status: number | undefined;
  readonly body: string;
}

/** Sends one request over a new connection. Unlike `fetch`, it adds no Accept header. */
export async function send(url: string, options: RequestOptions, body?: object): Promise<Answer> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    request(url, { agent: false, signal: AbortSignal.timeout(TIMEOUT_MS), ...options }, resolve)
      .on("error", reject)
      .end(body === undefined ? undefined : JSON.stringify(body));
  });
  return { status: response.statusCode, body: await text(response) };
}
