/** The Node.js that the packages bring. The daemons of `npm run test:promises` run on it, as they do on users' hosts. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { BUILD } from "./programs.js";

export const PACKAGED_NODE_VERSION: string = JSON.parse(
  readFileSync(join(BUILD, "../packaging/node-runtime.json"), "utf8"),
).version;

/** Returns the PATH in which it comes first. tswarmd finds its Node there, and starts its other programs with the same. @throws Error when it is missing */
export function packagedNodePath(): string {
  const folder = join(BUILD, "nodes", PACKAGED_NODE_VERSION, "bin");
  if (!existsSync(folder))
    throw new Error(`${folder} is missing; to download it, run "npm run setup promises" as root`);
  return `${folder}:${process.env.PATH}`;
}
