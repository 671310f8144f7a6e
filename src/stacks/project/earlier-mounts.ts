/** Finds the mounts that must stay a volume or a path of the node, because an earlier deployment made them so. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { StackRecord } from "../../api/generated/tswarm/v1/stack_records.js";
import { NO_PATHS } from "../../model/stacks/stack-record.js";
import { hostPathOf, isWithin } from "../../model/volumes/volume-directories.js";
import { mountsOf } from "../../model/workload.js";
import type { Connection } from "../../operations/connection.js";
import { listPins } from "../../operations/volumes/pins.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import type { FolderOnNode, PathFacts } from "./facts.js";
import type { MountPrecedent } from "./path-uses.js";

export type EarlierDeployment = Pick<PathFacts, "recorded" | "live" | "pins">;

/** @throws ClientError */
export async function readEarlier(connection: Connection, record: StackRecord, services: readonly Service[]) {
  const { pins, uses } = await listPins(connection);
  return {
    recorded: record.paths ?? NO_PATHS,
    live: new Map(services.map((one) => [nameOf(one), one.spec!])),
    pins: new Map(pins.map((pin) => [pin.name, pin])),
    mounted: new Set(uses.map(({ volume }) => volume)),
  };
}

/** @param inPlace where Compose runs the project */
export function precedentOf(
  { recorded, live, pins }: EarlierDeployment,
  inPlace: FolderOnNode | undefined,
): MountPrecedent {
  return ({ service, mount, bound, name }) => {
    if (inPlace) return mount.readonly && inPlace.sourceOf?.(service.name, mount.target) ? "stays-on-node" : undefined;
    if (mount.readonly && recorded.paths.some((one) => one.isOfNode && isWithin(name, one.name)))
      return "stays-on-node";
    if (!bound || recorded.paths.some((one) => one.name === name)) return undefined;
    // A service of 0.5.0 has the device as a path of the node, where the data still is. A relative one never worked.
    const before = [...live.values()].flatMap(mountsOf).find(({ source }) => source === bound.source);
    const hasData = before ? hostPathOf(before)?.startsWith("/") : pins.get(bound.source)?.hasData;
    return hasData ? "stays-volume" : undefined;
  };
}
