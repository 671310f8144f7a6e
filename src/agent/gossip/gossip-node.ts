/** The shell around the SWIM machine: it gives the machine sockets, keys, a clock and a timer, and offers the group to the rest of the agent. */
import { isIPv4, isIPv6 } from "node:net";
import { exponentialBackoffMs } from "../../async/exponential-backoff.js";
import type { Log } from "../../log/log.js";
import { canonicalIp } from "../../model/network/address.js";
import { type GossipKey, GossipKeys } from "./gossip-keys.js";
import { GossipSockets } from "./gossip-sockets.js";
import { GOSSIP_PORT, type GroupMember, type TableGroup } from "./group.js";
import type { Member } from "./swim/member-table.js";
import { type Output, SwimMachine } from "./swim/swim-machine.js";
import { MAX_STREAM_BYTES, openDatagram, openStream, sealDatagram, sealStream } from "./wire/encryption.js";
import { type Endpoint, encodeMessage, type Peer } from "./wire/messages.js";
import { decodeDatagram, decodeStream, encodeStream, MAX_DATAGRAM_PAYLOAD_BYTES } from "./wire/packets.js";

export interface GossipNodeOptions {
  /** The node's id. */
  readonly name: string;
  /** The address at which the other members reach this one. */
  readonly address: string;
  /** The port of all members. */
  readonly port?: number;
  /** The address to bind; by default the wildcard of the family of `address`. */
  readonly listenAddress?: string;
  readonly stateDir: string;
  /** Returns the addresses of the nodes that the managers vouch for. It is called about once a second. */
  readonly seeds: () => Iterable<string>;
  readonly log: Log;
}

const BIND_RETRY = { firstMs: 1000, maxMs: 60_000 };

export class GossipNode implements TableGroup {
  readonly #options: GossipNodeOptions;
  readonly #self: Peer;
  readonly #keys: GossipKeys;
  readonly #memberListeners: ((member: GroupMember) => void)[] = [];
  readonly #messageListeners: ((payload: Uint8Array, from: string) => void)[] = [];
  /** Exists while the port is bound. */
  #sockets: GossipSockets | undefined;
  /** Exists while the port is bound and there are keys. */
  #machine: SwimMachine | undefined;
  #binding: Promise<void> | undefined;
  #bindProblem: string | undefined;
  /** Wakes the machine, or tries the port again. */
  #timer: NodeJS.Timeout | undefined;
  #wakeMs: number | undefined;
  #isStopped = false;
  #userState: () => Uint8Array | undefined = () => undefined;

  constructor(options: GossipNodeOptions) {
    this.#options = options;
    this.#self = { name: options.name, address: canonical(options.address), port: options.port ?? GOSSIP_PORT };
    this.#keys = new GossipKeys(options.stateDir, options.log);
  }

