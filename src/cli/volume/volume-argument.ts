import { volumeNameProblem } from "../../model/volumes/volume-name.js";
import { UsageError } from "../failure.js";
import type { Invocation } from "../invocation.js";

/** Returns the name of the one volume that a command is given. @throws UsageError */
export function volumeArgument({ args: [name = ""] }: Invocation): string {
  const why = volumeNameProblem(name);
  if (why !== undefined) throw new UsageError(`VOLUME: ${why}`);
  return name;
}
