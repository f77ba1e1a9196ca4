import { readFileSync } from "node:fs";
import { delimiter, dirname, join, resolve } from "node:path";
import { ClusterClient, type MemberClient } from "../../lib/client";
import { OPERATOR, pkiLayout } from "../../lib/cluster/pki-layout";
import { CliProject } from "../support/cli";
import { time, type Command } from "./measure";
import { etcdctl } from "./same-facts";

/** Three local members with the defaults of `up`, which include mutual TLS and authentication. */
export interface LocalCluster {
  readonly project: CliProject;
  /** The operator's client for the first member. */
  readonly member: MemberClient;
  /** Returns a command of the built CLI, which finds the cluster through its definition. */
  readonly cli: (line: string) => Command;
  /** Returns a call of etcdctl, with the first member's endpoint and the operator's certificate. */
  readonly etcdctl: (line: string) => Command;
}

export async function withLocalCluster<T>(use: (cluster: LocalCluster) => Promise<T>): Promise<T> {
  const project = await CliProject.createKept({ name: "bench" });
  const cli = (line: string): Command => ({
    label: line,
    argv: [process.execPath, resolve("dist/bin/cdktf-etcd.js"), ...line.split(" ")],
    cwd: project.folder,
    env: { PATH: [dirname(project.etcd.etcd), process.env["PATH"]].join(delimiter) },
  });

  try {
    time(cli("up"));

    const { clientCa, client } = pkiLayout({ name: project.name, target: "local" });
    const files = {
      ca: join(project.folder, clientCa.certFile),
      cert: join(project.folder, client(OPERATOR).certFile),
      key: join(project.folder, client(OPERATOR).keyFile),
    };
    const tls = { ca: readFileSync(files.ca), cert: readFileSync(files.cert), key: readFileSync(files.key) };
    const endpoints = project.endpoints(1);
    const connection = { binaries: project.etcd, endpoints, tls: files };
    const run = (line: string): Command => etcdctl(connection, ...line.split(" "));

    return await ClusterClient.with({ endpoints, tls, callTimeoutMs: 60_000 }, ({ all }) =>
      use({ project, member: all[0]!, cli, etcdctl: run }),
    );
  } finally {
    await project.dispose();
  }
}
