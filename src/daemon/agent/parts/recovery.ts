/** The part that answers a cluster which has been recovered. */
import { type Arrival, Survivor } from "../../../agent/recovery/survivor.js";
import type { VolumeList } from "../../../agent/volumes/node-volumes.js";
import { MOVED_IN_LABEL } from "../../../agent/volumes/transfer/move-marks.js";
import type { Part, PartContext } from "../part.js";

export function recovery({ options: { settings }, parts }: PartContext): Part {
  const survivor = new Survivor({
    stateDir: settings.stateDir,
    tasks: () => parts.worker.tasks(),
    serviceRows: () => parts.relay.snapshot().services,
    arrivals: async () => arrivalsOf(await parts.volumes.list(), parts.volumes.lastUses.read()),
    keepers: () => [parts.worker, parts.relay, parts.proxy],
  });
  return { handlers: survivor.handlers, start: () => survivor.start() };
}

/** A volume that is gone is left out, unless the list may be incomplete. */
export function arrivalsOf(
  { volumes, problem }: VolumeList,
  lastUses: ReadonlyMap<string, number>,
): readonly Arrival[] {
  const names = new Set(volumes.map(({ name }) => name));
  const times = new Map([...lastUses].filter(([name]) => problem !== undefined || names.has(name)));
  for (const { name, labels, createdMs } of volumes)
    if (labels[MOVED_IN_LABEL] !== undefined) times.set(name, Math.max(Math.floor(createdMs), times.get(name) ?? 0));
  return [...times].map(([volume, sinceMs]) => ({ volume, sinceMs }));
}
