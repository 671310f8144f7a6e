/**
 * Bundles the suites that run in another kernel. In a virtual machine, starting a process and loading hundreds of modules takes longer than most tests.
 * In a bundle `import.meta` names build/test/joined, so kernel tests find files through BUILD, except for `*-child.ts` programs beside them.
 */
import { readdirSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { type BuildOptions, build } from "esbuild";
import { nameOf } from "../series/select.js";
import { entryText, JOINED } from "./entry-file.js";

/**
 * Packets sent by IPsec leave references in the kernel that are released only when the process ends. Until then its namespaces are not destroyed,
 * which blocks the creation of others. So these suites run last, in a separate process.
 */
const LAST = /^build\/test\/ipsec\//;

const OPTIONS = {
  bundle: true,
  platform: "node",
  format: "esm",
  target: "node26",
  outdir: JOINED,
  entryNames: "[name]",
  external: ["koffi", "ava"],
  logLevel: "warning",
  // Some packages are CommonJS modules, which call `require`.
  banner: {
    js: 'import { createRequire as requireOf } from "node:module"; const require = requireOf(import.meta.url);',
  },
} satisfies BuildOptions;

/**
 * @param suites the paths that `kernelSuites` returns
 * @param name the prefix of the names of the bundles
 * @returns their paths, relative to the project
 */
export async function joinKernelSuites(suites: readonly string[], name: string): Promise<readonly string[]> {
  const groups = [suites.filter((suite) => !LAST.test(suite)), suites.filter((suite) => LAST.test(suite))];
  const entryPoints = groups
    .filter((group) => group.length > 0)
    .map((group, index) => {
      const own = `${name}-${index + 1}`;
      const entry = join(JOINED, `${own}.test.ts`);
      writeFileSync(entry, entryText(group.map(nameOf), "../../../test"));
      return entry;
    });
  const { metafile } = await build({ ...OPTIONS, entryPoints, metafile: true });
  const directories = new Set(Object.keys(metafile.inputs).map(dirname));
  const children = [...directories]
    .filter((directory) => directory.startsWith("test/"))
    .flatMap((directory) => readdirSync(directory).map((file) => join(directory, file)))
    .filter((path) => path.endsWith("-child.ts"));
  await build({ ...OPTIONS, entryPoints: children });
  return entryPoints.map((entry) => `build/test/joined/${basename(entry, ".ts")}.js`);
}
