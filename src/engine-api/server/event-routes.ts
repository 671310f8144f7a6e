/** `/events`: merges the events of the cluster and of the node's engine into one stream, line by line. */
import type { ApiReply } from "../route.js";
import { inType } from "../swarm/event-format.js";
import { parseFilters } from "../swarm/filters.js";
import { type Backends, fallsBackToEngine, routeOf } from "./backends.js";
import { type ServerCall, type ServerRoute, TO_ENGINE } from "./server-call.js";

/** The limit on one event line: far above a normal event, it only bounds the buffer when no newline arrives. */
const MAX_EVENT_BYTES = 1024 * 1024;
const NEWLINE = 10;

type Parts = AsyncIterable<Uint8Array>;

export function eventRoutes(backends: Backends): readonly ServerRoute[] {
  const events = routeOf(backends, "GET", "/events");
  if (!events) return [];
  const { engine } = backends;
  return [
    {
      method: "GET",
      path: "/events",
      async handle(call) {
        let own: ApiReply;
        try {
          own = await events.handle(call);
        } catch (error) {
          if (engine.isAbsent || !(await fallsBackToEngine(backends, error))) throw error;
          return TO_ENGINE;
        }
        // The engine's events have no authors, and it would ignore that filter.
        if (engine.isAbsent || !("stream" in own) || parseFilters(call).get("author")?.length) return own;
        const local = await engine.stream({ method: "GET", url: call.url, signal: call.signal });
        // The engine is not told what the client accepts, so it writes plain lines in every version.
        const ofEngine = inType(own.contentType, wholeLines(local));
        return { ...own, stream: merged([own.stream, ofEngine], isEndless(call)) };
      },
    },
  ];
}

/**
 * Returns whether the stream has no `until`. Such a stream ends only when one of its sources fails, and then it is closed so that the client
 * reconnects.
 */
function isEndless({ query }: ServerCall): boolean {
  return (query.get("until") ?? "") === "";
}

/** Merges streams in the order of arrival, and reads from each only as fast as the result is consumed. */
export async function* merged(streams: readonly Parts[], endsWithFirst: boolean): AsyncGenerator<Uint8Array> {
  const arrived: { readonly part: Uint8Array; readonly taken: () => void }[] = [];
  let open = streams.length;
  let isOver = false;
  let failure: Error | undefined;
  let wake = () => {};
  const pump = async (stream: Parts) => {
    try {
      for await (const part of stream) {
        if (isOver) return;
        await new Promise<void>((taken) => {
          arrived.push({ part, taken });
          wake();
        });
        if (isOver) return;
      }
    } catch (error) {
      failure ??= error as Error;
    }
    open--;
    wake();
  };
  for (const stream of streams) void pump(stream);
  try {
    for (;;) {
      const next = arrived.shift();
      if (next) {
        yield next.part;
        next.taken();
      } else if (failure) throw failure;
      else if (open === 0 || (endsWithFirst && open < streams.length)) return;
      else {
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
      }
    }
  } finally {
    isOver = true;
    for (const { taken } of arrived) taken();
  }
}

/** Splits a stream at line ends, so that the lines of another stream can be inserted. */
export async function* wholeLines(stream: Parts): AsyncGenerator<Uint8Array> {
  let rest = Buffer.alloc(0);
  for await (const part of stream) {
    const all = rest.length > 0 ? Buffer.concat([rest, part]) : Buffer.from(part);
    const end = all.lastIndexOf(NEWLINE) + 1;
    if (end > 0) yield all.subarray(0, end);
    rest = all.subarray(end);
    if (rest.length > MAX_EVENT_BYTES)
      throw new Error(
        `cannot pass on the Docker Engine's events, because one event is longer than ${MAX_EVENT_BYTES} bytes`,
      );
  }
  if (rest.length > 0) yield rest;
}
