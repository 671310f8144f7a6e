/** Keeps a fresh clone from removing the files that git does not track, such as keys, from a folder that is sent. */
import { posix } from "node:path";
import type { PathsRecord } from "../../api/generated/tswarm/v1/stack_records.js";
import type { PathContent } from "./contents.js";
import { pathOfName } from "./names.js";
import { decisionFor, type FolderInput, trackedIn } from "./path-stores.js";

/** Records one untracked file of each folder. Any other one will do later, since built files change their names. */
export function planUntracked(
  contents: ReadonlyMap<string, PathContent>,
  project: FolderInput,
  obstacles: string[],
): Pick<PathsRecord, "untracked"> {
  const { checkout, facts } = project;
  const examples = [...contents].flatMap(([name, { archives }]): [string, string][] => {
    const before = facts.recorded.untracked[name];
    const folder = pathOfName(name, checkout);
    const files = (archives.readOnly ?? archives.follow)?.files?.filter(({ kind, path }) => kind !== "folder" && path);
    if (before && (!files || files.some(({ path }) => path === before))) return [[name, before]];
    const example = files?.find(({ path }) => trackedIn(folder, checkout)?.(posix.join(folder, path)) === false);
    if (example) return [[name, example.path]];
    if (before && !decisionFor(folder, project)) {
      obstacles.push(
        `${name} was deployed with files that git does not track, such as ${before}, but this folder has no such files; copy the files here, or add --follow ${name} to remove them from the deployment`,
      );
    }
    return [];
  });
  return { untracked: Object.fromEntries(examples) };
}
