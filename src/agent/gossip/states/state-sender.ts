/** Tells the other nodes of each network when a task of this node has changed its state there. */

import { GossipMessage, type StatesReceipt } from "../../../api/generated/tswarm/v1/gossip.js";
import { EndpointKind, EndpointState, type RowUpdate } from "../../../api/generated/tswarm/v1/link.js";
import { setTimer } from "../../../async/timeout.js";
import type { NodeCertificate } from "../../../security/node-certificate/node-certificate.js";
import type { Endpoint } from "../../cluster-view.js";
import type { GossipGroup } from "../group.js";
import { stateLists } from "./endpoint-states.js";
import { type Signer, signerOf, signStates } from "./signatures.js";
import { StateOutbox } from "./state-outbox.js";

export interface StateSenderOptions {
  readonly nodeId: string;
  readonly tunnelAddress: string;
  readonly certificate: () => NodeCertificate | undefined;
  /** Returns the relay's rows. They alone say who belongs to a network, and at which address. */
  readonly rows: () => ReadonlyMap<string, Endpoint>;
  readonly group: Pick<GossipGroup, "send">;
}

/** How long changes are collected. A working relay is faster, so that receivers have nothing to verify. */
const BATCH_MS = 100;

export class StateSender {
  readonly #options: StateSenderOptions;
  readonly #outbox = new StateOutbox();
  /** The rows of this node's tasks, by id. */
  readonly #own = new Map<string, Endpoint>();
  readonly #changedNetworkIds = new Set<string>();
  #signer: (Signer & { readonly certificate: NodeCertificate }) | undefined;
  #revision = 0;
  #sequence = 0;
  #isRunning = false;
  #batchTimer: NodeJS.Timeout | undefined;
  #sendTimer: NodeJS.Timeout | undefined;

  constructor(options: StateSenderOptions) {
    this.#options = options;
  }

  /** Starts to send. All tasks of an earlier run must have been published again, or they would be reported as gone. */
  start(): void {
    this.#isRunning = true;
    this.#schedule();
  }

  stop(): void {
    this.#isRunning = false;
    clearTimeout(this.#batchTimer);
    clearTimeout(this.#sendTimer);
  }

  /** Must be called with every change of the relay's rows. */
  rowsChanged({ endpoints, removedEndpointIds }: RowUpdate): void {
    for (const id of removedEndpointIds) {
      const row = this.#own.get(id);
      if (row) this.#changedNetworkIds.add(row.networkId);
      this.#own.delete(id);
    }
    for (const row of endpoints) {
      if (row.nodeId !== this.#options.nodeId || row.kind !== EndpointKind.ENDPOINT_TASK) continue;
      // Nobody learns of a new task except through the managers.
      const before = this.#own.get(row.id)?.state ?? EndpointState.ENDPOINT_CONNECTED;
      if (row.state !== before || row.rotation) this.#changedNetworkIds.add(row.networkId);
      this.#own.set(row.id, row);
      this.#revision = Math.max(this.#revision, row.revision);
    }
    this.#schedule();
  }

  confirmed(receipt: StatesReceipt, from: string): void {
    this.#outbox.confirmed(receipt, from);
  }

  /** Must be called when a node answers gossip again. */
  memberBack(nodeId: string): void {
    this.#outbox.retry(nodeId);
    this.#schedule(true);
  }

  #schedule(isNeeded = this.#changedNetworkIds.size > 0): void {
    if (!this.#isRunning || !isNeeded) return;
    this.#batchTimer ??= setTimeout(() => {
      this.#batchTimer = undefined;
      this.#outbox.prune(new Set([...this.#own.values()].map(({ networkId }) => networkId)));
      for (const networkId of this.#changedNetworkIds) this.#announce(networkId);
      this.#changedNetworkIds.clear();
      this.#send();
    }, BATCH_MS);
  }

  #announce(networkId: string): void {
    const { nodeId, tunnelAddress, rows } = this.#options;
    const certificate = this.#options.certificate();
    const members = new Map<string, string>();
    for (const row of rows().values()) {
      if (row.networkId === networkId && row.nodeId !== nodeId && !row.isDocker)
        members.set(row.nodeId, row.tunnelAddress);
    }
    if (!certificate || members.size === 0) return;
    const version = { revision: this.#revision, sequence: ++this.#sequence };
    const lists = stateLists([...this.#own.values()].filter((row) => row.networkId === networkId));
    if (this.#signer?.certificate !== certificate) this.#signer = { ...signerOf(certificate), certificate };
    const value = signStates({ nodeId, networkId, tunnelAddress, ...version, ...lists }, this.#signer);
    const payload = GossipMessage.encode({ message: { $case: "states", value } }).finish();
    this.#outbox.put(networkId, version, payload, members);
  }

  #send(): void {
    clearTimeout(this.#sendTimer);
    const nowMs = performance.now();
    const { deliveries, nextMs } = this.#outbox.take(nowMs);
    for (const { address, payload } of deliveries) this.#options.group.send(address, payload);
    if (nextMs !== undefined) this.#sendTimer = setTimer(() => this.#send(), nextMs - nowMs);
  }
}
