/** Reads what the leader has to know of a project's record, whose labels only clients write. The module is pure. */
import { PATHS_LABEL } from "../../../../model/stacks/project-volumes.js";
import { jsonOf } from "../../../../model/text/decode.js";
import type { Labels } from "../../../control/hooks.js";

/** A part of `PathsRecord`. Only the list of paths has been checked. */
export interface StoredPaths {
  readonly paths: readonly { readonly name?: unknown; readonly inPlace?: unknown; readonly isOfNode?: unknown }[];
  readonly untracked?: unknown;
  readonly owners?: unknown;
  readonly kept?: unknown;
}

/** @returns undefined if the label is missing or damaged */
export function storedPaths(labels: Labels): StoredPaths | undefined {
  const found = jsonOf(labels[PATHS_LABEL] ?? "") as StoredPaths | null | undefined;
  return Array.isArray(found?.paths) && found.paths.every((path) => path instanceof Object) ? found : undefined;
}
