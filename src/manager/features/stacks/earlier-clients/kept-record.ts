/** Keeps the parts of a project's record that tsctl 0.5.0 leaves out when it writes the paths. The module is pure. */
import { isDeepStrictEqual } from "node:util";
import { PATHS_LABEL } from "../../../../model/stacks/project-volumes.js";
import type { Labels } from "../../../control/hooks.js";
import { storedPaths } from "./record.js";

/**
 * COMPAT(0.5.0): its tsctl writes new paths as the only label, with no other keys than `paths` and `untracked`. Later
 * clients change one label at a time, and remove none of the keys that are kept here.
 */
export function withKeptRecord(asked: Labels, before: Labels): Labels {
  const [wanted, present] = [storedPaths(asked), storedPaths(before)];
  if (!wanted || !present || Object.keys(asked).length > 1 || asked[PATHS_LABEL] === before[PATHS_LABEL]) return asked;
  if (Object.keys(wanted).some((key) => key !== "paths" && key !== "untracked")) return asked;
  const { paths: _paths, untracked: _untracked, kept, ...unknown } = present;
  const paths = wanted.paths.map((path) => {
    const isOfNode = path.inPlace && present.paths.find(({ name }) => name === path.name)?.isOfNode;
    return isOfNode ? { ...path, isOfNode } : path;
  });
  // Only a project with a path in place has the list of --keep.
  const hasKept = kept !== undefined && paths.some(({ inPlace }) => inPlace);
  const merged = { ...wanted, ...unknown, ...(hasKept && { kept }), paths };
  return {
    ...before,
    [PATHS_LABEL]: isDeepStrictEqual(merged, present) ? before[PATHS_LABEL]! : JSON.stringify(merged),
  };
}
