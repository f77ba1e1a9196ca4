import { fileURLToPath } from "node:url";
import importX from "eslint-plugin-import-x";
import tseslint from "typescript-eslint";

/** From bottom to top: each layer may import the ones before it (docs/architecture.md). */
const layers = [
  "cluster",
  "rendering",
  "pki",
  "terraform",
  "binaries",
  "project",
  "changes",
  "backups",
  "users",
  "constructs",
  "targets",
  "connection",
  "operations",
  "cli",
];

const layerZones = layers.slice(0, -1).map((layer, index) => ({
  target: `./lib/${layer}`,
  from: layers.slice(index + 1).map((higher) => `./lib/${higher}`),
  message: `lib/${layer} must not import from a layer above it. From top to bottom: ${layers.toReversed().join(", ")} (docs/architecture.md).`,
}));

const targets = ["aws", "ssh", "local"];

const targetZones = [
  ...targets.map((target) => ({
    target: `./lib/targets/${target}`,
    from: targets.filter((other) => other !== target).map((other) => `./lib/targets/${other}`),
    message:
      "Targets must not import each other. Move shared code to lib/changes, lib/backups or lib/project.",
  })),
  {
    // The layers below lib/targets must not import from it at all.
    target: ["./bin", "./lib/cli", "./lib/operations", "./lib/connection", "./lib/targets/!(index).ts"],
    from: targets.map((target) => `./lib/targets/${target}`),
    message: "Only lib/targets/index.ts selects a target. Use the interfaces in lib/targets/target.ts.",
  },
];

/** Packages that only one folder may import, so that replacing a package changes only this folder. */
const onlyIn = [
  {
    packages: /^handlebars$/,
    folders: ["lib/rendering"],
    reason: "only lib/rendering renders templates",
  },
  {
    packages: /^(cdktf|constructs|@cdktf)(\/|$)/,
    folders: ["lib/constructs", "lib/targets", "examples"],
    reason: "only lib/constructs and lib/targets use CDKTF, so that the rest works without it",
  },
  {
    packages: /^etcd3(\/|$)/,
    folders: ["lib/client", "lib/verification", "lib/discovery"],
    reason: "use lib/client",
  },
  {
    packages: /^(@peculiar\/x509|reflect-metadata)(\/|$)/,
    folders: ["lib/pki"],
    reason: "only lib/pki creates certificates",
  },
  { packages: /^commander$/, folders: ["lib/cli"], reason: "only lib/cli defines commands" },
];

const restricted = (folder) => ({
  patterns: [
    {
      regex: "^@cdktf/provider-aws(/lib)?$",
      message:
        "Import one resource (@cdktf/provider-aws/lib/instance): the index takes seconds and half a gigabyte to load.",
    },
    ...onlyIn
      .filter(({ folders }) => !folders.includes(folder))
      .map(({ packages, reason }) => ({ regex: packages.source, message: `Not here: ${reason}.` })),
  ],
});

const directWrite = {
  selector: "CallExpression[callee.object.property.name=/^std(out|err)$/][callee.property.name='write']",
  message: "Use lib/common/print.ts, which escapes text from other programs.",
};

const collectedTimeout = {
  selector:
    "CallExpression[callee.object.name='AbortSignal'][callee.property.name='any'] MemberExpression[object.name='AbortSignal'][property.name='timeout']",
  message: "Node 20 collects this signal as garbage, so it never fires. Use withTimeout from lib/client.",
};

const COMMAND =
  "/cdktf-etcd (up|down|roll|restore|backup|verify|status|logs|defrag|grant|etcdctl|pki )(?! --help)/";

const bareCommand = {
  // Help texts are not about a particular cluster.
  selector: `:matches(Literal[value=${COMMAND}], TemplateElement[value.raw=${COMMAND}]):not(CallExpression[callee.property.name=/^(addHelpText|examples)$/] > TemplateLiteral > *)`,
  message: "Use lib/common/advice.ts, which adds the options that select the cluster.",
};

