/**
 * Bundles each program and worker thread into one file of build/bundles, with a source map. Loading hundreds of modules
 * would take longer than everything else that a program does at its start.
 */

import { rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { build, type Plugin } from "esbuild";
import { BUILD, BUNDLES, type BundleName, DAEMON_NODE_OPTIONS } from "../src/host/installation.js";

const PROJECT = resolve(BUILD, "..");
/**
 * The paths that users, systemd units and package scripts start, each with its bundle and, for a command, Node's options. Each is replaced by a few
 * lines that run the bundle.
 */
const STARTERS: readonly (readonly [path: string, name: BundleName, options?: readonly string[]])[] = [
  ["src/cli/tsctl.cjs", "tsctl", []],
  ["src/cli/main.js", "tsctl", []],
  ["src/daemon/main.js", "tswarmd", DAEMON_NODE_OPTIONS],
  ["src/daemon/remove.js", "remove"],
  ["src/manager/main.js", "manager"],
];

/** gRPC's package.json does not say that it has no side effects. Without this, the data plane's thread would load it for the wire types. */
const unusedGrpc: Plugin = {
  name: "unused-grpc",
  setup({ onResolve }) {
    const path = join(PROJECT, "node_modules/@grpc/grpc-js/build/src/index.js");
    onResolve({ filter: /^@grpc\/grpc-js$/ }, () => ({ path, sideEffects: false }));
  },
};

await build({
  absWorkingDir: PROJECT,
  entryPoints: Object.entries(BUNDLES).map(([name, module]) => ({ in: module, out: name })),
  inject: ["./src/log/uncaught-errors.js", "./src/host/safe-exit.js"],
  outdir: "build/bundles",
  outExtension: { ".js": ".cjs" },
  bundle: true,
  platform: "node",
  target: "node26",
  // As CommonJS, a bundle loads Node's own modules and koffi only when the code that imports them runs.
  format: "cjs",
  define: { "import.meta.dirname": "__dirname", "import.meta.filename": "__filename" },
  supported: { "dynamic-import": false },
  logOverride: { "empty-import-meta": "error" },
  // koffi loads a native library from its own directory. libsodium is a megabyte that only the import of Docker's state needs.
  external: ["koffi", "libsodium-wrappers"],
  plugins: [unusedGrpc],
  // The paths in the source maps must not depend on where node_modules really is.
  preserveSymlinks: true,
  // Names are kept for stack traces. Lines are short because Node prints the line of an uncaught error.
  minifyWhitespace: true,
  lineLimit: 160,
  legalComments: "none",
  sourcemap: true,
  sourcesContent: false,
  logLevel: "warning",
});

// The dashboard's page, with the style sheets that it imports.
await build({
  absWorkingDir: PROJECT,
  entryPoints: [{ in: "src/dashboard/page/main.tsx", out: "page" }],
  outdir: "build/bundles",
  bundle: true,
  target: "es2022",
  format: "esm",
  minify: true,
  logLevel: "warning",
});

const checkNode: (program: string) => void = createRequire(import.meta.url)(
  join(PROJECT, "scripts/setup/check-node.cjs"),
);

for (const [path, name, options] of STARTERS) {
  // Without the two hyphens Node would take tsctl's --env-file for its own option, and run the code that NODE_OPTIONS in that file names.
  const firstLine = options ? `#!/usr/bin/env -S ${["node", ...options].join(" ")} --\n` : "";
  const prelude = 'import { createRequire } from "node:module";\nconst require = createRequire(import.meta.url);\n';
  // A command may be started with any Node, on which the bundle would fail with a stack trace.
  const check = options ? `(${checkNode})("${name}");\n` : "";
  const text = `${firstLine}${path.endsWith(".cjs") ? "" : prelude}${check}require("../../bundles/start.cjs").runBundle("${name}");\n`;
  for (const old of [path, `${path}.map`]) rmSync(join(BUILD, old), { force: true });
  writeFileSync(join(BUILD, path), text, { mode: firstLine ? 0o755 : 0o644 });
}
