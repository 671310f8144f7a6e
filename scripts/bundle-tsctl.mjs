// Bundles tsctl into one file of many parts, which src/cli/bundle.ts loads, makes the program that starts it, and has V8 compile it.
import { execFileSync } from "node:child_process";
import { chmodSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { basename, join, relative, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { build, transform } from "esbuild";

const root = resolve(import.meta.dirname, "..");
const folder = join(root, "build/src/cli");
const { pack } = await import(pathToFileURL(join(folder, "packed-parts.js")).href);
const { withoutAliases } = await import(pathToFileURL(join(root, "build/scripts/compat/moved-exports.js")).href);

/**
 * Replaces `import.meta.url`, by which modules find files beside them, with the original URL, since the bundle is in another place. Packages that are
 * loaded lazily are part of the bundle.
 */
const ownAddresses = {
  name: "own-addresses",
  setup({ onLoad }) {
    onLoad({ filter: /[\\/]build[\\/].*\.js$/ }, ({ path }) => {
      const place = JSON.stringify(relative(folder, path));
      const text = withoutAliases(readFileSync(path, "utf8")).replaceAll("createRequire(import.meta.url)", "require");
      return { contents: text.replaceAll("import.meta.url", `__addressOf(${place})`), loader: "js" };
    });
  },
};

/** commander imports child_process for subcommands that are separate executables. tsctl has none, and loading the module would delay its start. */
const noPrograms = {
  name: "no-programs",
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /^node:child_process$/ }, ({ importer }) =>
      /[\\/]commander[\\/]/.test(importer) ? { path: "none", namespace: "no-programs" } : undefined,
    );
    onLoad({ filter: /./, namespace: "no-programs" }, () => ({ contents: "module.exports = {};", loader: "js" }));
  },
};

/** An incremental build finds the last build's aliases in the modules, and tsctl has no use for them. */
const noAliases = {
  name: "no-aliases",
  setup({ onLoad }) {
    onLoad({ filter: /\.js$/ }, ({ path }) => ({ contents: withoutAliases(readFileSync(path, "utf8")), loader: "js" }));
  },
};

const common = { platform: "node", target: "node20", legalComments: "none", logLevel: "warning" };
const { outputFiles } = await build({
  ...common,
  entryPoints: [join(folder, "run.js")],
  outdir: folder,
  write: false,
  bundle: true,
  splitting: true,
  format: "esm",
  external: ["koffi", "@grpc/grpc-js"],
  minify: true,
  plugins: [ownAddresses, noPrograms],
});
const parts = new Map();
for (const { path, text } of outputFiles) {
  // Packages outside of the bundle are found from its folder by require, whereas import would look for them in the working directory.
  const supported = { "dynamic-import": false };
  const { code } = await transform(text, { ...common, format: "cjs", supported, minify: true });
  // It is read as Latin-1, which takes a fraction of the time. esbuild escapes what is not ASCII everywhere but in regular expressions.
  if (/[^\0-\x7f]/.test(code)) {
    throw new Error("the bundle of tsctl is not ASCII: write \\u escapes in regular expressions");
  }
  parts.set(`./${basename(path)}`, Buffer.from(code));
}
writeFileSync(join(folder, "tsctl.parts"), pack(parts));

const program = join(folder, "tsctl.cjs");
await build({
  ...common,
  entryPoints: [join(folder, "main.js")],
  outfile: program,
  bundle: true,
  format: "cjs",
  external: ["./run.js"],
  define: { "import.meta.dirname": "__dirname" },
  plugins: [noAliases],
});
chmodSync(program, 0o755);
rmSync(join(folder, "tsctl.code"), { force: true });
execFileSync(process.execPath, [join(folder, "compile-bundle.js")], { stdio: "inherit" });
