import { timestampMs } from "../../../api/time.js";
import type { ApiCall } from "../../route.js";
import { eventsOf } from "../event-feed.js";
import { eventType, inType } from "../event-format.js";
import { EVENT_FILTERS, isWantedEvent } from "../events.js";
import { type Filters, filtersOf } from "../filters.js";
import type { Cluster, Handlers } from "../handlers.js";
import { timeOf } from "../query.js";

/** The longest time that a timer of Node can wait. */
const MAX_MS = 2 ** 31 - 1;

export const eventHandlers: Handlers = {
  "GET /events": async (cluster, call) => {
    const filters = filtersOf(call, EVENT_FILTERS);
    const until = timeOf(call, "until");
    const endsInMs = until === undefined ? MAX_MS : timestampMs(until) - Date.now();
    const contentType = eventType(call);
    return { status: 200, contentType, stream: inType(contentType, linesOf(cluster, call, filters, endsInMs)) };
  },
};

/** Yields the events from now on, a line each. Those of the past are not kept. */
async function* linesOf(
  cluster: Cluster,
  call: ApiCall,
  filters: Filters,
  endsInMs: number,
): AsyncGenerator<Uint8Array> {
  if (endsInMs <= 0) return;
  const controller = new AbortController();
  const end = () => controller.abort();
  const timer = setTimeout(end, Math.min(endsInMs, MAX_MS));
  call.signal.addEventListener("abort", end, { once: true });
  if (call.signal.aborted) end();
  try {
    yield* eventsOf(cluster.manager(), (event) => isWantedEvent(event, filters), controller.signal);
  } finally {
    clearTimeout(timer);
    call.signal.removeEventListener("abort", end);
  }
}
