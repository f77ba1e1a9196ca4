import { describe, expect, test } from "vitest";
import {
  distributionSources,
  formatSources,
  parseDeb822,
  parseOneLine,
  sourceForSuite,
} from "../../lib/binaries/debian/apt-sources";

const DEB822 = `# the distribution
Types: deb deb-src
# snapshot
URIs: http://mirror.test/debian
Suites: bookworm bookworm-updates
Components: main contrib
Signed-By:
 -----BEGIN PGP PUBLIC KEY BLOCK-----
 .
 mDMEZ
 -----END PGP PUBLIC KEY BLOCK-----

Types: deb
URIs: http://mirror.test/debian-security
Suites: bookworm-security
Components: main

Enabled: no
Types: deb
URIs: http://off.test/
Suites: bookworm
Components: main

Types: deb
URIs: https://vendor.test/
Suites: nodistro
Components: main
`;

const ONE_LINE = `
# deb http://off.test/debian bookworm main
deb-src http://mirror.test/debian bookworm main
deb http://mirror.test/debian bookworm main contrib # comment
deb [ arch=amd64,arm64 signed-by=/usr/share/keyrings/k.gpg ] https://mirror.test/debian-security bookworm-security main
deb https://vendor.test/apt cloud-sdk-bookworm main
`;

test("parseDeb822 and parseOneLine: return enabled sources of binary packages", () => {
  expect(parseDeb822(DEB822).map((source) => source.get("suites"))).toEqual([
    "bookworm bookworm-updates",
    "bookworm-security",
    "nodistro",
  ]);
  expect(parseOneLine(ONE_LINE).map((source) => Object.fromEntries(source))).toEqual([
    { types: "deb", uris: "http://mirror.test/debian", suites: "bookworm", components: "main contrib" },
    {
      types: "deb",
      uris: "https://mirror.test/debian-security",
      suites: "bookworm-security",
      components: "main",
      architectures: "amd64 arm64",
      "signed-by": "/usr/share/keyrings/k.gpg",
    },
    { types: "deb", uris: "https://vendor.test/apt", suites: "cloud-sdk-bookworm", components: "main" },
  ]);
});

test("distributionSources: ignores third-party repositories", () => {
  expect(distributionSources(parseDeb822(DEB822), "bookworm")).toHaveLength(2);
  expect(distributionSources(parseOneLine(ONE_LINE), "bookworm")).toHaveLength(2);
});

test("sourceForSuite: uses the same mirror and key", () => {
  const source = sourceForSuite(parseDeb822(DEB822), "bookworm", "sid");
  expect(formatSources([source!])).toMatchInlineSnapshot(`
    "types: deb
    uris: http://mirror.test/debian
    suites: sid
    components: main
    signed-by: 
     -----BEGIN PGP PUBLIC KEY BLOCK-----
     .
     mDMEZ
     -----END PGP PUBLIC KEY BLOCK-----
    targets: Packages
    "
  `);
});

test("sourceForSuite: returns undefined without a mirror", () => {
  expect(sourceForSuite([], "bookworm", "sid")).toBeUndefined();
  expect(sourceForSuite(parseDeb822(DEB822), "trixie", "sid")).toBeUndefined();
});

const MIRROR = "http://mirror.test/apt";
const VENDOR = "https://vendor.example/deb";

describe.each([
  `deb ${VENDOR} stable main`,
  `deb [signed-by=/usr/share/keyrings/vendor-archive-keyring.gpg] ${VENDOR} stable main`,
  `deb [signed-by=/usr/share/keyrings/vendor-archive-keyring.gpg] ${VENDOR} bookworm main`,
])("with %s", (vendor) => {
  test.each([
    ["only the codename", `deb ${MIRROR} bookworm main`],
    ["updates", `deb ${MIRROR} stable main\ndeb ${MIRROR}/ stable-updates main`],
    ["Debian's key", `deb [signed-by=/usr/share/keyrings/debian-archive-keyring.pgp] ${MIRROR} sid main`],
    [
      "its own key and updates",
      `deb [signed-by=/k.gpg] ${MIRROR} bookworm main\ndeb [signed-by=/k.gpg] ${MIRROR} bookworm-updates main`,
    ],
  ])("sourceForSuite: prefers a later mirror with %s", (_, mirror) => {
    expect(sourceForSuite(parseOneLine(`${vendor}\n${mirror}`), "bookworm", "sid")?.get("uris")).toBe(MIRROR);
  });

  test("sourceForSuite: keeps an earlier mirror that looks like a vendor", () => {
    const sources = parseOneLine(`deb ${MIRROR} stable main\n${vendor}`);
    expect(sourceForSuite(sources, "bookworm", "sid")?.get("uris")).toBe(MIRROR);
  });
});

test("distributionSources: ignores a vendor's suite named stable, but not Debian's", () => {
  const debian = parseOneLine(`
    deb ${MIRROR} stable main
    deb ${MIRROR} stable-updates main
    deb ${MIRROR}-security stable-security main`);
  const vendor = parseOneLine(`deb ${VENDOR} stable main`);
  expect(distributionSources([...vendor, ...debian], "bookworm")).toEqual(debian);
});
