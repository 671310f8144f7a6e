/** Reads the access logs of all proxy nodes: what they have kept in the order of time, and then what they write. */
import { setMaxListeners } from "node:events";
import {
  type AccessLogLines,
  AccessLogService,
  type ReadAccessLogRequest,
} from "../../api/generated/tswarm/v1/access_log.js";
import type { ProxyStatus } from "../../api/generated/tswarm/v1/ingress.js";
import { pause, within } from "../../async/timeout.js";
import { timeOfLine } from "../../model/ingress/access-log.js";
import { OrderedMerge } from "../../model/logs/ordered-merge.js";
import { compareBytes } from "../../model/text/format.js";
import type { Connection } from "../connection.js";
import { ClientError } from "../failure.js";

export type LogNode = Pick<ProxyStatus, "nodeId" | "hostname">;

export interface AccessLogReading {
  readonly request: Omit<ReadAccessLogRequest, "nodeId" | "position">;
  readonly nodes: readonly LogNode[];
  /** Returns the nodes that are to be followed now. @throws ClientError */
  readonly nodesNow: () => Promise<readonly LogNode[]>;
  /** Resolves when more can be shown. */
  readonly show: (lines: readonly string[]) => Promise<void>;
  readonly warn: (text: string) => void;
  /** Ends the following. */
  readonly signal?: AbortSignal | undefined;
}

const RETRY_MS = 1000;
const NEW_NODES_MS = 5000;
/** How long a node may take for its next lines. A filter may make it search both of its files. */
const SILENCE_MS = 30_000;

/** Does not end while it follows. @returns whether all nodes have answered */
export async function readAccessLogs(connection: Connection, reading: AccessLogReading): Promise<boolean> {
  const { request, nodes, nodesNow, signal } = reading;
  const sources = new Map(nodes.map((node) => [node.nodeId, new NodeSource(connection, node, reading)]));
  await showKept([...sources.values()], reading.show);
  if (!request.follows) return [...sources.values()].every(({ failure }) => failure === "");
  const failure = new AbortController();
  const ended = AbortSignal.any([failure.signal, ...(signal ? [signal] : [])]);
  setMaxListeners(0, ended);
  const follow = (source: NodeSource) => void source.follow(ended).catch((error) => failure.abort(error));
  for (const source of sources.values()) follow(source);
  for (await pause(NEW_NODES_MS, ended); !ended.aborted; await pause(NEW_NODES_MS, ended)) {
    // The sources say so when the managers are away.
    for (const node of await nodesNow().catch(() => [])) {
      if (sources.has(node.nodeId)) continue;
      sources.set(node.nodeId, new NodeSource(connection, node, reading));
      follow(sources.get(node.nodeId)!);
    }
  }
  failure.signal.throwIfAborted();
  return true;
}

async function showKept(sources: readonly NodeSource[], show: AccessLogReading["show"]): Promise<void> {
  const merge = new OrderedMerge<string>((a, b) => compareBytes(timeOfLine(a), timeOfLine(b)));
  const refills: (() => Promise<void>)[] = [];
  for (const source of sources) {
    const kept = source.kept();
    const refill = async () => {
      const { done, value } = await kept.next();
      if (done) lane.close();
      else lane.offer(value);
    };
    const lane = merge.open(() => refills.push(refill));
    refills.push(refill);
  }
  while (refills.length > 0) {
    await Promise.all(refills.splice(0).map((refill) => refill()));
    await show(merge.take(Number.POSITIVE_INFINITY));
  }
}

class NodeSource {
  /** Why the node's last stream has ended; empty while it answers. */
  failure = "";
  #position = "";
  #warning = "";

  constructor(
    private readonly connection: Connection,
    private readonly node: LogNode,
    private readonly reading: AccessLogReading,
  ) {}

  /** Yields what the node has now. */
  async *kept(): AsyncGenerator<string[], void> {
    const ended = new AbortController();
    const responses = this.#open(false, ended.signal);
    try {
      for (;;) {
        const next = await within(SILENCE_MS, responses.next());
        if (!next) throw new ClientError(`no answer within ${SILENCE_MS / 1000} s`);
        if (next.done) return;
        const lines = this.#take(next.value);
        if (lines.length > 0) yield lines;
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      ended.abort();
    }
  }

  /** Continues after the last line through every interruption. */
  async follow(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        for await (const response of this.#open(true, signal)) await this.reading.show(this.#take(response));
      } catch (error) {
        if (!signal.aborted) this.#fail(error);
      }
      await pause(RETRY_MS, signal);
    }
  }

  /** Unlike a stream, an exchange that fails leaves the connection to the other nodes' calls. */
  async *#open(follows: boolean, signal: AbortSignal): AsyncGenerator<AccessLogLines, void> {
    const exchange = await this.connection.exchange(AccessLogService.readLines);
    signal.addEventListener("abort", exchange.close);
    try {
      if (signal.aborted) return;
      await exchange.send({ ...this.reading.request, follows, nodeId: this.node.nodeId, position: this.#position });
      yield* exchange.responses;
    } finally {
      signal.removeEventListener("abort", exchange.close);
      exchange.close();
    }
  }

  #take({ text, position, warning }: AccessLogLines): string[] {
    const { hostname } = this.node;
    if (this.failure !== "") this.reading.warn(`node ${hostname} answers again`);
    this.failure = "";
    this.#position = position;
    if (warning !== "" && warning !== this.#warning) this.reading.warn(`node ${hostname}: ${warning}`);
    if (text === "") this.#warning = warning;
    return text.split("\n").slice(0, -1);
  }

  #fail(error: unknown): void {
    if (!(error instanceof ClientError)) throw error;
    if (this.failure === "")
      this.reading.warn(`cannot read the access log of node ${this.node.hostname}: ${error.message}`);
    this.failure = error.message;
  }
}
