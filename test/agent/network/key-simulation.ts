/**
 * Simulates key rotation on encrypted networks: nodes with one task each, managers that rotate the keys and relay the nodes' rows, and faults that
 * delay, reorder or lose their messages. The key rules and the relay are product code; kernels and links are simulated.
 */
import { AgentRelayMachine } from "../../../src/agent/link/agent-relay-machine.js";
import { type IpsecState, ipsecWanted, keyAnnouncements } from "../../../src/agent/network/encryption/ipsec-wanted.js";
import {
  type NetworkKey,
  type NetworkKeyRing,
  NO_KEYS,
  newestKey,
  withAnnouncements,
  withDistributed,
} from "../../../src/agent/network/encryption/network-key-ring.js";
import type { NetworkFacts } from "../../../src/agent/network/network-facts.js";
import { RowTable } from "../../../src/agent/network/rows/row-table.js";
import type { AgentMessage, ManagerMessage, RowUpdate } from "../../../src/api/generated/tswarm/v1/link.js";
import { ManagerRelayMachine } from "../../../src/manager/link/relay-machine.js";
import { SeededRandom } from "../../simulation/random.js";
import { endpoint } from "./rows.js";

const NETWORK = { id: "n1", vni: 4097, encryption: "ipsec" } as NetworkFacts;
/** Managers declare a node down that is silent for this long, and remove its rows. */
const DOWN_AFTER_MS = 40_000;
/** After this time, every linked node has learned of the latest rotation. */
const HEARD_AFTER_MS = 120_000;
/** A new leader waits this long for the rows of all nodes. */
const TAKEOVER_PATIENCE_MS = 15_000;

export interface SimulationSettings {
  readonly nodes: number;
  readonly steps: number;
  /** The mean time between two key rotations. */
  readonly turnEveryMs: number;
  /** The maximum number of back-to-back rotations before any node learns of them. */
  readonly burst: number;
  /**
   * Whether nodes come and go: they are declared down, or their hosts join as other nodes. Two nodes that are new to each other, one of them three
   * rotations behind, have no key in common until that one has learned of the latest rotation.
   */
  readonly hasJoins: boolean;
}

interface Change {
  readonly rows?: RowUpdate;
  readonly keys?: readonly NetworkKey[];
}

/** The tags of the keys with which a node's kernel sends and receives, by peer address. */
type Kernel = ReadonlyMap<string, { readonly sendTag: number; readonly receiveTags: ReadonlySet<number> }>;

class SimulatedNode {
  readonly address: string;
  relay: AgentRelayMachine;
  kernel: Kernel = new Map();
  /** The nodes whose rows are in the kernel. */
  known: ReadonlySet<string> = new Set();
  ring: NetworkKeyRing = NO_KEYS;
  table = new RowTable();
  /** The changes that the data plane has not applied yet. */
  changes: Change[] = [];
  toManager: AgentMessage[] = [];
  fromManager: ManagerMessage[] = [];
  isLinked = false;
  lostAtMs = 0;
  /** Whether the node was declared down and has not received the other nodes' rows since. */
  isForgotten = false;
  disk: { readonly ring: NetworkKeyRing; readonly rows: RowUpdate | undefined } = { ring: NO_KEYS, rows: undefined };
  #revision = 0;
  #announced = 0;

  constructor(
    public id: string,
    index: number,
  ) {
    this.address = `192.0.2.${index + 1}`;
    this.relay = this.#newRelay();
  }

