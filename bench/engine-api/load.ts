/**
 * A load generator that creates services through the Docker Engine API: `load.js {"socketPath":…}` prints its results as a line of JSON. It pipelines
 * requests, and uses little of the cores that it shares with the managers.
 */
import { once } from "node:events";
import { connect, type Socket } from "node:net";

/** With a digest, as docker sends it. The leader would look up a bare tag for each service, which dockerd does not do. */
const IMAGE = `bench:1@sha256:${"0".repeat(64)}`;

export interface LoadOrder {
  readonly socketPath: string;
  readonly connections: number;
  /** The number of concurrent requests on each connection. */
  readonly inFlight: number;
  /** When to stop: after a number of services or of seconds. */
  readonly until: { readonly count: number } | { readonly seconds: number };
  /** Makes names of this run unique. */
  readonly run: string;
}

export interface LoadResult {
  readonly created: number;
  readonly failed: number;
  readonly seconds: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** CPU time of the generator, ms. */
  readonly cpuMs: number;
}

const HEAD_END = "\r\n\r\n";

const { socketPath, connections, inFlight, until, run } = JSON.parse(process.argv[2]!) as LoadOrder;
const mostCount = "count" in until ? until.count : Number.POSITIVE_INFINITY;
const timesMs: number[] = [];
let failed = 0;
let next = 0;
const startedMs = performance.now();
const endMs = "seconds" in until ? startedMs + until.seconds * 1000 : Number.POSITIVE_INFINITY;
await Promise.all(Array.from({ length: connections }, createOnOne));
const seconds = (performance.now() - startedMs) / 1000;
const { user, system } = process.cpuUsage();
timesMs.sort((a, b) => a - b);
const at = (share: number) => timesMs[Math.floor(timesMs.length * share)] ?? 0;
const result: LoadResult = {
  created: timesMs.length,
  failed,
  seconds,
  p50Ms: at(0.5),
  p99Ms: at(0.99),
  cpuMs: (user + system) / 1000,
};
console.log(JSON.stringify(result));

async function createOnOne(): Promise<void> {
  const socket = connect({ path: socketPath });
  await once(socket, "connect");
  /** The send times of the unanswered requests. */
  const sentMs: number[] = [];
  const goOn = () => {
    if (next < mostCount && performance.now() < endMs) {
      sentMs.push(performance.now());
      socket.write(requestOf(`${run}-${next++}`));
    } else if (sentMs.length === 0) socket.end();
  };
  readAnswers(socket, (status, body) => {
    const begunMs = sentMs.shift()!;
    if (status === 201) timesMs.push(performance.now() - begunMs);
    else if (failed++ === 0) console.error(`${status} ${body.trim()}`);
    goOn();
  });
  const over = once(socket, "close");
  for (let at = 0; at < inFlight; at++) goOn();
  await over;
  if (sentMs.length > 0) throw new Error(`the connection ended before ${sentMs.length} answers`);
}

function readAnswers(socket: Socket, answered: (status: number, body: string) => void): void {
  let text = "";
  socket.setEncoding("latin1");
  socket.on("data", (part: string) => {
    text += part;
    for (;;) {
      const headEnd = text.indexOf(HEAD_END);
      if (headEnd < 0) return;
      const head = text.slice(0, headEnd);
      const length = Number(/^content-length: *(\d+)/im.exec(head)?.[1]);
      if (Number.isNaN(length)) throw new Error(`an answer without a length: ${head}`);
      const end = headEnd + HEAD_END.length + length;
      if (text.length < end) return;
      const body = text.slice(end - length, end);
      text = text.slice(end);
      answered(Number(head.slice("HTTP/1.1 ".length, "HTTP/1.1 200".length)), body);
    }
  });
}

/** Builds the request that `docker service create` sends. The service has no replicas, so only the managers do any work. */
function requestOf(name: string): string {
  const body = JSON.stringify({
    Name: name,
    Labels: {},
    TaskTemplate: {
      ContainerSpec: { Image: IMAGE, Init: false, StopGracePeriod: 10e9, DNSConfig: {}, Isolation: "default" },
      Resources: { Limits: {}, Reservations: {} },
      RestartPolicy: { Condition: "any", Delay: 5e9, MaxAttempts: 0 },
      Placement: {},
      ForceUpdate: 0,
    },
    Mode: { Replicated: { Replicas: 0 } },
    EndpointSpec: { Mode: "vip" },
  });
  const head = ["POST /v1.41/services/create HTTP/1.1", "Host: docker", "Content-Type: application/json"];
  return `${[...head, `Content-Length: ${body.length}`].join("\r\n")}${HEAD_END}${body}`;
}
