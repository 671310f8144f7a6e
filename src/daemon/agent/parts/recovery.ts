/** The part that answers a cluster which has been recovered. */
import { arrivalsOf, Survivor } from "../../../agent/recovery/survivor.js";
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
