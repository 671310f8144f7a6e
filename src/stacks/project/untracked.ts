/** Keeps a fresh clone from removing the files that git does not track, such as keys, from a folder that is sent. */
import { posix } from "node:path";
import type { Content } from "./contents.js";
import type { Memory } from "./memory.js";
import { pathOfName } from "./names.js";
import { decisionFor, type Project, trackedIn } from "./stores.js";

/** A folder that has other untracked files now is no fresh clone: built files often change their names. */
export function planUntracked(
  contents: ReadonlyMap<string, Content>,
  project: Project,
  obstacles: string[],
): Pick<Memory, "untracked"> {
  const { checkout, facts } = project;
  const examples = [...contents].flatMap(([name, { archives }]): [string, string][] => {
    const before = facts.memory.untracked?.[name];
    const folder = pathOfName(name, checkout);
    const files = (archives.readOnly ?? archives.follow)?.files?.filter(({ kind, path }) => kind !== "folder" && path);
    if (before && (!files || files.some(({ path }) => path === before))) return [[name, before]];
    const example = files?.find(({ path }) => trackedIn(folder, checkout)?.(posix.join(folder, path)) === false);
    if (example) return [[name, example.path]];
    if (before && !decisionFor(folder, project)) {
      obstacles.push(
        `${name} was deployed with files that git does not track, such as ${before}, and has none here: copy them here, or add --follow ${name} to remove them`,
      );
    }
    return [];
  });
  return examples.length > 0 ? { untracked: Object.fromEntries(examples) } : {};
}