  /**
   * Applies the pending changes to the kernel and announces the newest receive key. @param isCutShort the agent dies before it changes the kernel
   */
  pass(nowMs: number, isCutShort = false): void {
    for (const { rows, keys } of this.changes.splice(0)) {
      if (rows?.complete && rows.revision > 0) this.isForgotten = false;
      if (rows) this.table.apply(rows, ({ nodeId }) => nodeId === this.id);
      if (keys) this.ring = withDistributed(this.ring, keys);
    }
    this.ring = withAnnouncements(this.ring, keyAnnouncements(this.#state, this.table), nowMs);
    this.disk = { ring: { ...this.ring, agreedSinceMs: undefined }, rows: this.relay.rows.snapshot() };
    if (isCutShort) return;
    this.known = new Set(keyAnnouncements(this.#state, this.table).keys());
    const { peers } = ipsecWanted(this.#state, this.table);
    this.kernel = new Map(
      peers.map(({ address, sendKey, receiveKeys }) => [
        address,
        { sendTag: sendKey.tag, receiveTags: new Set(receiveKeys.map(({ tag }) => tag)) },
      ]),
    );
    if (newestKey(this.ring) !== this.#announced) this.announce(newestKey(this.ring));
    this.take(this.relay.applied(this.relay.rows.revision));
  }

  announce(networkKey: number): void {
    this.#announced = networkKey;
    const { id, address: tunnelAddress } = this;
    const row = endpoint({ id: `${id}/n1`, nodeId: id, tunnelAddress, networkKey, revision: ++this.#revision });
    this.take(this.relay.publish(row));
  }

  /** Restarts the agent from the state on its disk. The kernel state is unchanged. */
  restart(): void {
    this.changes = [];
    this.ring = this.disk.ring;
    this.table = new RowTable();
    this.relay = this.#newRelay();
    if (this.disk.rows) this.changes.push({ rows: this.relay.restore(this.disk.rows) });
    this.#announced = 0;
    this.announce(0);
  }

  /** Gives the host a new node identity. */
  becomeNew(id: string): void {
    this.id = id;
    this.kernel = new Map();
    this.disk = { ring: NO_KEYS, rows: undefined };
    this.restart();
  }

  take(output: ReturnType<AgentRelayMachine["publish"]>): void {
    this.toManager.push(...output.send);
    for (const rows of output.updates) this.changes.push({ rows });
  }

  get #state(): IpsecState {
    const networks = new Map([[NETWORK.id, NETWORK]]);
    return { nodeId: this.id, vxlanPort: 4789, tunnelAddress: this.address, networks, ring: this.ring };
  }

  #newRelay(): AgentRelayMachine {
    const relay = new AgentRelayMachine({ nodeId: this.id, hostname: this.id, tunnelAddress: this.address });
    relay.subscribe(new Set([NETWORK.id]));
    return relay;
  }
}

export class KeySimulation {
  readonly #random: SeededRandom;
  readonly #settings: SimulationSettings;
  readonly #nodes: readonly SimulatedNode[];
  readonly #rings: (readonly NetworkKey[])[] = [];
  #relay = new ManagerRelayMachine();
  #nowMs = 0;
  #leaderSinceMs = 0;
  #lamportTime = 100;
  #nextTurnMs = HEARD_AFTER_MS;
  /** The most recent events, for failure messages. */
  readonly #events: string[] = [];
  readonly counts = { turns: 0, restarts: 0, cuts: 0, pairs: 0 };

  constructor(seed: number, settings: SimulationSettings) {
    this.#random = new SeededRandom(seed);
    this.#settings = settings;
    this.#nodes = Array.from({ length: settings.nodes }, (_, index) => new SimulatedNode(`node-${index}`, index));
    for (let count = 0; count < 3; count++) this.#turn();
    for (const node of this.#nodes) {
      node.restart();
      this.#tellKeys(node);
      node.pass(0);
      this.#linkUp(node);
    }
  }

  /** Runs the simulation. @returns the first violation, or undefined if every node could always decrypt what every other node sent */
  run(): string | undefined {
    for (let step = 0; step < this.#settings.steps; step++) {
      this.#step();
      const wrong = this.#check();
      if (wrong) return [`step ${step}: ${wrong}`, ...this.#events.slice(-40)].join("\n");
    }
    return undefined;
  }

  /** Delivers all pending messages and returns the number of keys that each node then holds. */
  settle(): readonly number[] {
    for (let round = 0; round < 400; round++) {
      this.#nowMs += 5000;
      for (const node of this.#nodes) {
        if (!node.isLinked) this.#linkUp(node);
        if (round === 0) this.#tellKeys(node);
        this.#deliver(node, Number.POSITIVE_INFINITY);
        node.pass(this.#nowMs);
      }
      this.#flush();
    }
    return this.#nodes.map(({ ring }) => ring.keys.length);
  }

  #step(): void {
    const random = this.#random;
    const { turnEveryMs, burst, hasJoins } = this.#settings;
    this.#nowMs += random.between(1, 1000);
    if (this.#nowMs >= this.#nextTurnMs) {
      this.#nextTurnMs = this.#nowMs + random.between(HEARD_AFTER_MS, 2 * turnEveryMs);
      for (let count = 1 + random.int(burst); count > 0; count--) this.#turn();
    }
    if (random.chance(0.002)) this.#rest();
    if (random.chance(0.005)) this.#changeLeader();
    const node = random.pick(this.#nodes);
    if (random.chance(0.02)) this.#cut(node);
    if (random.chance(0.01)) this.#restart(node);
    if (hasJoins && random.chance(0.002)) this.#replace(node);
    this.#watchLink(node);
    // The session may be with a manager that has not seen the latest rotations.
    const behind = random.chance(0.3) ? random.int(hasJoins ? 2 : burst) : 0;
    if (node.isLinked && random.chance(0.2)) this.#tellKeys(node, behind);
    this.#deliver(node, random.int(4));
    this.#flush();
    if (random.chance(0.6)) node.pass(this.#nowMs);
  }

  #check(): string | undefined {
    for (const sender of this.#nodes) {
      for (const receiver of this.#nodes) {
        const sent = sender.kernel.get(receiver.address);
        const read = receiver.kernel.get(sender.address);
        // Nodes that do not know each other yet could not exchange packets without encryption either.
        if (!sent || !read || !sender.known.has(receiver.id) || sender.isForgotten) continue;
        this.counts.pairs++;
        if (read.receiveTags.has(sent.sendTag)) continue;
        return `${sender.id} sends with ${sent.sendTag}, and ${receiver.id} receives with ${[...read.receiveTags].join()}`;
      }
    }
    return undefined;
  }

  #turn(): void {
    this.counts.turns++;
    // As in the managers' ring, the time of a key is the second in which it was created, or the next free one.
    this.#lamportTime = Math.max(this.#lamportTime + 1, Math.floor(this.#nowMs / 1000));
    const key = { lamportTime: this.#lamportTime, key: new Uint8Array(16).fill(this.counts.turns) };
    this.#rings.push([...(this.#rings.at(-1) ?? []), key].slice(-3));
    this.#note(`the keys turn to ${this.#lamportTime}`);
  }

  /** Lets idle time pass, during which old keys fall out of use. */
  #rest(): void {
    this.#note("nothing happens for a while");
    for (let left = this.#random.int(300); left > 0; left--) {
      this.#nowMs += 4000;
      for (const node of this.#nodes) {
        this.#watchLink(node);
        if (node.isLinked && this.#random.chance(0.2)) this.#tellKeys(node);
        this.#deliver(node, Number.POSITIVE_INFINITY);
        node.pass(this.#nowMs);
      }
      this.#flush();
    }
  }

  #cut(node: SimulatedNode): void {
    if (!node.isLinked) return;
    this.#note(`${node.id} loses its link`);
    this.counts.cuts++;
    node.isLinked = false;
    node.lostAtMs = this.#nowMs;
    // Some in-flight messages still arrive.
    node.toManager.splice(this.#random.int(node.toManager.length + 1));
    this.#deliver(node, Number.POSITIVE_INFINITY);
    node.fromManager = [];
    node.relay.linkDown();
    this.#relay.linkDown(node.id);
  }

  /** Reconnects a disconnected node after a while. The managers may declare it down first. */
  #watchLink(node: SimulatedNode): void {
    if (node.isLinked) return;
    const isLate = this.#nowMs - node.lostAtMs > DOWN_AFTER_MS;
    const isDown = isLate && this.#settings.hasJoins;
    if (isDown) {
      if (!node.isForgotten) this.#note(`${node.id} is declared down`);
      node.isForgotten = true;
      this.#relay.nodeGone(node.id);
    }
    if (!this.#random.chance(isDown ? 0.02 : 0.1) && isLate === isDown) return;
    // The link is opened after the session, which delivers the keys.
    this.#tellKeys(node);
    // To the others, a node that was down is a new one. Its rows take longer to reach them than its own keys to reach its kernel.
    if (isDown) node.pass(this.#nowMs);
    this.#linkUp(node);
  }

  #linkUp(node: SimulatedNode): void {
    this.#note(`${node.id} is linked`);
    node.isLinked = true;
    this.#relay.linkUp(node.id);
    node.take(node.relay.linkUp());
  }

  #changeLeader(): void {
    for (const node of this.#nodes) this.#cut(node);
    this.#note("another manager leads");
    this.#relay = new ManagerRelayMachine();
    this.#relay.expect(this.#nodes.map(({ id }) => id));
    this.#leaderSinceMs = this.#nowMs;
  }

  /** Restarts the agent, or its whole host, at a random point. */
  #restart(node: SimulatedNode): void {
    const isHost = this.#random.chance(0.3);
    this.#note(`${isHost ? "the host of " : ""}${node.id} restarts`);
    this.counts.restarts++;
    if (this.#random.chance(0.5)) node.pass(this.#nowMs, true);
    this.#cut(node);
    if (isHost) node.kernel = new Map();
    node.restart();
    node.pass(this.#nowMs);
  }

  /** The host leaves the cluster and joins it as another node. */
  #replace(node: SimulatedNode): void {
    this.#cut(node);
    this.#relay.nodeGone(node.id);
    node.becomeNew(`${node.address}-${this.#nowMs}`);
    this.#note(`${node.id} joins`);
    this.#tellKeys(node);
    node.pass(this.#nowMs);
    this.#linkUp(node);
  }

  /** Sends a manager's key ring to a node. @param behind the number of rotations that this manager has missed */
  #tellKeys(node: SimulatedNode, behind = 0): void {
    // The first two rings were not full yet, and no node has heard of them.
    const keys = this.#rings[Math.max(this.#rings.length - 1 - behind, 2)]!;
    node.changes.push({ keys });
    this.#note(`${node.id} hears of the keys ${keys.map(({ lamportTime }) => lamportTime).join()}`);
  }

  /** Delivers some of the queued messages between a node and the manager, in order. */
  #deliver(node: SimulatedNode, most: number): void {
    for (const { message } of node.toManager.splice(0, most)) {
      if (message?.$case === "subscription") this.#relay.subscribe(node.id, message.value.networkIds);
      if (message?.$case === "update") this.#relay.update(node.id, message.value);
      if (message?.$case === "applied") this.#relay.applied(node.id, message.value.revision);
    }
    for (const message of node.fromManager.splice(0, most)) node.take(node.relay.received(message));
  }

  #flush(): void {
    if (this.#nowMs - this.#leaderSinceMs > TAKEOVER_PATIENCE_MS) this.#relay.stopExpecting();
    const byId = new Map(this.#nodes.map((node) => [node.id, node]));
    for (const { nodeId, message } of this.#relay.flush()) byId.get(nodeId)?.fromManager.push(message);
  }

  #note(event: string): void {
    this.#events.push(`${(this.#nowMs / 1000).toFixed(1)} ${event}`);
    if (this.#events.length > 200) this.#events.splice(0, 100);
  }
}
