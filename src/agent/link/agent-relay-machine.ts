/**
 * The agent's side of the endpoint relay as a pure state machine: what to send when, how the view changes, and which publications
 * are known to be applied everywhere. It has no sockets and no timers.
 *
 * A node owns its own rows: they enter the view at once, and nothing that the manager says removes or replaces them.
 */

import type {
  AgentMessage,
  DockerNodes_Node,
  Endpoint,
  ManagerMessage,
  ObserveRequest,
  RowUpdate,
} from "../../api/generated/tswarm/v1/link.js";
import { RowTable } from "../network/rows/row-table.js";
import { keepingRows } from "./kept-rows.js";

export interface RelayIdentity {
  readonly nodeId: string;
  readonly hostname: string;
  readonly tunnelAddress: string;
}

/** What the caller must do after an input, in this order. */
export interface AgentRelayOutput {
  readonly send: readonly AgentMessage[];
  /** The changes to the view, which includes them already. */
  readonly updates: readonly RowUpdate[];
  /** The publications that every node has applied. */
  readonly acknowledged: readonly { readonly id: string; readonly revision: number }[];
  readonly observe?: ObserveRequest;
}

const NOTHING: AgentRelayOutput = { send: [], updates: [], acknowledged: [] };

export class AgentRelayMachine {
  readonly rows = new RowTable();
  readonly #own = new Map<string, Endpoint>();
  #subscription: ReadonlySet<string> = new Set();
  /** The ids of the services whose rows stay as they are. */
  #kept: ReadonlySet<string> = new Set();
  #linked = false;
  #isComplete = false;
  /** The newest revision with rows whose owners wait until this node has applied them; undefined when that is reported. */
  #awaitedRevision: number | undefined;
  #dockerNodes: readonly DockerNodes_Node[] | undefined = [];
  /** Whether the present link has named Docker's nodes. */
  #hasNamedDockerNodes = false;

  constructor(readonly identity: RelayIdentity) {}

  get linked(): boolean {
    return this.#linked;
  }

  /** Whether the present link has delivered all rows. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** Docker's nodes as a leader has named them last; undefined when there are some, and no leader has named them since. */
  get dockerNodes(): readonly DockerNodes_Node[] | undefined {
    return this.#dockerNodes;
  }

  /** Records that the cluster has nodes of Docker, which was not learned from a leader. */
  metDocker(): void {
    this.#dockerNodes = undefined;
  }

  /** Loads the rows of an earlier run, so that a restart while no manager is reachable changes nothing. */
  restore(snapshot: RowUpdate): RowUpdate {
    const others = { ...this.#withoutOwn(snapshot), revision: 0 };
    this.rows.apply(others);
    return others;
  }

  linkUp(): AgentRelayOutput {
    this.#linked = true;
    this.#isComplete = false;
    this.#hasNamedDockerNodes = false;
    this.rows.revision = 0;
    // COMPAT(0.7.0): its leader sends calls, traffic queries and routes only to an agent that names these.
    const abilities = { takesCalls: true, countsTraffic: true, runsProxy: true };
    return {
      ...NOTHING,
      send: [
        { message: { $case: "hello", value: { ...this.identity, ...abilities } } },
        subscriptionMessage(this.#subscription),
        { message: { $case: "update", value: { complete: true, endpoints: [...this.#own.values()], removedIds: [] } } },
      ],
    };
  }

  linkDown(): void {
    this.#linked = false;
    this.#isComplete = false;
  }

  subscribe(networkIds: ReadonlySet<string>): AgentRelayOutput {
    if (sameSet(this.#subscription, networkIds)) return NOTHING;
    this.#subscription = new Set(networkIds);
    return this.#linked ? { ...NOTHING, send: [subscriptionMessage(networkIds)] } : NOTHING;
  }

  /** Keeps the rows of these services. A subscription brings all rows again, for those that are no longer kept. */
  keep(serviceIds: ReadonlySet<string>): AgentRelayOutput {
    const hasReleased = [...this.#kept].some((id) => !serviceIds.has(id));
    this.#kept = serviceIds;
    return hasReleased && this.#linked ? { ...NOTHING, send: [subscriptionMessage(this.#subscription)] } : NOTHING;
  }

  publish(endpoint: Endpoint): AgentRelayOutput {
    this.#own.set(endpoint.id, endpoint);
    return this.#ownChange([endpoint], []);
  }

  withdraw(endpointIds: readonly string[]): AgentRelayOutput {
    const known = endpointIds.filter((id) => this.#own.delete(id));
    return known.length === 0 ? NOTHING : this.#ownChange([], known);
  }

  applied(revision: number): AgentRelayOutput {
    // A revision of an earlier manager has no meaning to this one.
    if (!this.#linked || revision > this.rows.revision || this.#awaitedRevision === undefined) return NOTHING;
    if (revision >= this.#awaitedRevision) this.#awaitedRevision = undefined;
    return { ...NOTHING, send: [{ message: { $case: "applied", value: { revision } } }] };
  }

  received(message: ManagerMessage): AgentRelayOutput {
    switch (message.message?.$case) {
      case "rows": {
        const update = this.#withoutOwn(keepingRows(message.message.value, this.rows, this.#kept));
        this.rows.apply(update, (endpoint) => this.#own.has(endpoint.id));
        this.#isComplete ||= update.complete;
        // Nobody waits for a removal, or for the row of a service whose ports are open to all.
        const hasLimits = update.services.some(({ restricted, guarded }) => restricted || guarded);
        if (update.complete || update.endpoints.length > 0 || hasLimits) this.#awaitedRevision = update.revision;
        if (update.complete && !this.#hasNamedDockerNodes) this.#dockerNodes = [];
        return { ...NOTHING, updates: [update] };
      }
      case "dockerNodes":
        this.#dockerNodes = message.message.value.nodes;
        this.#hasNamedDockerNodes = true;
        return NOTHING;
      case "applied":
        return {
          ...NOTHING,
          acknowledged: message.message.value.rows.map((row) => ({ id: row.endpointId, revision: row.revision })),
        };
      case "observe":
        return { ...NOTHING, observe: message.message.value };
      default:
        return NOTHING;
    }
  }

  #ownChange(endpoints: readonly Endpoint[], removedIds: readonly string[]): AgentRelayOutput {
    const update: RowUpdate = {
      revision: 0,
      complete: false,
      services: [],
      removedServices: [],
      endpoints,
      removedEndpointIds: removedIds,
    };
    this.rows.apply(update);
    const message: AgentMessage = { message: { $case: "update", value: { complete: false, endpoints, removedIds } } };
    return { ...NOTHING, updates: [update], send: this.#linked ? [message] : [] };
  }

  #withoutOwn(update: RowUpdate): RowUpdate {
    return {
      ...update,
      endpoints: update.endpoints.filter((endpoint) => endpoint.nodeId !== this.identity.nodeId),
      removedEndpointIds: update.removedEndpointIds.filter((id) => !this.#own.has(id)),
    };
  }
}

function subscriptionMessage(networkIds: ReadonlySet<string>): AgentMessage {
  return { message: { $case: "subscription", value: { networkIds: [...networkIds].sort() } } };
}

function sameSet(a: ReadonlySet<string>, b: ReadonlySet<string>): boolean {
  return a.size === b.size && [...a].every((item) => b.has(item));
}
