/** Checks that a path which a project has used in place on a node is still usable. The module is pure. */

import type { InPlace } from "../../api/generated/tswarm/v1/stack_records.js";
import { isSideFile } from "../../model/volumes/side-files.js";
import { directoryVolumeName } from "../../model/volumes/volume-directories.js";
import type { PathFacts, PathOrigin, PathState, PlaceProblem } from "./facts.js";

const MISSING: readonly (PathState | undefined)[] = ["missing", "missing-shared", "barred"];

export function nodeOfPlace({ nodeId, source }: InPlace, pins: PathFacts["pins"]): string {
  return pins.get(directoryVolumeName(source))?.nodeId || nodeId;
}

/** Returns the name that the pin of a place has, or would have. A side file has that of its database. */
export function pinOfPlace({ source }: InPlace, { recorded }: PathFacts): string {
  const database = recorded.paths.find(
    ({ isFile, inPlace }) => isFile && inPlace && isSideFile(source, inPlace.source),
  );
  return directoryVolumeName(database?.inPlace?.source ?? source);
}

/** @param origin where the checkout has that path, if it is on a node */
export function placeProblem(
  inPlace: InPlace,
  origin: PathOrigin | undefined,
  facts: PathFacts,
): PlaceProblem | undefined {
  const { source, isPinned } = inPlace;
  const volume = directoryVolumeName(source);
  const nodeId = facts.pins.get(pinOfPlace(inPlace, facts))?.nodeId || inPlace.nodeId;
  const own = origin?.nodeId === nodeId ? origin.source : undefined;
  const stateOf = (path: string): PathState | undefined => facts.onNodes.get(nodeId)?.get(path);
  const isKnown = facts.pins.has(volume) || facts.mounted.has(volume);
  // If the path is pinned, its tasks wait for the node, so a removed node is no problem here.
  const isAwaited = !inPlace.isGivenUp && (isPinned ? isKnown : facts.pins.has(pinOfPlace(inPlace, facts)));
  if (!facts.nodeNames.has(nodeId)) return isAwaited ? undefined : "node-removed";
  if (facts.live.size === 0 && !facts.mounted.has(volume)) {
    if (MISSING.includes(stateOf(source))) return "missing";
    if (own && own !== source && (stateOf(own) === "data" || stateOf(own) === "file")) return "duplicated";
  }
  return isPinned && !isKnown && own !== source ? "unpinned" : undefined;
}
