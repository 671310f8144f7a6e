/** Measures how long a cluster event takes to reach all listeners of `/events`. */
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { EngineClient } from "../../src/agent/engine/engine-client.js";

export interface EventTimes {
  /** The times from the write request to its response. */
  readonly answeredMs: readonly number[];
  /** The times from the write request until the last listener has the event. */
  readonly heardMs: readonly number[];
}

const FILTERS = encodeURIComponent(JSON.stringify({ type: ["config"] }));

/** @param runs the number of measured runs, after one warm-up run */
export async function eventTimes(socketPath: string, listeners: number, runs: number): Promise<EventTimes> {
  const streams = await Promise.all(Array.from({ length: listeners }, () => listen(socketPath)));
  const client = new EngineClient(socketPath);
  // A listener receives the response headers shortly before its subscription is active.
  await new Promise((wake) => setTimeout(wake, 1000));
  const times = { answeredMs: [] as number[], heardMs: [] as number[] };
  for (let run = 0; run <= runs; run++) {
    const name = `event-${run}-made`;
    const heard = Promise.all(streams.map((stream) => hears(stream, name)));
    const begunMs = performance.now();
    const body = { Name: name, Data: Buffer.from(name).toString("base64") };
    await client.json({ method: "POST", path: "/configs/create", body });
    const answeredMs = performance.now() - begunMs;
    const heardMs = Math.max(...(await heard)) - begunMs;
    if (run === 0) continue;
    times.answeredMs.push(answeredMs);
    times.heardMs.push(heardMs);
  }
  for (const stream of streams) stream.destroy();
  client.close();
  return times;
}

async function listen(socketPath: string): Promise<IncomingMessage> {
  const call = request({ socketPath, path: `/v1.41/events?filters=${FILTERS}`, agent: false }).end();
  const [answer] = (await once(call, "response")) as [IncomingMessage];
  return answer.setEncoding("utf8").on("error", () => undefined);
}

/** @returns when the stream delivered an event containing the text */
function hears(stream: IncomingMessage, text: string): Promise<number> {
  return new Promise((resolve) => {
    const look = (part: string) => {
      if (!part.includes(text)) return;
      stream.off("data", look);
      resolve(performance.now());
    };
    stream.on("data", look);
  });
}
