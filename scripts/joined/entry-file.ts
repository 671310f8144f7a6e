/** Generates the files that import several test files into one process. */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { BUILD } from "../../src/host/installation.js";
import type { JoinedFile } from "./titled.js";

export const TESTS = join(BUILD, "test");
export const JOINED = join(TESTS, "joined");

export interface JoinedTests extends Omit<JoinedFile, "url"> {
  /** The path of the compiled test file below build/test. */
  readonly path: string;
}

function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
}

/** Makes "ava" resolve to titled.ts for all modules below build/test. */
export function redirectAva(): void {
  write(join(TESTS, "node_modules/ava/package.json"), JSON.stringify({ main: "../../../scripts/joined/titled.js" }));
}

/**
 * Returns the text of an entry file in {@link JOINED}. Imports are evaluated in order, so before each test file comes a generated module that names it.
 * @param tests the directory from which the test files are imported
 */
export function entryText(name: string, files: readonly JoinedTests[], tests = ".."): string {
  return files
    .map(({ path, ...file }, index) => {
      const begin = `${name}/${index}.js`;
      const argument = JSON.stringify({ ...file, url: pathToFileURL(join(TESTS, path)).href } satisfies JoinedFile);
      write(join(JOINED, begin), `import { beginFile } from "ava";\nbeginFile(${argument});\n`);
      return `import "./${begin}";\nimport "${tests}/${path}";\n`;
    })
    .join("");
}
