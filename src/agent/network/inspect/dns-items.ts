/** Compares what the resolver answers for the services of a network with what it should answer, for `tsctl net inspect`. */
import {
  EndpointKind,
  EndpointState,
  ItemState,
  type ObservedItem,
  type ObserveRequest,
} from "../../../api/generated/tswarm/v1/link.js";
import { type ClusterView, type Endpoint, lifeState, preferReachable } from "../../cluster-view.js";
import type { NetworkFacts } from "../network-facts.js";
import { observedItem } from "./observed-item.js";

/** The resolver's answers on the networks of this node. */
export interface AnswersByName {
  readonly networks: ReadonlyMap<string, NetworkFacts>;
  /**
   * Returns the current addresses of a name on a network in one family, sorted; undefined when the resolver does not know the name.
   */
  answers(networkId: string, name: string, family: 4 | 6): readonly string[] | undefined;
}

/**
 * Returns one item for each service name and address family, with the wanted and the actual answer.
 * @param balancesIpv6 whether virtual IPv6 addresses are balanced on this node
 */
export function dnsItems(
  view: ClusterView,
  names: AnswersByName,
  balancesIpv6: boolean,
  request: ObserveRequest,
): readonly ObservedItem[] {
  const items: ObservedItem[] = [];
  const byService = Map.groupBy(view.endpoints.values(), ({ serviceId }) => serviceId);
  for (const row of view.services.values()) {
    const facts = names.networks.get(row.networkId);
    if (!facts || facts.ingress || row.name === "") continue;
    if (request.networkId !== "" && request.networkId !== row.networkId) continue;
    if (request.serviceId !== "" && request.serviceId !== row.serviceId) continue;
    const tasks = (byService.get(row.serviceId) ?? []).filter(
      ({ kind, networkId }) => kind === EndpointKind.ENDPOINT_TASK && networkId === row.networkId,
    );
    const serving = tasks.filter(({ state }) => state === EndpointState.ENDPOINT_ACTIVE);
    const listed = tasks.filter(
      (task) =>
        lifeState(task) === EndpointState.ENDPOINT_ACTIVE ||
        (row.publishesStartingTasks && lifeState(task) === EndpointState.ENDPOINT_CONNECTED),
    );
    const addresses = (field: "address" | "address6", some: readonly Endpoint[] = serving) =>
      preferReachable(some)
        .flatMap((task) => task[field] || [])
        .sort();
    const virtual6 = balancesIpv6 ? row.virtualAddress6 : "";
    const wantedAnswers: (readonly [name: string, family: 4 | 6, wanted: readonly string[]])[] = [
      [row.name, 4, row.virtualAddress === "" ? addresses("address") : [row.virtualAddress]],
      [`tasks.${row.name}`, 4, addresses("address", listed)],
    ];
    if (facts.subnet6 !== undefined) {
      wantedAnswers.push(
        [row.name, 6, virtual6 === "" ? addresses("address6") : [virtual6]],
        [`tasks.${row.name}`, 6, addresses("address6", listed)],
      );
    }
    for (const [name, family, wanted] of wantedAnswers) {
      const found = names.answers(row.networkId, name, family) ?? [];
      items.push(
        observedItem({
          kind: "dns",
          place: facts.name,
          key: family === 4 ? name : `${name} AAAA`,
          wanted: wanted.join(" "),
          found: found.join(" "),
          state: stateOf(wanted, found),
          networkId: row.networkId,
          serviceId: row.serviceId,
        }),
      );
    }
  }
  return items;
}

function stateOf(wanted: readonly string[], found: readonly string[]): ItemState {
  if (wanted.join() === found.join()) return ItemState.ITEM_PRESENT;
  return found.length === 0 ? ItemState.ITEM_MISSING : ItemState.ITEM_DIFFERENT;
}
