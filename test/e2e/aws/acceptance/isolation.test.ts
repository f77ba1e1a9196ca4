import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parse } from "yaml";
import type { ClusterDefinition } from "../../../../lib/cluster/definition";
import { TYPICAL } from "../../../support/definitions";
import { ownDefinition } from "./isolation";

const read = (file: string) => parse(readFileSync(file, "utf8")) as ClusterDefinition;

test("acceptance run: has all keys of a typical definition, except its name", () => {
  expect(ownDefinition(TYPICAL, "random")).toMatchObject({ ...TYPICAL, name: "random" });
});

test.for(["tls", "aws.state", "aws.bucket", "aws.network", "aws.dns", "aws.tags"])(
  "acceptance run: does not take %s from the definition of a different cluster",
  (key) => {
    const other = read("examples/cluster-full.yaml");
    expect(other).toHaveProperty(key);
    expect(ownDefinition(other, "random")).not.toHaveProperty(key);
  },
);
