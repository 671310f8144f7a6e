/** Turns readings of what the allow lists have refused into events. The class is pure. */
import {
  type ConnectionEvent,
  ConnectionEvent_Outcome as Outcome,
} from "../../api/generated/tswarm/v1/task_traffic.js";
import { ALLOW_FROM_LABEL } from "../../model/network/allow-lists.js";
import type { RecentRefusal } from "../network/data-plane/data-plane-protocol.js";

export class RefusalEvents {
  /** The counts of the last reading; undefined before the first, whose refusals are older than the call. */
  #counts: ReadonlyMap<string, number> | undefined;

  /** Returns one event for each address and port that was refused since the last reading. */
  next(reading: readonly RecentRefusal[], atMs: number): readonly ConnectionEvent[] {
    const before = this.#counts;
    this.#counts = new Map(reading.map(({ id, count }) => [id, count]));
    return reading.flatMap(({ id, count, label, taskId, address: peer, protocol, port }) => {
      if (!before || before.get(id) === count) return [];
      const isIncoming = label === ALLOW_FROM_LABEL;
      return { taskId, atMs, outcome: Outcome.NOT_ALLOWED, isIncoming, protocol, peer, port, name: "" };
    });
  }
}
