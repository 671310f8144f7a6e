/** The paths of the compiled programs that hosts of a fabric run. */
import { resolve } from "node:path";

/** The build folder of this version. */
export const BUILD = resolve(import.meta.dirname, "../..");

/** Returns the programs of tswarmd and of the manager in a build folder. */
export function programsOf(build: string): { readonly daemon: string; readonly manager: string } {
  return { daemon: resolve(build, "src/daemon/main.js"), manager: resolve(build, "src/manager/main.js") };
}

/** The program of tswarmd. */
export const DAEMON = programsOf(BUILD).daemon;
export const MANAGER = programsOf(BUILD).manager;