const targetComparison = {
  selector: [
    // `via` is a kind of tunnel, and `path` a key of the definition.
    "BinaryExpression[operator=/^[!=]==?$/]:not([left.name=/^(via|path)$/], [left.property.name='via'])",
    "SwitchCase",
    "CallExpression[callee.property.name=/^(includes|has)$/]",
    "MemberExpression[property.name='includes'] > ArrayExpression",
  ]
    .map((parent) => `${parent} > Literal[value=/^(aws|ssh|local)$/]`)
    .join(", "),
  message:
    "Do not compare with a target's name. Put data into lib/cluster/traits.ts, and behaviour into lib/targets.",
};

export default tseslint.config(
  { ignores: ["node_modules", "dist", "cdktf.out", "**/__snapshots__", "coverage"] },
  {
    files: ["**/*.ts", "**/*.mts"],
    extends: [tseslint.configs.strictTypeChecked],
    plugins: { "import-x": importX },
    languageOptions: {
      parserOptions: {
        project: "./tsconfig.json",
        tsconfigRootDir: fileURLToPath(new URL("..", import.meta.url)),
      },
    },
    linterOptions: { reportUnusedDisableDirectives: "error" },
    settings: {
      "import-x/resolver": {
        typescript: { project: "./tsconfig.json" },
        node: { extensions: [".ts", ".js", ".json"] },
      },
    },
    rules: {
      // The tests in CI link the packages of this checkout, so they would not notice one that users lack.
      "import-x/no-extraneous-dependencies": ["error", { devDependencies: ["test/**", "examples/**"] }],
      // test/package/imports.test.ts rejects cycles.
      "import-x/no-restricted-paths": [
        "error",
        {
          basePath: fileURLToPath(new URL("..", import.meta.url)),
          zones: [
            ...layerZones,
            ...targetZones,
            {
              target: "./lib/common",
              from: "./lib",
              except: ["./common"],
              message: "All folders use lib/common, so it must not import from any of them.",
            },
            {
              target: "./lib/pki",
              from: "./lib/rendering",
              message: "lib/pki must not depend on lib/rendering.",
            },
            {
              target: "./lib/verification",
              from: "./lib",
              except: [
                "./verification",
                "./access",
                "./client",
                "./cluster/etcd-release.ts",
                "./x509",
                "./common/advice.ts",
                "./common/columns.ts",
                "./common/version-probe.ts",
                "./common/errors.ts",
                "./common/heartbeat.ts",
                "./common/lazy-require.ts",
                "./common/messages.ts",
                "./common/poll.ts",
                "./common/time.ts",
              ],
              message:
                "lib/verification works with any etcd cluster. From lib/cluster, it may only use the table of releases.",
            },
            {
              target: "./lib/discovery",
              from: "./lib",
              except: [
                "./discovery",
                "./client",
                "./common/errors.ts",
                "./common/lazy-require.ts",
                "./common/parse-json.ts",
                "./common/poll.ts",
              ],
              message:
                "lib/discovery is for applications and works with any etcd cluster. It may only use lib/client.",
            },
            {
              target: "./lib/access",
              from: "./lib",
              except: ["./access", "./client", "./common"],
              message: "lib/access works with any etcd cluster. It may only use lib/client and lib/common.",
            },
            {
              target: "./lib/client",
              from: "./lib",
              except: [
                "./client",
                "./x509",
                "./common/errors.ts",
                "./common/lazy-require.ts",
                "./common/messages.ts",
              ],
              message: "lib/client may only use lib/x509 and the listed files of lib/common.",
            },
            {
              target: "./lib/x509",
              from: "./lib",
              except: [
                "./x509",
                "./common/errors.ts",
                "./common/messages.ts",
                "./common/read-input.ts",
                "./common/time.ts",
              ],
              message: "lib/x509 may only use the listed files of lib/common.",
            },
            {
              target: [
                "./lib/cluster",
                "./lib/rendering",
                "./lib/pki",
                "./lib/terraform",
                "./lib/binaries",
                "./lib/constructs",
              ],
              from: ["./lib/client", "./lib/access", "./lib/verification", "./lib/discovery"],
              message: "This layer must not connect to clusters. Do that in lib/changes or a layer above it.",
            },
            { target: "./lib", from: "./bin", message: "bin/ has entry points only." },
            { target: ["./lib", "./bin"], from: "./test", message: "The package does not contain test/." },
            {
              target: "./test/support",
              from: "./test",
              except: ["./support"],
              message:
                "All tests use test/support, so it must not import from their folders (test/README.md).",
            },
          ],
        },
      ],
      "no-template-curly-in-string": "error",
      // Only for comments: prettier formats the code.
      "max-len": ["error", { code: 1000, comments: 120, ignoreUrls: true }],
      "@typescript-eslint/restrict-template-expressions": ["error", { allowNumber: true }],
      "@typescript-eslint/no-confusing-void-expression": ["error", { ignoreArrowShorthand: true }],
      // noUncheckedIndexedAccess requires them for the groups of a regular expression.
      "@typescript-eslint/no-non-null-assertion": "off",
      // For the types of packages that are loaded on demand.
      "@typescript-eslint/consistent-type-imports": ["error", { disallowTypeAnnotations: false }],
      "@typescript-eslint/no-unused-vars": ["error", { argsIgnorePattern: "^_", varsIgnorePattern: "^_" }],
      // Editors and compiler errors show the name of an interface, but not the name of an alias for an inferred type.
      "@typescript-eslint/no-empty-object-type": ["error", { allowInterfaces: "with-single-extends" }],
      // Constructs do their work in the constructor.
      "@typescript-eslint/no-extraneous-class": "off",
      "no-new": "off",
    },
  },
  ...[...layers, "common", "x509", "client", "access", "verification", "discovery"].map((layer) => ({
    files: [`lib/${layer}/**/*.ts`],
    rules: { "no-restricted-imports": ["error", restricted(`lib/${layer}`)] },
  })),
  {
    files: ["lib/cluster/**/*.ts"],
    rules: {
      "no-restricted-imports": [
        "error",
        {
          patterns: [
            ...restricted("lib/cluster").patterns,
            {
              regex: "^(node:.*|fs|path|os|child_process|crypto)$",
              message: "lib/cluster must not use I/O, the clock or random numbers.",
            },
          ],
        },
      ],
      "no-restricted-globals": [
        "error",
        { name: "process", message: "lib/cluster must not use I/O." },
        { name: "fetch", message: "lib/cluster must not use I/O." },
      ],
      "no-restricted-properties": [
        "error",
        { object: "Date", property: "now", message: "lib/cluster must not use the clock." },
        { object: "Math", property: "random", message: "lib/cluster must not use random numbers." },
      ],
    },
  },
  {
    files: ["lib/**/*.ts"],
    ignores: ["lib/common/print.ts", "lib/cli/output/*.ts"],
    rules: {
      "no-restricted-syntax": ["error", collectedTimeout, bareCommand, directWrite],
    },
  },
  // A later list of a rule replaces the earlier one.
  {
    files: ["lib/{cli,operations,connection}/**/*.ts"],
    rules: {
      "no-restricted-syntax": ["error", collectedTimeout, bareCommand, directWrite, targetComparison],
    },
  },
  {
    files: ["lib/cli/output/*.ts"],
    rules: { "no-restricted-syntax": ["error", collectedTimeout, bareCommand, targetComparison] },
  },
  // Applications use lib/client, and have no options of the CLI.
  { files: ["lib/client/*.ts"], rules: { "no-restricted-syntax": ["error", collectedTimeout, directWrite] } },
  {
    files: ["lib/**/*.ts", "bin/*.{ts,js}"],
    rules: { curly: ["error", "multi-line"], "no-nested-ternary": "error", complexity: ["error", 20] },
  },
  {
    files: ["test/**/*.ts"],
    rules: {
      // expect.objectContaining and similar matchers have the type any.
      "@typescript-eslint/no-unsafe-return": "off",
      "@typescript-eslint/no-unsafe-assignment": "off",
      // afterAll also runs if beforeAll failed, and then its variables are undefined.
      "@typescript-eslint/no-unnecessary-condition": "off",
      "no-template-curly-in-string": "off",
    },
  },
);
