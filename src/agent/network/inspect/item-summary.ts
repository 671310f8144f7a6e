/** Counts the items of `tsctl net inspect` on the node, so that few of them have to be made and sent. */
import type { DestinationDrift } from "../../../../ipvs/load-balancer.js";
import {
  ItemState,
  type ItemSummary,
  type KindTotal,
  type ObservedItem,
  type ObserveResult,
} from "../../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { countItem, type KindTally, LISTED_KINDS, LISTED_ROWS } from "../../../model/network/item-totals.js";
import { balancerKind } from "./balancer-items.js";
import { ITEM_STATES } from "./observed-item.js";

/** The sandboxes that have the same destinations for one service on one network. */
interface AlikeSandboxes {
  readonly drifts: readonly DestinationDrift[];
  readonly items: readonly ObservedItem[];
  readonly connections: number[];
  sandboxes: number;
}

export class ItemCounter {
  readonly #totals: Map<string, KindTally>;
  readonly #alike = new Map<string, AlikeSandboxes[]>();

  constructor(totals: readonly KindTotal[] = []) {
    this.#totals = new Map(totals.map((total) => [total.kind, { ...total }]));
  }

  get summary(): ItemSummary {
    const destinations = [...this.#alike.values()]
      .flat()
      .flatMap(({ items, connections, sandboxes }) =>
        items.map((item, at) => ({ item: { ...item, connections: connections[at]! }, sandboxes })),
      );
    return { totals: [...this.#totals.values()], destinations };
  }

  /** Counts an item. @returns whether it has to be sent all the same */
  count(kind: string, state: ItemState): boolean {
    const { present, drifted } = countItem(this.#totals, kind, state);
    return state !== ItemState.ITEM_PRESENT || (present + drifted <= LISTED_ROWS && LISTED_KINDS.includes(kind));
  }

  /**
   * Counts the parts of one service on one network in a sandbox's load balancer.
   * @returns the items that have to be sent all the same
   */
  countService(
    rowKey: string,
    drifts: readonly DestinationDrift[],
    itemOf: (drift: DestinationDrift) => ObservedItem,
  ): readonly ObservedItem[] {
    const destinations = drifts.filter((drift) => balancerKind(drift) === "destination");
    const groups = getOrAdd(this.#alike, rowKey, () => []);
    let group = groups.find((one) => areAlike(one.drifts, destinations));
    if (!group) {
      const connections = destinations.map(() => 0);
      group = { drifts: destinations, items: destinations.map(itemOf), connections, sandboxes: 0 };
      groups.push(group);
    }
    group.sandboxes++;
    for (const [at, { connections = 0 }] of destinations.entries()) group.connections[at]! += connections;
    return drifts.filter((drift) => this.count(balancerKind(drift), ITEM_STATES[drift.state])).map(itemOf);
  }
}

/** Adds items that are no destinations to a result, and to its summary if it has one. */
export function withItems(result: ObserveResult, more: readonly ObservedItem[]): ObserveResult {
  const { items, summary } = result;
  if (!summary) return { ...result, items: items.concat(more) };
  const counter = new ItemCounter(summary.totals);
  const sent = more.filter(({ kind, state }) => counter.count(kind, state));
  return { ...result, items: items.concat(sent), summary: { ...summary, totals: counter.summary.totals } };
}

function areAlike(some: readonly DestinationDrift[], others: readonly DestinationDrift[]): boolean {
  const isSame = ({ serviceId, part, state, weight, found }: DestinationDrift, other: DestinationDrift): boolean =>
    serviceId === other.serviceId &&
    part === other.part &&
    state === other.state &&
    weight === other.weight &&
    found === other.found;
  return some.length === others.length && some.every((one, at) => isSame(one, others[at]!));
}
