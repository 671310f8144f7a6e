/** The types for what `tsctl up` has observed of a project's paths in the cluster and on its nodes. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { MountedFiles } from "../../api/generated/tswarm/v1/compose_projects.js";
import type { PathsRecord } from "../../api/generated/tswarm/v1/stack_records.js";
import type { VolumePin } from "../../api/generated/tswarm/v1/volume_pins.js";
import { directoryVolumeName } from "../../model/volumes/volume-directories.js";

/** Where Compose runs a project. */
export interface FolderOnNode {
  readonly nodeId: string;
  readonly directory: string;
  /** Returns the path that a container binds, which for `~` does not follow from the directory. */
  readonly sourceOf?: (service: string, target: string) => string | undefined;
  /** What containers mount read-only, by its path on the node. */
  readonly mounted?: ReadonlyMap<string, MountedFiles>;
}

/** Where a path of the project may be on a node already. */
export interface PathOrigin {
  readonly nodeId: string;
  readonly source: string;
  /** Whether containers are known to mount it. */
  readonly isUsed: boolean;
}

/**
 * What a node has at a path. "data" and "empty" are directories that can be pinned. A "barred" path is missing, and
 * could not be pinned. A "shared" one is not on the node's own disks, and a "missing-shared" one would not be.
 */
export type PathState = "data" | "empty" | "unpinnable" | "file" | "shared" | "missing" | "missing-shared" | "barred";

/** "duplicated" means that the checkout is on the same node, and has data of its own at that path. */
export type PlaceProblem = "node-removed" | "unpinned" | "missing" | "duplicated";

export interface PathFacts {
  readonly recorded: PathsRecord;
  /** The stack's services, by their full names. */
  readonly live: ReadonlyMap<string, ServiceSpec>;
  /** By the paths in the checkout. */
  readonly origins: ReadonlyMap<string, PathOrigin>;
  readonly pins: ReadonlyMap<string, Pick<VolumePin, "nodeId" | "hasData">>;
  /** The volumes that services name. */
  readonly mounted: ReadonlySet<string>;
  /** The volumes of recorded paths that no service mounts. Any but a "present" one has lost its data, or its node. */
  readonly unused?: ReadonlyMap<string, "present" | "gone" | PlaceProblem>;
  readonly nodeNames: ReadonlyMap<string, string>;
  /** The single files that can be pinned, by the ids of their nodes. There are none while a manager runs Docker. */
  readonly pinnableFiles?: ReadonlyMap<string, ReadonlySet<string>>;
  /** The answers of the nodes that were asked, by their ids; undefined for a node that gave none. */
  readonly onNodes: ReadonlyMap<string, ReadonlyMap<string, PathState> | undefined>;
}

export function nodesWith({ onNodes }: PathFacts, path: string, ...states: readonly PathState[]): string[] {
  return [...onNodes].flatMap(([id, paths]) => (states.some((state) => paths?.get(path) === state) ? id : []));
}

export function canPinFile({ pinnableFiles }: PathFacts, nodeId: string, path: string): boolean {
  return pinnableFiles?.get(nodeId)?.has(path) ?? false;
}

export function silentNodes({ onNodes }: PathFacts): string[] {
  return [...onNodes].flatMap(([id, paths]) => (paths ? [] : id));
}

export function hasVolume({ pins, mounted, unused }: PathFacts, name: string): boolean {
  return pins.has(name) || mounted.has(name) || Boolean(unused?.has(name));
}

export function goneVolumes({ unused }: PathFacts): string[] {
  return [...(unused ?? [])].flatMap(([name, state]) => (state === "present" ? [] : name));
}

/** Returns the facts for a user who has given up the volumes that are gone: their paths are new again. */
export function withoutGone(facts: PathFacts): PathFacts {
  const gone = goneVolumes(facts);
  const without = <T>(map: ReadonlyMap<string, T> = new Map()) =>
    new Map([...map].filter(([name]) => !gone.includes(name)));
  const paths = facts.recorded.paths.filter(
    ({ inPlace }) => !inPlace || !gone.includes(directoryVolumeName(inPlace.source)),
  );
  return {
    ...facts,
    recorded: { ...facts.recorded, paths },
    pins: without(facts.pins),
    unused: without(facts.unused),
  };
}

/** Returns " on node host1", or nothing while there is no node. */
export function onNodeText({ nodeNames }: PathFacts, nodeId: string | undefined): string {
  return nodeId ? ` on node ${nodeNames.get(nodeId) ?? nodeId}` : "";
}
