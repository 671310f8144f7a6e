/** Writes what {@link plannedStatus} decides. It looks only while some node has no session. */
import type { Node } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { HandshakeFailures } from "../../../../security/tls/rejected-nodes.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { Store } from "../../../../store/store.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Selector } from "../../../../store/watch-hub.js";
import type { Reconciler } from "../../../loop/control-loop.js";
import { plannedStatus } from "./plan.js";

/** Rejections are not in the store, so no event announces them. */
const INTERVAL_MS = 3000;

export class HandshakeNotes implements Reconciler {
  readonly name = "failed handshakes";
  readonly selectors: readonly Selector[] = [{ kind: "node" }];
  readonly #store: Store;
  readonly #failures: HandshakeFailures;
  readonly #sinceMs: number;
  /** The ids of the nodes that are not ready. */
  readonly #away = new Set<string>();

  constructor(store: Store, failures: HandshakeFailures) {
    this.#store = store;
    this.#failures = failures;
    this.#sinceMs = store.clock.now();
  }

  begin(read: StoreReader): void {
    for (const node of read.all("node")) if (isAway(node)) this.#away.add(node.id);
  }

  noticed(events: readonly StoreEvent[]): boolean {
    let isDue = false;
    for (const event of events) {
      if (event.kind !== "node") continue;
      const { object: node } = event;
      if (event.action === "remove" || !isAway(node)) this.#away.delete(node.id);
      else {
        this.#away.add(node.id);
        isDue = true;
      }
    }
    return isDue;
  }

  async reconcile(): Promise<number | undefined> {
    const store = this.#store;
    const changed = store.view((read) => [...this.#away].filter((id) => this.#plan(read, id)));
    if (changed.length > 0) {
      await store.batch(changed, (tx, id) => {
        const status = this.#plan(tx, id);
        if (status) tx.update("node", { ...tx.get("node", id)!, status });
      });
    }
    return this.#away.size > 0 ? store.clock.now() + INTERVAL_MS : undefined;
  }

  #plan(read: StoreReader, nodeId: string): Node["status"] {
    const node = read.get("node", nodeId);
    if (!node) return undefined;
    const seen = { rejection: this.#failures.ofNode(node.id), ownFault: this.#failures.own() };
    const isRotating = read.all("cluster")[0]?.rootCa?.rootRotation !== undefined;
    return plannedStatus(node, { ...seen, isRotating, sinceMs: this.#sinceMs, nowMs: this.#store.clock.now() });
  }
}

function isAway({ status }: Node): boolean {
  return status !== undefined && status.state !== NodeState.READY;
}