  /** Why this node does not gossip, in one line. */
  get problem(): string | undefined {
    if (this.#machine) return undefined;
    if (this.#sockets) return "waiting for a manager to send the keys that encrypt gossip between nodes";
    return this.#bindProblem ?? "gossip is not running";
  }

  get incarnation(): number {
    return this.#machine?.incarnation ?? 0;
  }

  /** Binds the port. It never fails: a port that cannot be bound is one warning, and is tried again. */
  start(): Promise<void> {
    this.#binding ??= this.#bind(0);
    return this.#binding;
  }

  /** Takes the keys of the subsystem "networking:gossip". */
  setKeys(keys: readonly GossipKey[]): void {
    if (this.#isStopped) return;
    this.#keys.set(keys);
    this.#join();
  }

  /** @param options `leave` tells the group that the node has left the cluster, which a restart must not */
  async stop(options: { readonly leave?: boolean } = {}): Promise<void> {
    if (options.leave) this.#step((machine) => machine.leave());
    const sockets = this.#sockets;
    this.#isStopped = true;
    this.#machine = undefined;
    this.#sockets = undefined;
    clearTimeout(this.#timer);
    await Promise.all([this.#binding, sockets?.close()]);
  }

  members(): readonly GroupMember[] {
    return this.#machine?.members().map(groupMember) ?? [];
  }

  onMember(listener: (member: GroupMember) => void): void {
    this.#memberListeners.push(listener);
  }

  onMessage(listener: (payload: Uint8Array, from: string) => void): void {
    this.#messageListeners.push(listener);
  }

  send(address: string, payload: Uint8Array): void {
    const keys = this.#keys.ring;
    const to = this.#endpointAt(address);
    if (payload.length > MAX_DATAGRAM_PAYLOAD_BYTES) this.deliver(address, payload, () => {});
    else if (keys && to) this.#sockets?.sendDatagram(to, sealDatagram(keys, encodeMessage({ kind: "user", payload })));
  }

  deliver(address: string, payload: Uint8Array, failed: () => void): void {
    const keys = this.#keys.ring;
    const to = this.#endpointAt(address);
    if (!keys || !to) return;
    const content = encodeStream({ kind: "user", payload });
    if (this.#fits(content, MAX_STREAM_BYTES)) this.#sockets?.deliver(to, sealStream(keys, content), failed);
  }

  pushPull(address: string): void {
    const to = this.#endpointAt(address);
    if (to) this.#step((machine) => machine.pushPull(to));
  }

  shareState(state: () => Uint8Array | undefined): void {
    this.#userState = state;
  }

  broadcast(key: string, payload: Uint8Array): void {
    if (this.#fits(payload, MAX_DATAGRAM_PAYLOAD_BYTES))
      this.#step((machine, nowMs) => machine.broadcast(key, payload, nowMs));
  }

  /** Returns an encrypted ping for a member, which answers it to whichever socket sends it; undefined without keys. */
  sealedPing(name: string): Uint8Array | undefined {
    const keys = this.#keys.ring;
    return keys && sealDatagram(keys, encodeMessage({ kind: "ping", sequence: 0, name, source: undefined }));
  }

  #endpointAt(host: string): Endpoint | undefined {
    const address = canonical(host);
    return address === "" ? undefined : { address, port: this.#self.port };
  }

  #fits({ length }: Uint8Array, maxBytes: number): boolean {
    if (length > maxBytes)
      this.#options.log(
        `a gossip message of ${length} bytes was not sent, because the limit is ${maxBytes} bytes; other nodes still get task states from the managers`,
        "warning",
      );
    return length <= maxBytes;
  }

  async #bind(attempt: number): Promise<void> {
    const { log, listenAddress } = this.#options;
    const { address, port } = this.#self;
    if (address === "") {
      this.#bindProblem = `this node's address "${this.#options.address}" is not an IP address`;
      log(`cannot gossip: ${this.#bindProblem}`, "warning");
      return;
    }
    const sockets = this.#newSockets(listenAddress ?? (isIPv6(address) ? "::" : "0.0.0.0"));
    const failure = await sockets.listen().catch((error: NodeJS.ErrnoException) => error);
    if (failure || this.#isStopped) await sockets.close();
    if (this.#isStopped) return;
    if (!failure) {
      if (attempt > 0)
        log(
          `port ${port} is free now, so this node has started to exchange task states directly with other nodes (gossip)`,
        );
      this.#sockets = sockets;
      this.#join();
      return;
    }
    const isTaken = failure.code === "EADDRINUSE";
    const where = `${failure.syscall === "listen" ? "TCP" : "UDP"} port ${port}`;
    this.#bindProblem = isTaken ? `${where} is in use` : `${where} cannot be bound (${failure.code})`;
    if (attempt === 0) {
      const loss =
        "while no manager is reachable, this node and the other nodes do not learn of each other's failed tasks";
      const remedy = isTaken
        ? `stop the program that "ss -tulpn sport = :${port}" shows, such as Docker in Swarm mode`
        : "allow tswarmd to bind the port";
      log(`${this.#bindProblem}, so this node does not gossip; ${loss}; ${remedy}`, "warning");
    }
    const retry = () => {
      this.#binding = this.#bind(attempt + 1);
    };
    this.#timer = setTimeout(retry, exponentialBackoffMs(BIND_RETRY, attempt));
  }

  #newSockets(address: string): GossipSockets {
    return new GossipSockets(
      { address, port: this.#self.port },
      {
        datagram: (bytes, from) =>
          this.#step((machine, nowMs) =>
            machine.receiveDatagram(decodeDatagram(openDatagram(this.#keys.ring!, bytes)), from, nowMs),
          ),
        stream: (bytes, from) =>
          this.#step((machine, nowMs) => {
            const keys = this.#keys.ring!;
            const answer = machine.receiveStream(decodeStream(openStream(keys, bytes)), from, nowMs);
            return answer && sealStream(keys, encodeStream(answer));
          }),
        // Closed ports, firewalls and scanners are ordinary.
        failed: (error, peer) => this.#options.log.debug?.(`gossip with ${peer}: ${error.message}`),
      },
    );
  }

  #join(): void {
    if (this.#machine || !this.#sockets || !this.#keys.ring) return;
    const seeds = () => Array.from(this.#options.seeds(), canonical).filter((address) => address !== "");
    const options = { self: this.#self, seeds, random: Math.random, epochMs: performance.timeOrigin };
    this.#machine = new SwimMachine({ ...options, userState: () => this.#userState() }, performance.now());
    this.#setTimer();
  }

  /** Gives the machine an input, if it runs, and carries out what follows. */
  #step<Result>(input: (machine: SwimMachine, nowMs: number) => Result): Result | undefined {
    const machine = this.#machine;
    if (!machine) return undefined;
    try {
      return input(machine, performance.now());
    } finally {
      for (const output of machine.drain()) this.#guard(() => this.#carryOut(output));
      this.#setTimer();
    }
  }

  #setTimer(): void {
    const wakeMs = this.#machine?.deadlineMs;
    if (wakeMs === undefined || wakeMs === this.#wakeMs) return;
    this.#wakeMs = wakeMs;
    clearTimeout(this.#timer);
    const tick = () => {
      this.#wakeMs = undefined;
      this.#guard(() => this.#step((machine, nowMs) => machine.tick(nowMs)));
    };
    // Node.js runs timers before it reads sockets, where an answer may be waiting. It also cuts off fractions of milliseconds.
    this.#timer = setTimeout(() => setImmediate(tick), Math.max(0, wakeMs - performance.now()) + 1);
  }

  #carryOut(output: Output): void {
    switch (output.kind) {
      case "datagram":
        this.#sockets?.sendDatagram(output.to, sealDatagram(this.#keys.ring!, output.content));
        return;
      case "exchange":
        this.#sockets?.exchange(
          output.to,
          () => sealStream(this.#keys.ring!, encodeStream(output.request())),
          output.timeoutMs,
          (bytes) =>
            this.#step((machine, nowMs) =>
              machine.receiveAnswer(decodeStream(openStream(this.#keys.ring!, bytes)), nowMs, output.to.address),
            ),
        );
        return;
      case "member": {
        const member = groupMember(output.member);
        this.#options.log.debug?.(`gossip: ${member.name} at ${member.address} is ${member.state}`);
        for (const listener of this.#memberListeners) this.#guard(() => listener(member));
        return;
      }
      case "user":
        for (const listener of this.#messageListeners) this.#guard(() => listener(output.payload, output.from));
    }
  }

  /** What other members send must not end the agent, not even through a fault of a listener. */
  #guard(action: () => void): void {
    try {
      action();
    } catch (error) {
      this.#options.log(`gossip: ${(error as Error).message}`, "warning");
    }
  }
}

function groupMember({ name, address, port, state, sinceMs }: Member): GroupMember {
  return { name, address, port, state, ageMs: Math.round(performance.now() - sinceMs) };
}

/** Returns "" for text that is no IP address, which would otherwise be looked up as a name. */
function canonical(address: string): string {
  return isIPv4(address) ? address : canonicalIp(address);
}
