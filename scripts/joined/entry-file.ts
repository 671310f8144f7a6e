/** Generates the files that import several test files into one process. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { BUILD } from "../../src/host/installation.js";

export const TESTS = join(BUILD, "test");
export const JOINED = join(TESTS, "joined");

/** Makes "ava" resolve to titled.ts for all modules below build/test. */
export function redirectAva(): void {
  const folder = join(TESTS, "node_modules/ava");
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "package.json"), JSON.stringify({ main: "../../../scripts/joined/titled.js" }));
}

/**
 * Returns the text of an entry file in {@link JOINED}.
 * @param names test files, as scripts/series/list.ts names them
 * @param tests the directory from which they are imported
 */
export function entryText(names: readonly string[], tests = ".."): string {
  const files = names.map((name) => {
    const url = pathToFileURL(join(TESTS, `${name}.test.js`));
    return `  ["${name}", "${url}", () => import("${tests}/${name}.test.js")],\n`;
  });
  return `import { joinFiles } from "ava";\nawait joinFiles([\n${files.join("")}]);\n`;
}
