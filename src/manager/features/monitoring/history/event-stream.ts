/**
 * One call of History.Events. New events are not queued for a client that reads slowly: the stream remembers its position, and continues from there
 * in the store when the client is ready.
 */
import type { HistoryEventsRequest, HistoryEventsResponse } from "../../../../api/generated/tswarm/v1/history.js";
import { timestampMs, timestampOf } from "../../../../api/time.js";
import { changeWithoutCommand } from "../../../../model/secrets/hidden-arguments.js";
import type { ResponseStream } from "../../../../rpc/server-call.js";
import type { Store } from "../../../../store/store.js";
import { keptEvents, keptSince } from "./kept-events.js";
import { lastSequenceAt, PAGE_SELECTORS } from "./lanes.js";

/** So many events are usually about 100 kB, and never more than the history, which is within gRPC's default limit for a message. */
const EVENTS_PER_MESSAGE = 400;
/** Timers cannot wait for longer than 24 days. */
const MAX_TIMER_MS = 86_400_000;

export function streamEvents(
  store: Store,
  request: HistoryEventsRequest,
  stream: ResponseStream<HistoryEventsResponse>,
): void {
  let { afterSequence } = request;
  let isFirst = true;
  let isScheduled = false;
  const send = () => {
    const { events, since } = store.view((read) => ({
      events: keptEvents(read, { ...request, afterSequence, last: isFirst ? request.last : 0 }),
      since: isFirst ? keptSince(read, timestampOf(store.clock.now())) : undefined,
    }));
    afterSequence = Math.max(afterSequence, lastSequenceAt(store.version));
    for (let at = 0; at < events.length || (at === 0 && isFirst); at += EVENTS_PER_MESSAGE) {
      const end = at + EVENTS_PER_MESSAGE;
      const caughtUp = !isFirst || end >= events.length;
      const shown = events.slice(at, end).map((one) => ({ ...one, changes: one.changes.map(changeWithoutCommand) }));
      stream.send({ events: shown, keptSince: at === 0 ? since : undefined, caughtUp });
    }
    isFirst = false;
  };
  const sendSoon = () => {
    if (isScheduled) return;
    isScheduled = true;
    setImmediate(() => {
      isScheduled = false;
      if (stream.open && !stream.blocked) send();
    });
  };
  let cancelTimer = () => {};
  const endInTime = () => {
    const leftMs = timestampMs(request.until) - store.clock.now();
    if (leftMs > 0) {
      cancelTimer = store.clock.after(Math.min(leftMs, MAX_TIMER_MS), endInTime);
      return;
    }
    send();
    stream.end();
  };
  send();
  if (!request.follow) {
    stream.end();
    return;
  }
  stream.onClose(store.watch(PAGE_SELECTORS, sendSoon));
  stream.onClose(() => cancelTimer());
  stream.onDrain(sendSoon);
  if (request.until) endInTime();
}
