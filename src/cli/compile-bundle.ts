/**
 * Creates V8's code cache for the bundled tsctl, which {@link loadBundle} uses. The build and each installation run this program, because a cache
 * fits only the version of Node.js that made it. It contains the functions that run when a command finds no manager; of the other parts, only the
 * top-level code.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { replaceFileSync } from "../security/at-rest/replace-file.js";
import { CODE, loadBundle, PARTS } from "./bundle.js";
import { pack, partNames } from "./packed-parts.js";

const bundle = loadBundle();
if (!bundle) throw new Error("there is no bundle of tsctl, or it is older than its modules: run npm run build");
process.argv.splice(2, process.argv.length, "node", "ls");
process.env.TSWARM_HOST = join(import.meta.dirname, "none.sock");
process.stderr.write = (_text: unknown, ...rest: unknown[]) => {
  const written = rest.at(-1);
  if (typeof written === "function") written();
  return true;
};
process.on("exit", () => {
  const codeOf = (name: string) => (bundle.scripts.get(name) ?? bundle.compile(name)).createCachedData();
  const codes = new Map(partNames(readFileSync(PARTS)).map((name) => [name, codeOf(name)]));
  replaceFileSync(CODE, pack(codes), { mode: 0o644 });
  process.exitCode = 0;
});
await bundle.program.run();
