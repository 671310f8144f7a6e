/** Reads the events that the cluster keeps. */
import {
  type HistoryEvent,
  HistoryEventsRequest,
  type HistoryEventsResponse,
  HistoryService,
} from "../../api/generated/tswarm/v1/history.js";
import type { Connection } from "../connection.js";
import { resuming } from "../resuming-stream.js";

/**
 * Yields the events that match, oldest first. A stream that breaks is resumed after its last event, on any manager.
 * @param signal ends the stream
 * @throws ClientError when no manager answers in time
 */
export async function* readEvents(
  connection: Connection,
  request: Partial<HistoryEventsRequest>,
  signal?: AbortSignal,
): AsyncGenerator<HistoryEvent> {
  for await (const { events } of readEventBatches(connection, request, signal)) yield* events;
}

/** As {@link readEvents}, in the manager's messages. */
export async function* readEventBatches(
  connection: Connection,
  request: Partial<HistoryEventsRequest>,
  signal?: AbortSignal,
): AsyncGenerator<HistoryEventsResponse> {
  let next: HistoryEventsRequest = { ...HistoryEventsRequest.fromPartial({}), ...request };
  const open = () => connection.stream(HistoryService.events, next, signal);
  for await (const message of resuming(open, { isEndless: next.follow && !next.until, signal })) {
    const last = message.events.at(-1);
    if (last) next = { ...next, last: 0, afterSequence: last.sequence };
    yield message;
  }
}
