/**
 * Decides when this node's states are sent to which node. They go to each member of their network directly, and again until it confirms them. The class
 * is pure.
 */
import type { StatesReceipt } from "../../../api/generated/tswarm/v1/gossip.js";
import type { StatesVersion } from "./endpoint-states.js";

/** The pause before the first repetition. It stays for {@link QUICK_ATTEMPTS}, so that a few losses cost less than a second, and then doubles. */
const RETRY_MS = 200;
const QUICK_ATTEMPTS = 4;
/** The attempts last for about two minutes. An agent behind a firewall never confirms. */
const MAX_ATTEMPTS = 13;
/** The most messages that are sent at once, and the pause until the next ones. */
const BATCH = 100;
const BATCH_PAUSE_MS = 50;

export interface Delivery {
  readonly address: string;
  readonly payload: Uint8Array;
}

interface Recipient {
  readonly address: string;
  attempts: number;
  dueMs: number;
}

interface Outgoing {
  readonly version: StatesVersion;
  readonly payload: Uint8Array;
  /** The nodes that have not confirmed, by id. */
  readonly recipients: Map<string, Recipient>;
}

export class StateOutbox {
  readonly #byNetwork = new Map<string, Outgoing>();

  /**
   * Replaces the states of a network.
   * @param members the tunnel addresses of the network's other nodes, by node id
   */
  put(networkId: string, version: StatesVersion, payload: Uint8Array, members: ReadonlyMap<string, string>): void {
    const recipients = new Map([...members].map(([id, address]) => [id, { address, attempts: 0, dueMs: 0 }]));
    this.#byNetwork.set(networkId, { version, payload, recipients });
  }

  /** Takes a receipt. It is not signed, so it counts only from the address to which the states went. */
  confirmed({ nodeId, networkId, revision, sequence }: StatesReceipt, from: string): void {
    const outgoing = this.#byNetwork.get(networkId);
    if (outgoing?.version.revision !== revision || outgoing.version.sequence !== sequence) return;
    if (outgoing.recipients.get(nodeId)?.address === from) outgoing.recipients.delete(nodeId);
  }

  /** Sends what a node has not confirmed once more, because it is back. */
  retry(nodeId: string): void {
    for (const { recipients } of this.#byNetwork.values()) {
      const recipient = recipients.get(nodeId);
      if (!recipient) continue;
      recipient.attempts = 0;
      recipient.dueMs = 0;
    }
  }

  /** Forgets the networks for which nothing is scheduled any more, unless they are among these. */
  prune(networkIds: ReadonlySet<string>): void {
    for (const [networkId, { recipients }] of this.#byNetwork) {
      const isScheduled = [...recipients.values()].some(({ attempts }) => attempts < MAX_ATTEMPTS);
      if (!isScheduled && !networkIds.has(networkId)) this.#byNetwork.delete(networkId);
    }
  }

  /** Returns the messages that are due, first attempts before repetitions, and when to call again; never, if that is undefined. */
  take(nowMs: number): { readonly deliveries: readonly Delivery[]; readonly nextMs: number | undefined } {
    const waiting = [...this.#byNetwork.values()]
      .flatMap(({ payload, recipients }) => [...recipients.values()].map((recipient) => ({ payload, recipient })))
      .filter(({ recipient }) => recipient.attempts < MAX_ATTEMPTS);
    const due = waiting
      .filter(({ recipient }) => recipient.dueMs <= nowMs)
      .sort((a, b) => a.recipient.dueMs - b.recipient.dueMs)
      .slice(0, BATCH);
    for (const { recipient } of due) {
      recipient.attempts++;
      recipient.dueMs = nowMs + RETRY_MS * 2 ** Math.max(0, recipient.attempts - QUICK_ATTEMPTS);
    }
    const firstMs = waiting.reduce(
      (first, { recipient }) => Math.min(first, recipient.dueMs),
      Number.POSITIVE_INFINITY,
    );
    return {
      deliveries: due.map(({ payload, recipient }) => ({ address: recipient.address, payload })),
      nextMs: waiting.length === 0 ? undefined : Math.max(firstMs, nowMs + BATCH_PAUSE_MS),
    };
  }
}
