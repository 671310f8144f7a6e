/**
 * Bundles the suites that run in another kernel into one file. In a virtual machine, starting a process and loading hundreds of modules takes longer
 * than most tests.
 */
import { readFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { build } from "esbuild";
import { withoutAliases } from "../compat/moved-exports.js";
import { JOINED, writeJoinedCopy } from "./joined-copy.js";
import { NODE_PROGRAM } from "./node-program.js";

/** Matches the path of a program that a test starts, which is in the same folder. */
const CHILD = /join\(import\.meta\.dirname, "([^"]+-child\.js)"\)/g;

/**
 * Packets sent by IPsec leave references in the kernel that are released only when the process ends. Until then its namespaces are not destroyed,
 * which blocks the creation of others. So these suites run last, in a separate process.
 */
const LAST = /^build\/test\/ipsec\//;

/**
 * @param suites the paths that `kernelSuites` returns
 * @param name the prefix of the names of the bundles
 * @returns their paths, relative to the project
 */
export async function joinKernelSuites(suites: readonly string[], name: string): Promise<readonly string[]> {
  const groups = [suites.filter((suite) => !LAST.test(suite)), suites.filter((suite) => LAST.test(suite))];
  const files: string[] = [];
  for (const [index, group] of groups.entries()) {
    if (group.length > 0) files.push(await joinGroup(group, `${name}-${index + 1}.test.js`));
  }
  return files;
}

async function joinGroup(suites: readonly string[], file: string): Promise<string> {
  const copies = suites.map((suite) => {
    const path = suite.replace("build/test/", "");
    const place = path.replace(/\.test\.js$/, "").replaceAll("/", " › ");
    return writeJoinedCopy({ path, place, takesTurns: true, testsKernel: true });
  });
  const children = await joinModules(copies.map((copy) => `import "../${copy}";\n`).join(""), JOINED, file);
  for (const child of children) await joinModules(readFileSync(child, "utf8"), dirname(child), basename(child));
  return `build/test/joined/${file}`;
}

/** @returns the programs that the modules start, which have to be beside the bundle */
async function joinModules(contents: string, resolveDir: string, file: string): Promise<ReadonlySet<string>> {
  const children = new Set<string>();
  await build({
    ...NODE_PROGRAM,
    stdin: { contents, resolveDir },
    outfile: join(JOINED, file),
    // The bundle must import the instance of AVA that runs it.
    external: [...NODE_PROGRAM.external, "ava"],
    plugins: [
      {
        name: "own-addresses",
        setup({ onLoad }) {
          onLoad({ filter: /[\\/]build[\\/].*\.js$/ }, ({ path }) => ({
            contents: withoutAliases(readFileSync(path, "utf8"))
              .replaceAll(CHILD, (_, child: string) => {
                children.add(join(dirname(path), child));
                return JSON.stringify(join(JOINED, child));
              })
              .replaceAll("import.meta.url", JSON.stringify(pathToFileURL(path).href))
              .replaceAll("import.meta.dirname", JSON.stringify(dirname(path))),
            loader: "js",
          }));
        },
      },
    ],
  });
  return children;
}
