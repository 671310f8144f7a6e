/**
 * Simulates TCP connections between processes: data arrives in order and once, or the connection breaks. Lost packets are retransmitted. Each side detects a
 * partition independently, after a delay.
 */
import type { Network } from "../simulation/network.js";
import type { SimulatedProcess } from "../simulation/process-host.js";
import type { SeededRandom } from "../simulation/random.js";
import type { VirtualTime } from "../simulation/virtual-time.js";

const RETRANSMIT_MS = 200;
/** The keepalive interval plus its timeout, as set in src/rpc/transport-options.ts. */
const SILENCE_MS = 20_000;
const POLL_INTERVAL_MS = 5000;
/** How many unread bytes may accumulate before the writer gets backpressure. */
const WINDOW_BYTES = 16 << 10;

/** One side of a connection. */
export interface ConnectionEnd {
  readonly process: SimulatedProcess;
  /** The host's address in the simulated network. */
  readonly place: string;
  received(frame: unknown): void;
  /** Called when backpressure ends. */
  drained(): void;
  /** Called once when the connection breaks. Nothing is received afterwards. */
  broken(): void;
}

interface Frame {
  readonly content: unknown;
  readonly bytes: number;
  hasCome: boolean;
}

/** One direction of a connection. */
class Pipe {
  readonly frames: Frame[] = [];
  bytes = 0;
  isFull = false;

  constructor(
    readonly from: ConnectionEnd,
    readonly to: ConnectionEnd,
  ) {}
}

export class SimulatedConnections {
  readonly #open = new Set<SimulatedConnection>();

  constructor(
    readonly time: VirtualTime,
    readonly network: Network,
    readonly random: SeededRandom,
  ) {}

  connect(one: ConnectionEnd, other: ConnectionEnd): SimulatedConnection {
    const line = new SimulatedConnection(this, one, other, () => this.#open.delete(line));
    this.#open.add(line);
    return line;
  }

  /** Breaks all connections of a process. */
  sever(process: SimulatedProcess): void {
    for (const line of [...this.#open]) if (line.belongsTo(process)) line.sever();
  }

  /** Ends the connections of a dead process. Each peer has an even chance of noticing at once, as when the host outlives the process. */
  died(process: SimulatedProcess): void {
    for (const line of [...this.#open]) if (line.belongsTo(process)) line.endDied(process, this.random.chance(0.5));
  }
}

export class SimulatedConnection {
  readonly #lines: SimulatedConnections;
  readonly #pipes: readonly [Pipe, Pipe];
  readonly #closed: () => void;
  /** The sides that already know that the connection has ended. */
  readonly #over = new Set<ConnectionEnd>();
  #passedAt: number;

  constructor(lines: SimulatedConnections, one: ConnectionEnd, other: ConnectionEnd, closed: () => void) {
    this.#lines = lines;
    this.#closed = closed;
    this.#pipes = [new Pipe(one, other), new Pipe(other, one)];
    this.#passedAt = lines.time.now;
    this.#watch();
  }

  belongsTo(process: SimulatedProcess): boolean {
    return this.#pipes.some(({ from }) => from.process === process);
  }

  /** @returns false while the other side does not read fast enough */
  send(from: ConnectionEnd, content: unknown, bytes: number): boolean {
    const pipe = this.#pipeFrom(from);
    if (this.#over.has(from)) return true;
    const frame = { content, bytes, hasCome: false };
    pipe.frames.push(frame);
    pipe.bytes += bytes;
    this.#transmit(pipe, frame, this.#lines.time.now);
    if (pipe.bytes > WINDOW_BYTES) pipe.isFull = true;
    return !pipe.isFull;
  }

  /** Closes one side at once. The other side is notified if the network allows it. */
  close(from: ConnectionEnd): void {
    if (this.#over.has(from)) return;
    const pipe = this.#pipeFrom(from);
    this.#end(from);
    this.#tell(pipe.to);
  }

  endDied(process: SimulatedProcess, isHeard: boolean): void {
    for (const { from, to } of this.#pipes) {
      if (from.process !== process) continue;
      this.#end(from);
      if (isHeard) this.#tell(to);
    }
  }

  /** Breaks the connection and notifies both sides. */
  sever(): void {
    for (const { from } of this.#pipes) this.#break(from);
  }

  #tell(end: ConnectionEnd): void {
    const { from } = this.#pipes.find(({ to }) => to === end)!;
    const { network } = this.#lines;
    network.sendReliably(
      from.place,
      end.place,
      () => this.#break(end),
      () => undefined,
    );
  }

  #transmit(pipe: Pipe, frame: Frame, sinceMs: number): void {
    const { network, time } = this.#lines;
    const { from, to } = pipe;
    const again = () => {
      if (this.#over.has(from) || this.#over.has(to)) return;
      if (time.now - sinceMs > SILENCE_MS) this.#break(from);
      else time.after(RETRANSMIT_MS, () => this.#transmit(pipe, frame, sinceMs));
    };
    const come = () => {
      // A closed side responds with a reset.
      if (this.#over.has(to)) return this.#tell(from);
      frame.hasCome = true;
      this.#deliver(pipe);
    };
    if (network.isCut(from.place, to.place)) time.after(RETRANSMIT_MS, again);
    else network.sendReliably(from.place, to.place, come, again);
  }

  #deliver(pipe: Pipe): void {
    while (pipe.frames[0]?.hasCome) {
      const frame = pipe.frames.shift()!;
      pipe.to.process.host.perform(() => {
        if (this.#over.has(pipe.to) || !pipe.to.process.isAlive) return;
        this.#read(pipe, frame);
        pipe.to.received(frame.content);
      });
    }
  }

  #read(pipe: Pipe, { bytes }: Frame): void {
    pipe.bytes -= bytes;
    if (!pipe.isFull || pipe.bytes > WINDOW_BYTES / 2) return;
    pipe.isFull = false;
    pipe.from.process.afterReal(0, () => {
      if (!this.#over.has(pipe.from)) pipe.from.drained();
    });
  }

  /** Simulates keepalive: the connection breaks after {@link SILENCE_MS} without contact. */
  #watch(): void {
    const { time, network } = this.#lines;
    time.after(POLL_INTERVAL_MS * this.#lines.random.between(0.8, 1.2), () => {
      const [{ from: one, to: other }] = this.#pipes;
      if (this.#over.has(one) && this.#over.has(other)) return;
      const passes = network.passes(one.place, other.place) && !this.#over.has(one) && !this.#over.has(other);
      if (passes) this.#passedAt = time.now;
      else if (time.now - this.#passedAt > SILENCE_MS) {
        this.#break(one);
        this.#break(other);
        return;
      }
      this.#watch();
    });
  }

  #break(end: ConnectionEnd): void {
    if (this.#over.has(end)) return;
    this.#end(end);
    end.process.afterReal(0, () => end.broken());
  }

  #end(end: ConnectionEnd): void {
    this.#over.add(end);
    if (this.#pipes.every(({ from }) => this.#over.has(from))) this.#closed();
  }

  #pipeFrom(end: ConnectionEnd): Pipe {
    return this.#pipes[0].from === end ? this.#pipes[0] : this.#pipes[1];
  }
}
