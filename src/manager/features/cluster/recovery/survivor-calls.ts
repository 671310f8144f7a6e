/** Asks the nodes that have survived what they have, and tells them what to keep. It has a loop of its own. */
import type { Node } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { type Recovery, SurvivorsService } from "../../../../api/generated/tswarm/v1/recovery.js";
import { StatusError } from "../../../../rpc/status-error.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { Store } from "../../../../store/store.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Selector } from "../../../../store/watch-hub.js";
import { forEachNode, type NodeCaller } from "../../../access/own-call.js";
import type { Reconciler } from "../../../loop/control-loop.js";
import { RECOVERIES, recoveryOf } from "../../../recovery-holds.js";
import { PINS } from "../../storage/volumes/records.js";
import { canReport } from "./begin.js";
import { settle, takeReport } from "./settle.js";

const TIMEOUT_MS = 10_000;
const RETRY_MS = 1000;
/** How often the record is checked for entries that have expired. */
const EXPIRY_CHECK_MS = 3_600_000;

export class SurvivorCalls implements Reconciler {
  readonly name = "recovery";
  readonly selectors: readonly Selector[] = [{ kind: "node" }, { kind: "service" }, RECOVERIES.selector, PINS.selector];
  readonly #store: Store;
  readonly #caller: NodeCaller;
  /** The nodes whose reports this term has stored. */
  readonly #reported = new Set<string>();
  /** What each node has been told to keep in this term. */
  readonly #told = new Map<string, string>();
  #hasFailed = false;

  constructor(store: Store, caller: NodeCaller) {
    this.#store = store;
    this.#caller = caller;
  }

  begin(): void {}

  noticed(_: readonly StoreEvent[]): boolean {
    return this.#store.view(recoveryOf) !== undefined;
  }

  async reconcile(): Promise<number | undefined> {
    const store = this.#store;
    if (!store.view(recoveryOf)) return undefined;
    this.#hasFailed = false;
    await store.update((tx) => settle(tx));
    const unasked = this.#ready(({ unheardNodeIds }) => unheardNodeIds.filter((id) => !this.#reported.has(id)));
    await forEachNode(unasked, (node) => this.#attempt(() => this.#ask(node)));
    const heard = this.#ready(({ unheardNodeIds, keepingNodeIds }) => [
      ...new Set([...unheardNodeIds, ...keepingNodeIds]),
    ]).filter(({ id }) => this.#reported.has(id) || !store.view(recoveryOf)?.unheardNodeIds.includes(id));
    await forEachNode(heard, (node) => this.#attempt(() => this.#tell(node)));
    if (this.#hasFailed) return store.clock.now() + RETRY_MS;
    return store.view(recoveryOf)?.setAside.length ? store.clock.now() + EXPIRY_CHECK_MS : undefined;
  }

  #ready(idsOf: (recovery: Recovery) => readonly string[]): readonly Node[] {
    return this.#store.view((read) => {
      const recovery = recoveryOf(read);
      const nodes = (recovery ? idsOf(recovery) : []).flatMap((id) => read.get("node", id) ?? []);
      return nodes.filter(({ status }) => status?.state === NodeState.READY);
    });
  }

  async #attempt(call: () => Promise<void>): Promise<void> {
    try {
      await call();
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      this.#hasFailed = true;
    }
  }

  async #ask(node: Node): Promise<void> {
    if (canReport(node)) {
      const report = await this.#caller.ask(SurvivorsService.describe, { nodeId: node.id }, TIMEOUT_MS);
      await this.#store.update((tx) => takeReport(tx, node.id, report));
    }
    this.#reported.add(node.id);
  }

  /** Only then does the node get assignments, rows and routes again. */
  async #tell(node: Node): Promise<void> {
    const { id: nodeId } = node;
    const serviceIds = canReport(node) ? this.#store.view(keptIds) : [];
    if (canReport(node) && this.#told.get(nodeId) !== serviceIds.join()) {
      this.#told.delete(nodeId);
      await this.#caller.ask(SurvivorsService.keep, { nodeId, serviceIds: [...serviceIds] }, TIMEOUT_MS);
      this.#told.set(nodeId, serviceIds.join());
    }
    await this.#store.update((tx) => {
      const recovery = recoveryOf(tx);
      if (!recovery) return;
      const others = (ids: readonly string[]): string[] => ids.filter((id) => id !== nodeId);
      const isKeeping = serviceIds.length > 0;
      // A hold that has begun during the call must reach the node before anything else does.
      if (canReport(node) && keptIds(tx).some((id) => !serviceIds.includes(id))) return;
      const keepingNodeIds = isKeeping
        ? [...new Set([...recovery.keepingNodeIds, nodeId])]
        : others(recovery.keepingNodeIds);
      settle(tx, { ...recovery, unheardNodeIds: others(recovery.unheardNodeIds), keepingNodeIds });
    });
  }
}

function keptIds(read: StoreReader): readonly string[] {
  const { services = [], unknownServiceIds = [] } = recoveryOf(read) ?? {};
  return [...new Set([...services.map(({ id }) => id), ...unknownServiceIds])].sort();
}
