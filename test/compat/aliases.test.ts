/** Writes the aliases of a small project. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import test from "ava";
import { type MovedExports, withoutAliases, writeAliases } from "../../scripts/compat/moved-exports.js";
import { temporaryDirectory } from "../temporary-directory.js";

const COMPILED = "export const now = 1;\n//# sourceMappingURL=kept.js.map";

test("aliases replace stale output, are written once, and go with their entries", async (t) => {
  const project = temporaryDirectory(t);
  const write = (path: string, text: string) => {
    mkdirSync(dirname(join(project, path)), { recursive: true });
    writeFileSync(join(project, path), text);
  };
  const built = (name: string) => join(project, "build/src", name);
  const build = (table: MovedExports) => {
    write("src/compat/moved-exports.json", JSON.stringify(table));
    writeAliases(project);
    return readFileSync(built("kept.js"), "utf8");
  };
  write("package.json", '{ "type": "module" }');
  write("tsconfig.json", '{ "include": ["src"] }');
  for (const path of ["src/kept.ts", "build/src/kept.js", "build/src/kept.d.ts", "build/src/old/gone.js"])
    write(path, COMPILED);

  const moves = { before: "src/kept#now", "type Before": "src/kept#Now" };
  const table = { "src/kept": moves, "src/old/gone": moves };
  const first = build(table);
  t.is(build(table), first);
  t.is(withoutAliases(first), COMPILED);
  t.deepEqual({ ...(await import(built("kept.js"))) }, { before: 1, now: 1 });
  t.deepEqual({ ...(await import(built("old/gone.js"))) }, { before: 1 });
  t.regex(readFileSync(built("old/gone.d.ts"), "utf8"), /export type \{\n.*@deprecated.*\n {2}Now as Before/);

  t.is(build({}), COMPILED);
  t.false(existsSync(built("old/gone.js")));
  t.throws(() => build({ "src/kept": { before: "src/lost#now" } }), { message: /there is no src\/lost#now/ });
});
