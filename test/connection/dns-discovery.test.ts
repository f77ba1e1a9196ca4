import { describe, expect, test } from "vitest";
import { discoverEndpoints, type ResolveSrv } from "../../lib/connection/dns-discovery";

describe("DNS discovery", () => {
  type Records = Readonly<Record<string, readonly { name: string; port: number }[] | string>>;
  /** A name server. A string is the error code of a failure. */
  const server =
    (records: Records): ResolveSrv =>
    (name) => {
      const found = records[name] ?? "ENOTFOUND";
      return typeof found === "string"
        ? Promise.reject(Object.assign(new Error(`querySrv ${found} ${name}`), { code: found }))
        : Promise.resolve(found);
    };

  test("returns endpoints with TLS first", async () => {
    const resolve = server({
      "_etcd-client-two._tcp.example.org": [{ name: "c.example.org.", port: 2379 }],
      "_etcd-client-ssl-two._tcp.example.org": [{ name: "a.example.org.", port: 2381 }],
    });
    expect(await discoverEndpoints({ domain: "example.org", serviceName: "two" }, resolve)).toEqual([
      "https://a.example.org:2381",
      "http://c.example.org:2379",
    ]);
  });

  test("reports missing records and name servers that do not respond", async () => {
    await expect(discoverEndpoints({ domain: "example.org" }, server({}))).rejects.toThrow(
      "SRV records _etcd-client-ssl._tcp.example.org and _etcd-client._tcp.example.org not found",
    );
    const failing = server({ "_etcd-client._tcp.example.org": "ECONNREFUSED" });
    await expect(discoverEndpoints({ domain: "example.org" }, failing)).rejects.toThrow(
      "querySrv ECONNREFUSED",
    );
  });
});
