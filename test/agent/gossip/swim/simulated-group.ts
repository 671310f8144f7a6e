/** Runs SWIM machines on a simulated network, with every message encoded as it is on the wire. A seed fixes the whole run. */
import type { Member } from "../../../../src/agent/gossip/swim/member-table.js";
import { type Exchange, SwimMachine } from "../../../../src/agent/gossip/swim/swim-machine.js";
import { ENCRYPTION_OVERHEAD_BYTES, STREAM_HEADER_BYTES } from "../../../../src/agent/gossip/wire/encryption.js";
import type { Message, Peer } from "../../../../src/agent/gossip/wire/messages.js";
import { decodeDatagram, decodeStream, encodeStream } from "../../../../src/agent/gossip/wire/packets.js";
import { PriorityQueue } from "../../../../src/async/priority-queue.js";
import { randomNumbers } from "../../../random-numbers.js";

export const EPOCH_MS: number = Date.UTC(2026, 0);
/** With those of Ethernet and IPv4; TCP has timestamps. */
const UDP_HEADER_BYTES = 42;
const TCP_HEADER_BYTES = 66;
const SEGMENT_BYTES = 1448;
/** Linux repeats a SYN after a second, and data after 200 ms; both times double. */
const SYN_TIMEOUT_MS = 1000;
const DATA_TIMEOUT_MS = 200;

export interface SimulatedHost {
  readonly self: Peer;
  /** Undefined while the host is off. */
  machine: SwimMachine | undefined;
  wakeMs: number;
  stalledUntilMs: number;
  sentBytes: number;
  receivedBytes: number;
  connections: number;
  ticks: number;
  readonly payloads: Uint8Array[];
}

type Protocol = "udp" | "tcp";
type Event = { readonly atMs: number; readonly order: number; readonly action: () => void };

export class SimulatedGroup {
  nowMs = 0;
  /** The share of packets that is lost. */
  loss = 0;
  isOpen: (from: SimulatedHost, to: SimulatedHost, protocol: Protocol) => boolean = () => true;
  onMember: (observer: SimulatedHost, member: Member) => void = () => {};
  readonly hosts: SimulatedHost[] = [];
  /** The addresses that the managers know. */
  readonly seeds: string[] = [];
  readonly #byAddress = new Map<string, SimulatedHost>();
  readonly #random: () => number;
  readonly #events = new PriorityQueue<Event>((a, b) => (a.atMs === b.atMs ? a.order < b.order : a.atMs < b.atMs));
  #order = 0;

  /** Starts `size` members within the first second. @param isFormed whether they know each other from the start */
  constructor(size: number, seed: number, isFormed = false) {
    this.#random = randomNumbers(seed);
    for (let count = 0; count < size; count++) this.add();
    const members = this.hosts.map(({ self }) => ({ ...self, incarnation: 1, state: "alive" as const }));
    const state = { kind: "pushPull", isJoin: true, members, userState: new Uint8Array() } as const;
    for (const host of this.hosts) {
      this.start(host, this.#random() * 1000);
      if (isFormed) this.#step(host, (machine) => machine.receiveAnswer(state, this.nowMs));
    }
  }

  /** Adds a host that is off. @param name by default a new one, as long as a node's id */
  add(name = `n${this.hosts.length}`.padEnd(25, "x")): SimulatedHost {
    const address = `10.0.${this.hosts.length >> 8}.${this.hosts.length & 255}`;
    const counts = { wakeMs: NaN, stalledUntilMs: 0, sentBytes: 0, receivedBytes: 0, connections: 0, ticks: 0 };
    const host = { self: { name, address, port: 7946 }, machine: undefined, payloads: [], ...counts };
    this.hosts.push(host);
    this.seeds.push(address);
    this.#byAddress.set(address, host);
    return host;
  }

  /** Starts or restarts the agent of a host. */
  start(host: SimulatedHost, delayMs = 0): void {
    const options = { self: host.self, seeds: () => this.seeds, random: this.#random, epochMs: EPOCH_MS };
    host.machine = new SwimMachine(options, this.nowMs + delayMs);
    this.#step(host, () => {});
  }

  /** Calls a host's machine, and carries out what follows. */
  act(host: SimulatedHost, input: (machine: SwimMachine) => void): void {
    this.#step(host, input);
  }

  /** Gives a host a datagram of a compromised member. */
  forge(host: SimulatedHost, message: Message): void {
    this.#step(host, (machine) => machine.receiveDatagram([message], host.self, this.nowMs));
  }

  run(durationMs: number): void {
    const endMs = this.nowMs + durationMs;
    while ((this.#events.top?.atMs ?? Infinity) <= endMs) {
      const { atMs, action } = this.#events.pop()!;
      this.nowMs = atMs;
      action();
    }
    this.nowMs = endMs;
  }

  /** Whether each of these hosts sees each other one alive at its address. */
  isWhole(hosts = this.hosts.filter(({ machine }) => machine)): boolean {
    return hosts.every(({ machine }) => {
      const alive = machine!.members().filter(({ state }) => state === "alive");
      const places = new Set(alive.map(({ name, address }) => name + address));
      return hosts.every((other) => other.machine === machine || places.has(other.self.name + other.self.address));
    });
  }

  #after(delayMs: number, action: () => void): void {
    this.#events.push({ atMs: this.nowMs + delayMs, order: this.#order++, action });
  }

  #step(host: SimulatedHost, input: (machine: SwimMachine) => void): void {
    const { machine } = host;
    if (!machine) return;
    if (host.stalledUntilMs > this.nowMs) {
      this.#after(host.stalledUntilMs - this.nowMs, () => this.#step(host, input));
      return;
    }
    input(machine);
    for (const output of machine.drain()) {
      if (output.kind === "member") this.onMember(host, output.member);
      else if (output.kind === "user") host.payloads.push(output.payload);
      else if (output.kind === "exchange") this.#exchange(host, output);
      else this.#datagram(host, output.to.address, output.content);
    }
    const wakeMs = machine.deadlineMs;
    if (wakeMs === host.wakeMs) return;
    host.wakeMs = wakeMs;
    const tick = (current: SwimMachine) => {
      host.wakeMs = NaN;
      host.ticks++;
      current.tick(this.nowMs);
    };
    this.#after(Math.max(0, wakeMs - this.nowMs) + 1, () => host.wakeMs === wakeMs && this.#step(host, tick));
  }

  #latencyMs(): number {
    return 0.5 + 2 * this.#random();
  }

