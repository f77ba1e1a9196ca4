import { expect, test } from "vitest";
import { ensurePki, issueCertificates } from "../../lib/pki/issue";
import { aws } from "../support/definitions";
import { PkiProject } from "../support/pki-project";

test("pki: never issues certificates with the same common name to a member and a client", async () => {
  const [one, three, five] = [aws({ members: 1 }), aws({ members: 3 }), aws({ members: 5 })];
  const options = { projectDir: (await PkiProject.withCertificates(three)).folder };
  const shared = "is the name of both a member and a client";
  // A member without a certificate yet, and a former member.
  await expect(issueCertificates(five, { clients: ["etcd-4"] }, options)).rejects.toThrow(shared);
  await expect(issueCertificates(one, { clients: ["etcd-2"] }, options)).rejects.toThrow(shared);
  await issueCertificates(three, { clients: ["etcd-4"] }, options);
  await expect(ensurePki(five, options)).rejects.toThrow(`etcd-4 ${shared}`);
});
