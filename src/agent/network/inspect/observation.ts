/**
 * Answers `tsctl net inspect` on a node: the wanted objects next to what the kernel has, and the paths of packets. The
 * work is split into steps that read one namespace each, so that a change never waits for all of it.
 */
import type { DestinationDrift } from "../../../../ipvs/load-balancer.js";
import type { NodeWanted } from "../../../../overlay/wanted.js";
import type {
  ListRefusal,
  ListRefusals,
  ObservedItem,
  ObserveRequest,
  ObserveResult,
} from "../../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { LastResult } from "../../../async/last-result.js";
import { PAGE_ITEMS } from "../../../model/network/observed-pages.js";
import { countRefusals, placesOfLists, sumRefusals } from "../allow-lists/refusals.js";
import type { DataPlane } from "../data-plane/data-plane.js";
import type { DataPlaneOptions } from "../data-plane/data-plane-protocol.js";
import type { KernelPort, OverlayPart, TargetNamespace } from "../kernel/kernel-port.js";
import { encryptionsOf } from "../network-facts.js";
import { missingAlgorithms } from "../wanted/algorithms.js";
import { INGRESS_SANDBOX } from "../wanted/node-wanted.js";
import { rowKeyOf } from "../wanted/virtual-services.js";
import { balancerDrift, balancerItem } from "./balancer-items.js";
import { ItemCounter } from "./item-summary.js";
import { algorithmItem, ipsecItem, ruleItems, trafficPathItems, unreadableItem } from "./kernel-items.js";
import { concerns, isAsked, type ObservedScope, scopeOf } from "./observed-scope.js";
import { packetPaths } from "./packet-paths.js";

/** Each step yields the items that it has found. */
type Steps<Result = void> = Generator<readonly ObservedItem[], Result, void>;

/** Takes all steps at once. */
export function observeNode(
  plane: DataPlane,
  kernel: KernelPort,
  request: ObserveRequest,
  options: DataPlaneOptions,
): ObserveResult {
  const steps = new Observation(plane, kernel, request, options).steps();
  const found: (readonly ObservedItem[])[] = [];
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done) return { ...step.value, items: found.flat() };
    found.push(step.value);
  }
}

export class Observation {
  readonly #plane: DataPlane;
  readonly #kernel: KernelPort;
  readonly #request: ObserveRequest;
  readonly #options: DataPlaneOptions;
  readonly #scope: ObservedScope;
  readonly #counter: ItemCounter | undefined;
  readonly #links = new LastResult<NodeWanted>();
  /** The row of each service of the load balancers; null if the request is about others. */
  readonly #rowKeys = new Map<string, string | null>();

  constructor(plane: DataPlane, kernel: KernelPort, request: ObserveRequest, options: DataPlaneOptions) {
    this.#plane = plane;
    this.#kernel = kernel;
    this.#request = request;
    this.#options = options;
    this.#scope = scopeOf(plane.wanted, request);
    this.#counter = request.wantsSummary ? new ItemCounter() : undefined;
  }

  /**
   * The data plane may change between two steps, but must be flushed before each: a step compares the kernel with what
   * is wanted at that time.
   * @returns the result without its items
   */
  *steps(): Steps<ObserveResult> {
    const plane = this.#plane;
    const request = this.#request;
    const { facts } = this.#kernel;
    const { requestId, networkId, withRefusals, wantsSummary } = request;
    const { loadBalancer, packetFilter } = facts;
    const empty = { requestId, error: "", loadBalancer, packetFilter, items: [], paths: [] };
    const fromSandboxId = wantsSummary ? undefined : request.fromSandboxId;
    if (!fromSandboxId) {
      yield* this.#overlay();
      yield* this.#host();
    }
    const nextSandboxId = yield* this.#sandboxes(fromSandboxId);
    if (nextSandboxId !== undefined) return { ...empty, nextSandboxId };
    const { rows } = plane.wanted;
    const services = networkId === "" ? rows.services : rows.servicesOf(networkId);
    yield this.#select(missingAlgorithms(services.values(), facts).map(algorithmItem));
    const refusals = networkId === "" || withRefusals ? yield* this.#refusals() : undefined;
    return {
      ...empty,
      paths: packetPaths(plane, request, this.#options),
      ...(refusals && { refusals }),
      ...(this.#counter && { summary: this.#counter.summary }),
    };
  }

  get #wantedLinks(): NodeWanted {
    return this.#links.get([this.#plane.lastPass], () => this.#plane.wanted.node());
  }

  *#overlay(): Steps {
    const { isWhole, hasNetwork, hasSandbox } = this.#scope;
    const { networks, sandboxes } = this.#wantedLinks;
    const parts: readonly OverlayPart[] = [
      "host",
      ...networks.flatMap(({ id }) => (hasNetwork(id) ? { networkId: id } : [])),
      ...sandboxes.flatMap(({ id }) => (hasSandbox(id) ? { sandboxId: id } : [])),
      ...(isWhole ? (["unwanted"] as const) : []),
    ];
    for (const part of parts) yield this.#select(this.#kernel.overlay.observe(this.#wantedLinks, part));
  }