  /** Counts a packet. @returns whether it arrives */
  #packet(from: SimulatedHost, to: SimulatedHost | undefined, protocol: Protocol, bytes: number): boolean {
    from.sentBytes += bytes;
    if (!to?.machine || !this.isOpen(from, to, protocol) || this.#random() < this.loss) return false;
    to.receivedBytes += bytes;
    return true;
  }

  #datagram(from: SimulatedHost, address: string, content: Uint8Array): void {
    const to = this.#byAddress.get(address);
    if (!this.#packet(from, to, "udp", UDP_HEADER_BYTES + ENCRYPTION_OVERHEAD_BYTES + content.length)) return;
    const receive = (machine: SwimMachine) => machine.receiveDatagram(decodeDatagram(content), from.self, this.nowMs);
    this.#after(this.#latencyMs(), () => this.#step(to!, receive));
  }

  #exchange(from: SimulatedHost, { to: { address }, request, timeoutMs }: Exchange): void {
    const to = this.#byAddress.get(address);
    const endMs = this.nowMs + timeoutMs;
    const shake = () =>
      this.#packet(from, to, "tcp", TCP_HEADER_BYTES) && this.#packet(to!, from, "tcp", TCP_HEADER_BYTES);
    from.connections++;
    const connectMs = shake() ? 0 : timeoutMs > SYN_TIMEOUT_MS && shake() ? SYN_TIMEOUT_MS : undefined;
    if (!to || connectMs === undefined) return;
    const serve = (content: Uint8Array) => (server: SwimMachine) => {
      const answer = server.receiveStream(decodeStream(content), from.self.address, this.nowMs);
      if (!answer) return;
      const bytes = encodeStream(answer);
      this.#transfer(to, from, bytes, endMs, (client) => client.receiveAnswer(decodeStream(bytes), this.nowMs));
    };
    this.#after(connectMs + 2 * this.#latencyMs(), () =>
      this.#step(from, () => {
        const content = encodeStream(request());
        this.#transfer(from, to, content, endMs, serve(content));
      }),
    );
  }

  /** Sends one direction of a stream. Each segment is acknowledged; the one that is lost most often decides the delay. */
  #transfer(
    from: SimulatedHost,
    to: SimulatedHost,
    content: Uint8Array,
    endMs: number,
    input: (machine: SwimMachine) => void,
  ): void {
    let delayMs = 0;
    for (let left = STREAM_HEADER_BYTES + ENCRYPTION_OVERHEAD_BYTES + content.length; left > 0; left -= SEGMENT_BYTES) {
      let waitedMs = 0;
      while (!this.#packet(from, to, "tcp", TCP_HEADER_BYTES + Math.min(left, SEGMENT_BYTES))) {
        waitedMs = 2 * waitedMs + DATA_TIMEOUT_MS;
        if (this.nowMs + waitedMs > endMs) return;
      }
      this.#packet(to, from, "tcp", TCP_HEADER_BYTES);
      delayMs = Math.max(delayMs, waitedMs);
    }
    // The FIN and its acknowledgement.
    this.#packet(from, to, "tcp", TCP_HEADER_BYTES);
    this.#packet(to, from, "tcp", TCP_HEADER_BYTES);
    this.#after(delayMs + this.#latencyMs(), () => this.#step(to, input));
  }
}
