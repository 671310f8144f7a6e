/**
 * Listens to the connections of a sandbox. Its links carry the addresses of backends and the published ports, so
 * conntrack is asked for what the task's program sees. See docs/design/packet-path.md.
 */
import { IPPROTO_TCP, IPPROTO_UDP } from "../../../native-bindings/conntrack/constants.js";
import { ConntrackMonitor } from "../../../native-bindings/conntrack/monitor.js";
import { ConntrackSocket } from "../../../native-bindings/conntrack/socket.js";
import type { ConntrackSummary } from "../../../native-bindings/conntrack/summary.js";
import { PacketSocket } from "../../../native-bindings/packet-socket.js";
import type { ConnectionEvent_Outcome as Outcome } from "../../api/generated/tswarm/v1/task_traffic.js";
import { RESOLVER_ADDRESS } from "../dns/constants.js";
import { CONTROL_FILTER, type Ends, HEADER_BYTES, idOfEnds, readControlPacket, reversed } from "./control-packets.js";
import { type FlowKey, isProbe } from "./flow-table.js";
import { Outcomes } from "./outcomes.js";
import { RecentMap } from "./recent-map.js";
import { flowOf, type Sandbox } from "./sandbox.js";

export interface WatchListener {
  outcome(outcome: Outcome, flow: FlowKey, atMs: number): void;
  /** Told the number of packets that the kernel has dropped, because they came faster than they were read. */
  lost?(count: number): void;
}

/** Holds about 10,000 packets while the thread reads sockets. */
const BUFFER_BYTES = 4 << 20;
const TICK_MS = 250;

/**
 * Listens from before it returns until `over` is aborted, and then reads what is queued.
 * @param sandbox must stay open until then
 */
export async function watchConnections(sandbox: Sandbox, listener: WatchListener, over: AbortSignal): Promise<void> {
  using translator = new Translator(sandbox);
  const options = { filter: CONTROL_FILTER, snapshotBytes: HEADER_BYTES, bufferBytes: BUFFER_BYTES };
  const socket = sandbox.enter(() => PacketSocket.open(options));
  const outcomes = new Outcomes(
    (ends) => translator.isCall(ends),
    (outcome, call, atMs) => {
      if (call.source === RESOLVER_ADDRESS || call.destination === RESOLVER_ADDRESS) return;
      const flow = translator.flowOf(call);
      if (flow && !isProbe(flow)) listener.outcome(outcome, flow, atMs);
    },
  );
  let tick = new AbortController();
  const timer = setInterval(() => tick.abort(), TICK_MS);
  const stop = (): void => {
    socket.stop();
    tick.abort();
  };
  over.addEventListener("abort", stop);
  try {
    for (let dropped = 0; ;) {
      const packets = await socket.read(tick.signal);
      const readUpToMs = packets.length > 0 ? packets.at(-1)!.timeUs / 1000 : Date.now();
      translator.catchUp();
      for (const { bytes, timeUs } of packets) {
        const packet = readControlPacket(bytes);
        if (packet) outcomes.observe(packet, Math.floor(timeUs / 1000));
      }
      const lost = socket.dropped() - dropped;
      if (lost > 0) {
        dropped += lost;
        outcomes.forgetWaiting();
        listener.lost?.(lost);
      }
      outcomes.expire(readUpToMs);
      if (over.aborted && packets.length === 0) return;
      if (tick.signal.aborted && !over.aborted) tick = new AbortController();
    }
  } finally {
    clearInterval(timer);
    over.removeEventListener("abort", stop);
    // That takes tens of milliseconds, for which no answer needs to wait.
    void socket.close();
  }
}

/** Turns calls as the links carry them into flows as the program sees them. */
class Translator implements Disposable {
  readonly #sandbox: Sandbox;
  readonly #own: ReadonlySet<string>;
  readonly #isCalled: ReturnType<Sandbox["calledPorts"]>;
  /** A refusal deletes the entry of its connection at once, so entries are noted when they are made. */
  readonly #monitor: ConntrackMonitor;
  readonly #flows = new RecentMap<FlowKey>();
  #conntrack: ConntrackSocket | undefined;

  constructor(sandbox: Sandbox) {
    this.#sandbox = sandbox;
    this.#own = new Set(sandbox.links().addresses);
    this.#isCalled = sandbox.calledPorts(sandbox.listeners());
    this.#monitor = sandbox.enter(() => new ConntrackMonitor());
  }

  [Symbol.dispose](): void {
    this.#monitor[Symbol.dispose]();
    this.#conntrack?.close();
  }

  catchUp(): void {
    this.#monitor.read((entry) => this.#note(entry));
  }

  isCall({ protocol, source, sourcePort, destination, destinationPort }: Ends): boolean {
    const isCalled = (port: number, peerPort: number) =>
      this.#isCalled(protocol, port, peerPort) || this.#targetPort(protocol, port) !== undefined;
    return this.#isOwn(source) || !this.#isOwn(destination)
      ? !isCalled(sourcePort, destinationPort)
      : isCalled(destinationPort, sourcePort);
  }

  /** A call within the sandbox counts as outgoing. @returns undefined for one that the task only forwards */
  flowOf(call: Ends): FlowKey | undefined {
    const { protocol, source, destination, destinationPort: port } = call;
    const isIncoming = !this.#isOwn(source);
    if (isIncoming && !this.#isOwn(destination)) return undefined;
    const id = idOfEnds(call);
    if (!this.#flows.get(id)) this.#lookUp(isIncoming ? call : reversed(call));
    // The routing mesh has conntrack zones, in which an older connection is not found.
    const untranslated = isIncoming
      ? { isIncoming, protocol, peer: source, port: this.#targetPort(protocol, port) ?? port }
      : { isIncoming, protocol, peer: destination, port };
    return this.#flows.get(id) ?? untranslated;
  }

  #lookUp(ends: Ends): void {
    if (!this.#sandbox.tracksConnections()) return;
    this.#conntrack ??= this.#sandbox.enter(() => ConntrackSocket.open());
    const entry = this.#conntrack.find({ ...ends, protocol: ends.protocol === "tcp" ? IPPROTO_TCP : IPPROTO_UDP });
    if (entry) this.#note(entry);
  }

  #note(entry: ConntrackSummary): void {
    const flow = flowOf(entry, !this.#isOwn(entry.original.source));
    if (!flow) return;
    const ends = { ...(flow.isIncoming ? entry.original : entry.reply), protocol: flow.protocol } as Ends;
    this.#flows.set(idOfEnds(flow.isIncoming ? ends : reversed(ends)), flow);
  }

  #isOwn(address: string): boolean {
    return this.#own.has(address) || address.startsWith("127.");
  }

  #targetPort(protocol: string, port: number): number | undefined {
    return this.#sandbox.address.ports.find((one) => one.protocol === protocol && one.publishedPort === port)
      ?.targetPort;
  }
}
