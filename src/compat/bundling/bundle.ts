/** The build no longer makes tsctl's bundle of parts. */
import { join } from "node:path";

export const PARTS = join(import.meta.dirname, "../../cli/tsctl.parts");
export const CODE = join(import.meta.dirname, "../../cli/tsctl.code");

/** Returns undefined, as it always has when there is no such bundle. Callers then import src/cli/run.js. */
export function loadBundle(): undefined {
  return undefined;
}
