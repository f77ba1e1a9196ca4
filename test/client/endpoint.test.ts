import { describe, expect, test } from "vitest";
import { addressOf, parseEndpoints } from "../../lib/client/endpoint";
import { UsageError } from "../../lib/common/errors";

describe("parseEndpoints", () => {
  test.each([
    ["http://127.0.0.1:2379", "http://127.0.0.1:2379"],
    ["http://127.0.0.1:2379/", "http://127.0.0.1:2379"],
    ["127.0.0.1:2379", "http://127.0.0.1:2379"],
    ["HTTPS://etcd-1.example.internal:443", "https://etcd-1.example.internal:443"],
    ["http://[::1]:2379", "http://[::1]:2379"],
    ["etcd-1", "http://etcd-1:2379"],
    ["https://[fd00::1]", "https://[fd00::1]:2379"],
    ["http://ETCD-1.Example.internal:02379", "http://etcd-1.example.internal:2379"],
  ])("normalizes %s to %s", (given, url) => {
    expect(parseEndpoints({ endpoints: [given] })).toMatchObject([{ label: url, url }]);
  });

  test("labels members with their names", () => {
    const members = [{ name: "a", endpoint: "http://127.0.0.1:1/", peerUrls: [] }];
    expect(parseEndpoints({ expectation: { members } })).toMatchObject([
      { label: "a", url: "http://127.0.0.1:1" },
    ]);
  });

  test("reports all invalid endpoints", () => {
    const endpoints = [
      "ftp://h:1",
      "http://h:1/v3",
      "fd00::1:2379",
      "http://root:secret@h:1",
      "h:0",
      "h:65536",
      "",
      "http://a b:1",
      "http://256.1.1.1:2379",
      "http://[::::]:2379",
      "http:/h:1",
      "2379",
      "h:1|h:2",
    ];
    expect(() => parseEndpoints({ endpoints })).toThrowErrorMatchingInlineSnapshot(
      `[UsageError: "ftp://h:1" does not start with http:// or https://; "http://h:1/v3" has a path: use http://h:1; "fd00::1:2379" is an IPv6 address without brackets; endpoints must not contain a user name or password; "h:0" has an invalid port; "h:65536" has an invalid port; "" is not an endpoint; "http://a b:1" is not an endpoint; "http://256.1.1.1:2379" is not an endpoint; "http://[::::]:2379" is not an endpoint; "http:/h:1" is not an endpoint; "2379" is not an endpoint; "h:1|h:2" has an invalid port]`,
    );
  });

  test("ignores duplicate endpoints, except of different members", () => {
    expect(parseEndpoints({ endpoints: ["h:1", "http://H:01/"] })).toMatchObject([{ url: "http://h:1" }]);
    const members = ["a", "b"].map((name) => ({ name, endpoint: "h:1", peerUrls: [] }));
    expect(() => parseEndpoints({ expectation: { members } })).toThrow(
      "two members have the endpoint http://h:1",
    );
  });

  test("requires either endpoints or an expectation", () => {
    expect(() => parseEndpoints({ endpoints: [] })).toThrow(UsageError);
    for (const endpoints of [undefined, "h:1", [undefined]])
      expect(() => parseEndpoints({ endpoints } as never)).toThrow("endpoints must be a list of URLs");
    expect(() => parseEndpoints({ endpoints: ["h:1"], expectation: { members: [] } })).toThrow(UsageError);
  });

  test("returns default ports", () => {
    expect(addressOf("https://h:443")).toEqual({ host: "h", port: 443 });
    expect(addressOf("http://[::1]:80")).toEqual({ host: "::1", port: 80 });
  });
});

test("parseEndpoints: with `connectTo`, certificates are still checked against the endpoint's host", () => {
  const connectTo = (endpoint: string) =>
    endpoint.includes("10.0.1.10") ? { host: "127.0.0.1", port: 40001 } : undefined;
  const endpoints = ["https://10.0.1.10:2379", "https://[fd00::1]:2379"];
  expect(parseEndpoints({ endpoints, connectTo })).toEqual([
    {
      label: endpoints[0],
      url: endpoints[0],
      address: { host: "127.0.0.1", port: 40001 },
      serverName: "10.0.1.10",
    },
    {
      label: endpoints[1],
      url: endpoints[1],
      address: { host: "fd00::1", port: 2379 },
      serverName: "fd00::1",
    },
  ]);
});