  *#host(): Steps {
    const { wanted } = this.#plane;
    const { packetFilter, hostFirewall, tunnel, ipsec } = this.#kernel;
    const read = (observe: () => readonly ObservedItem[]) => this.#inside("host", () => this.#select(observe()));
    if (tunnel) yield read(() => tunnel.observe(wanted.tunnel(this.#wantedLinks)));
    if (packetFilter) yield read(() => ruleItems("host", packetFilter.observe(wanted.hostRules())));
    yield read(() => {
      const nodes = [...wanted.rows.endpoints.values()]
        .filter(({ nodeId }) => nodeId !== this.#options.nodeId)
        .map(({ tunnelAddress }) => tunnelAddress);
      return [
        ...ruleItems("host", hostFirewall.observe()),
        ...hostFirewall.trafficPaths(encryptionsOf(wanted.networks.values()), nodes).flatMap(trafficPathItems),
      ];
    });
    yield read(() => {
      const ids = this.#wantedLinks.networks.map(({ id }) => id);
      const encrypted = ids.filter((id) => wanted.networks.get(id)?.encryption === "ipsec");
      return ipsec.observe(wanted.ipsec(), encrypted).map(ipsecItem);
    });
  }

  /**
   * Pages follow the order of the ids, so that none misses a sandbox when others come or go.
   * @param fromId undefined for a result without pages
   * @returns the sandbox at which the next page begins
   */
  *#sandboxes(fromId: string | undefined): Steps<string | undefined> {
    const all = this.#plane.sandboxIds();
    let count = 0;
    for (const id of fromId === undefined ? all : all.filter((one) => one >= fromId).sort()) {
      if (fromId !== undefined && count >= PAGE_ITEMS) return id;
      const items = this.#plane.hasSandbox(id) ? this.#sandbox(id) : [];
      count += items.length;
      yield items;
    }
    return undefined;
  }

  /** Reads the rules and the load balancer of a sandbox, as far as they are in the scope. */
  #sandbox(sandboxId: string): readonly ObservedItem[] {
    const plane = this.#plane;
    const kernel = this.#kernel;
    const hasRules = this.#scope.hasSandbox(sandboxId);
    if (!hasRules && !this.#scope.hasBalancer(sandboxId)) return [];
    const place = sandboxName(plane, sandboxId);
    const hasDirectPaths = sandboxId === INGRESS_SANDBOX && plane.wanted.direct.size > 0;
    const flows = (hasDirectPaths && kernel.countDirectFlows?.()) || new Map<string, number>();
    return this.#inside({ sandboxId }, () => {
      const rules = (hasRules && kernel.packetFilter?.observe(plane.wanted.sandboxRules(sandboxId))) || [];
      const drifts = balancerDrift(plane, sandboxId, flows, this.#scope.serviceId);
      return [...this.#select(ruleItems(place, rules)), ...this.#balanced(place, drifts)];
    });
  }

  /** Every sandbox has every service of its networks, so these parts are selected before their items are made. */
  #balanced(place: string, drifts: readonly DestinationDrift[]): readonly ObservedItem[] {
    const counter = this.#counter;
    const itemOf = (drift: DestinationDrift): ObservedItem => balancerItem(place, drift, this.#plane);
    if (!counter) return drifts.filter((drift) => this.#rowKeyOf(drift) !== null).map(itemOf);
    return [...Map.groupBy(drifts, (drift) => this.#rowKeyOf(drift))].flatMap(([rowKey, own]) =>
      rowKey === null ? [] : counter.countService(rowKey, own, itemOf),
    );
  }

  #rowKeyOf({ serviceId: id }: DestinationDrift): string | null {
    return getOrAdd(this.#rowKeys, id, () => {
      const [serviceId = "", networkId = ""] = id.split("/");
      return isAsked({ serviceId, networkId }, this.#request) ? rowKeyOf(id) : null;
    });
  }

  *#refusals(): Steps<ListRefusals | undefined> {
    const plane = this.#plane;
    const { serviceId } = this.#request;
    const counts: ListRefusal[] = [];
    for (const place of placesOfLists(plane.wanted, serviceId)) {
      if (place !== "host" && !plane.hasSandbox(place.sandboxId)) continue;
      counts.push(...countRefusals(plane.wanted, this.#kernel, serviceId, place));
      if (place !== "host") plane.listRefusals.collectSandbox(place.sandboxId);
      yield [];
    }
    const history = plane.listRefusals.observe(serviceId);
    return counts.length + history.entries.length > 0 ? { lists: sumRefusals(counts), history } : undefined;
  }

  /** Counts the items that concern the request. @returns those that are sent */
  #select(items: readonly ObservedItem[]): readonly ObservedItem[] {
    return items.filter(
      (item) =>
        concerns(item, this.#request, this.#plane.wanted) && (this.#counter?.count(item.kind, item.state) ?? true),
    );
  }

  #inside(place: TargetNamespace, observe: () => readonly ObservedItem[]): readonly ObservedItem[] {
    try {
      return this.#kernel.inside(place, observe);
    } catch (error) {
      return this.#select([unreadableItem(place, error)]);
    }
  }
}

export function sandboxName(plane: DataPlane, sandboxId: string): string {
  return plane.wanted.tasks.get(sandboxId)?.name ?? sandboxId;
}
