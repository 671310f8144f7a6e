/** The part that answers a cluster which has been recovered. */
import { Survivor } from "../../../agent/recovery/survivor.js";
import { MOVED_IN_LABEL } from "../../../agent/volumes/transfer/move-marks.js";
import type { Part, PartContext } from "../part.js";

export function recovery({ options: { settings }, parts }: PartContext): Part {
  const survivor = new Survivor({
    stateDir: settings.stateDir,
    tasks: () => parts.worker.tasks(),
    serviceRows: () => parts.relay.snapshot().services,
    arrivals: async () => {
      const { volumes } = await parts.volumes.list();
      return volumes.flatMap(({ name, labels, createdMs }) =>
        labels[MOVED_IN_LABEL] === undefined ? [] : { volume: name, sinceMs: Math.floor(createdMs) },
      );
    },
    keepers: () => [parts.worker, parts.relay, parts.proxy],
  });
  return { handlers: survivor.handlers, start: () => survivor.start() };
}
