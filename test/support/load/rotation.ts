/** How long an endpoint is skipped after a failure while others work. */
const SKIP_MS = 1000;

/**
 * Selects the endpoint for the next write: in turn, without those that failed recently. If all have failed, all are
 * tried in turn again, so that the first one that works is found immediately.
 */
export class Rotation {
  private readonly endpoints: EndpointState[];
  private turn = 0;

  constructor(endpoints: readonly string[]) {
    this.endpoints = endpoints.map((endpoint) => ({ endpoint, skippedUntilMs: 0, lastSuccessMs: -Infinity }));
  }

  next(nowMs: number): string {
    const available = this.endpoints.filter(({ skippedUntilMs }) => skippedUntilMs <= nowMs);
    const candidates = available.length > 0 ? available : this.endpoints;
    return candidates[this.turn++ % candidates.length]!.endpoint;
  }

  /** @param sentMs when the successful call was sent */
  succeeded(endpoint: string, sentMs: number): void {
    const state = this.state(endpoint);
    state.lastSuccessMs = Math.max(state.lastSuccessMs, sentMs);
    state.skippedUntilMs = 0;
  }

  /** @param sentMs when the failed call was sent. It is ignored if a later call succeeded. */
  failed(endpoint: string, sentMs: number, nowMs: number): void {
    const state = this.state(endpoint);
    if (state.lastSuccessMs < sentMs) state.skippedUntilMs = nowMs + SKIP_MS;
  }

  private state(endpoint: string): EndpointState {
    return this.endpoints.find((candidate) => candidate.endpoint === endpoint)!;
  }
}

interface EndpointState {
  readonly endpoint: string;
  skippedUntilMs: number;
  lastSuccessMs: number;
}
