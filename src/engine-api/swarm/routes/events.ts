import { compareTimes, timestampMs, timestampOf } from "../../../api/time.js";
import type { Connection } from "../../../operations/connection.js";
import type { ClusterEvent } from "../../../operations/events/describe.js";
import { type EventSpan, followEvents } from "../../../operations/events/follow.js";
import { ClientError } from "../../../operations/failure.js";
import { type ApiCall, ApiError } from "../../route.js";
import { eventsOf } from "../event-feed.js";
import { eventType, inType } from "../event-format.js";
import { EVENT_FILTERS, eventToLine, isWantedEvent } from "../events.js";
import { filtersOf } from "../filters.js";
import type { Handlers } from "../handlers.js";
import { timeOf } from "../query.js";

/** The longest time that a timer of Node can wait. */
const MAX_MS = 2 ** 31 - 1;

type IsWanted = (event: ClusterEvent) => boolean;

export const eventHandlers: Handlers = {
  "GET /events": async (cluster, call) => {
    const filters = filtersOf(call, EVENT_FILTERS);
    const lines = linesOf(cluster.manager(), spanOf(call), (event) => isWantedEvent(event, filters), call.signal);
    const contentType = eventType(call);
    return { status: 200, contentType, stream: inType(contentType, lines) };
  },
};

function spanOf(call: ApiCall): EventSpan {
  // `since=0` asks for all events.
  const since = call.query.get("since") ? (timeOf(call, "since") ?? timestampOf(0)) : undefined;
  const until = timeOf(call, "until");
  if (until && compareTimes(since, until) > 0) {
    const given = (name: string) => `\`${name}\` time (${call.query.get(name)})`;
    throw new ApiError(400, `${given("since")} cannot be after ${given("until")}`);
  }
  return { since, until };
}

/** Yields the events, a line each. A listener that asks for past events has a stream of its own, so that the new ones follow without a gap. */
async function* linesOf(
  manager: Connection,
  span: EventSpan,
  isWanted: IsWanted,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  if (span.since || span.until) {
    let hasBegun = false;
    try {
      for await (const event of followEvents(manager, { ...span, now: Date.now, signal })) {
        hasBegun = true;
        if (isWanted(event)) yield eventToLine(event);
      }
      return;
    } catch (error) {
      // On a worker, the engine's past events are all that there are. A stream that has begun is
      // broken off instead, so that its client can ask again from its last event.
      if (hasBegun || !(error instanceof ClientError)) throw error;
    }
  }
  yield* newLines(manager, span.until ? timestampMs(span.until) - Date.now() : MAX_MS, isWanted, signal);
}

async function* newLines(
  manager: Connection,
  endsInMs: number,
  isWanted: IsWanted,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  if (endsInMs <= 0) return;
  const controller = new AbortController();
  const end = () => controller.abort();
  const timer = setTimeout(end, Math.min(endsInMs, MAX_MS));
  signal.addEventListener("abort", end, { once: true });
  if (signal.aborted) end();
  try {
    yield* eventsOf(manager, isWanted, controller.signal);
  } finally {
    clearTimeout(timer);
    signal.removeEventListener("abort", end);
  }
}
