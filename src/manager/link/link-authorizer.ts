/**
 * The link gate sits between the links and the relay, and lets through only what a node may subscribe to and publish. What a node may not do yet is
 * kept, and let through once it is allowed: an agent can be ahead of what this manager knows of its tasks. The module is pure.
 */
import type { Endpoint, EndpointUpdate } from "../../api/generated/tswarm/v1/link.js";
import { resourceExhausted } from "../../rpc/status-error.js";
import { isOwnRow, type NodeScope } from "./node-scope.js";
import type { ManagerRelayMachine } from "./relay-machine.js";

/** The limit on networks that one node subscribes to, authorized or not. It is far above normal use, and bounds the memory that a faulty node can take. */
export const MAX_NETWORKS = 4096;
/** The limit on rows that one node publishes, authorized or not. It allows thousands of tasks on several networks each, and bounds the leader's memory. */
export const MAX_ROWS = 16_384;

interface Gate {
  scope: NodeScope;
  /** The networks that the node subscribes to; undefined before it has subscribed. */
  wanted: readonly string[] | undefined;
  /** The rows that the node publishes, allowed or not. */
  readonly said: Map<string, Endpoint>;
}

export class LinkAuthorizer {
  readonly #machine: ManagerRelayMachine;
  readonly #gates = new Map<string, Gate>();

  constructor(machine: ManagerRelayMachine) {
    this.#machine = machine;
  }

  linkUp(nodeId: string, scope: NodeScope): void {
    this.#gates.set(nodeId, { scope, wanted: undefined, said: new Map() });
    this.#machine.linkUp(nodeId);
  }

  linkDown(nodeId: string): void {
    this.#gates.delete(nodeId);
    this.#machine.linkDown(nodeId);
  }

  /**
   * Subscribes a node to those of the networks that it is authorized for.
   * @throws StatusError RESOURCE_EXHAUSTED
   */
  subscribe(nodeId: string, networkIds: readonly string[]): void {
    const gate = this.#gates.get(nodeId);
    if (!gate) return;
    if (networkIds.length > MAX_NETWORKS) throw resourceExhausted(`at most ${MAX_NETWORKS} networks per node`);
    gate.wanted = networkIds;
    this.#machine.subscribe(nodeId, allowed(gate));
  }

  /**
   * Passes those of a node's rows to the relay that it is authorized to publish.
   * @throws StatusError RESOURCE_EXHAUSTED
   */
  update(nodeId: string, update: EndpointUpdate): void {
    const gate = this.#gates.get(nodeId);
    if (!gate) return;
    if (update.complete) gate.said.clear();
    for (const id of update.removedIds) gate.said.delete(id);
    for (const row of update.endpoints) gate.said.set(row.id, row);
    if (gate.said.size > MAX_ROWS) throw resourceExhausted(`at most ${MAX_ROWS} rows per node`);
    const endpoints = update.endpoints.filter((row) => isOwnRow(gate.scope, row));
    this.#machine.update(nodeId, { ...update, endpoints });
  }

  /**
   * Applies a change of what the node is allowed. Its networks come before its rows, because a node that is told that its row is applied everywhere
   * must know the rows of the others.
   */
  scopeChanged(nodeId: string, scope: NodeScope): void {
    const gate = this.#gates.get(nodeId);
    if (!gate) return;
    const before = gate.wanted && allowed(gate);
    gate.scope = scope;
    if (gate.wanted) {
      const now = allowed(gate);
      if (now.join() !== before!.join()) this.#machine.subscribe(nodeId, now);
    }
    const known = this.#machine.rows.endpoints;
    const endpoints = [...gate.said.values()].filter((row) => isOwnRow(scope, row) && !isSame(known.get(row.id), row));
    const removedIds = this.#machine.rows.endpointsOfNode(nodeId).filter((id) => !isOwnRow(scope, known.get(id)!));
    if (endpoints.length + removedIds.length > 0) {
      this.#machine.update(nodeId, { complete: false, endpoints, removedIds });
    }
  }
}

function allowed({ scope, wanted }: Gate): readonly string[] {
  return (wanted ?? []).filter((id) => scope.networkIds.has(id));
}

/** Returns whether the relay knows this revision of the row, or a newer one. */
function isSame(known: Endpoint | undefined, row: Endpoint): boolean {
  return known !== undefined && known.revision >= row.revision;
}
