/** Answers `tsctl net inspect` on a node: every wanted object next to what the kernel has, and the paths of packets. */
import { isIP } from "node:net";
import type { IpsecDrift } from "../../../../ipsec/index.js";
import type { DestinationDrift } from "../../../../ipvs/load-balancer.js";
import type { TrafficPath } from "../../../../netns/host-firewall/traffic-paths.js";
import type { RuleDrift } from "../../../../netns/packet-filter/rules.js";
import {
  EndpointState,
  ItemState,
  type ObservedItem,
  type ObserveRequest,
  type ObserveResult,
  RotationRole,
} from "../../../api/generated/tswarm/v1/link.js";
import type { Encryption } from "../../../model/encryption/network-encryption.js";
import type { Endpoint } from "../../cluster-view.js";
import { countRefusals } from "../allow-lists/refusals.js";
import type { DataPlane } from "../data-plane/data-plane.js";
import type { DataPlaneOptions } from "../data-plane/data-plane-protocol.js";
import { WIREGUARD_ITEM } from "../encryption/tunnel-port.js";
import type { KernelPort, TargetNamespace } from "../kernel/kernel-port.js";
import { encryptionsOf } from "../network-facts.js";
import { type MissingAlgorithm, missingAlgorithms } from "../wanted/algorithms.js";
import { INGRESS_SANDBOX } from "../wanted/node-wanted.js";
import { rowKeyOf } from "../wanted/virtual-services.js";
import { ITEM_STATES, observedItem } from "./observed-item.js";
import { packetPaths } from "./packet-paths.js";

export function observeNode(
  plane: DataPlane,
  kernel: KernelPort,
  request: ObserveRequest,
  options: DataPlaneOptions,
): ObserveResult {
  const items: ObservedItem[] = [...kernel.overlay.observe(plane.wanted.node())];
  const { packetFilter, hostFirewall, tunnel } = kernel;
  const nodes = [...plane.wanted.rows.endpoints.values()]
    .filter(({ nodeId }) => nodeId !== options.nodeId)
    .map(({ tunnelAddress }) => tunnelAddress);
  if (tunnel) items.push(...observed(kernel, "host", () => tunnel.observe(plane.wanted.tunnel())));
  if (packetFilter) {
    items.push(...observed(kernel, "host", () => ruleItems("host", packetFilter.observe(plane.wanted.hostRules()))));
  }
  items.push(
    ...observed(kernel, "host", () => [
      ...ruleItems("host", hostFirewall.observe()),
      ...hostFirewall.trafficPaths(encryptionsOf(plane.wanted.networks.values()), nodes).flatMap(trafficPathItems),
    ]),
  );
  items.push(
    ...observed(kernel, "host", () =>
      kernel.ipsec.observe(plane.wanted.ipsec(), localIpsecNetworks(plane)).map(ipsecItem),
    ),
  );
  const flows = (plane.wanted.direct.size > 0 && kernel.countDirectFlows?.()) || new Map<string, number>();
  for (const sandboxId of plane.sandboxIds()) {
    items.push(...observed(kernel, { sandboxId }, () => sandboxItems(plane, kernel, sandboxId, flows)));
  }
  const { rows } = plane.wanted;
  const services = request.networkId === "" ? rows.services : rows.servicesOf(request.networkId);
  items.push(...missingAlgorithms(services.values(), kernel.facts).map(algorithmItem));
  const lists = request.networkId === "" ? countRefusals(plane.wanted, kernel, request.serviceId) : [];
  const history = request.networkId === "" ? plane.listRefusals.observe(request.serviceId) : undefined;
  return {
    requestId: request.requestId,
    error: "",
    loadBalancer: kernel.facts.loadBalancer,
    packetFilter: kernel.facts.packetFilter,
    items: items.filter((item) => concerns(item, request, plane)),
    paths: packetPaths(plane, request, options),
    ...(lists.length + (history?.entries.length ?? 0) > 0 && { refusals: { lists, history } }),
  };
}

function sandboxItems(
  plane: DataPlane,
  kernel: KernelPort,
  sandboxId: string,
  flows: ReadonlyMap<string, number>,
): readonly ObservedItem[] {
  const place = sandboxName(plane, sandboxId);
  const rules = kernel.packetFilter?.observe(plane.wanted.sandboxRules(sandboxId)) ?? [];
  const services = plane.wantedServices(sandboxId);
  // The ingress sandbox does not know the tasks that have had only direct connections.
  const onlyDirect = services.flatMap(({ id, mark }) =>
    [...(plane.wanted.direct.get(id)?.neverBalanced ?? [])].map(
      (part): DestinationDrift => ({ serviceId: id, mark, part, state: "present", weight: 0 }),
    ),
  );
  const balanced = [...(plane.balancer(sandboxId)?.observe(services) ?? []), ...onlyDirect];
  return [
    ...ruleItems(place, rules),
    ...balanced.map((drift) => balancerItem(place, withDirect(drift, plane, flows), plane)),
  ];
}

/** Adds what the host sends straight to a task to its destination in the ingress sandbox. */
function withDirect(
  drift: DestinationDrift,
  { wanted }: DataPlane,
  flows: ReadonlyMap<string, number>,
): DestinationDrift {
  const path = wanted.direct.get(drift.serviceId);
  const address = path?.kept.get(drift.part);
  if (!path || !address) return drift;
  const connections = path.ports.reduce(
    (sum, { port }) => sum + (flows.get(`${address} ${port}`) ?? 0),
    drift.connections ?? 0,
  );
  return { ...drift, connections, ...(path.direct.has(drift.part) && { weight: 1 }) };
}

/** Observes one namespace. A namespace that is missing is itself the drift, so its rules and services need no item each. */
function observed(
  kernel: KernelPort,
  place: TargetNamespace,
  observe: () => readonly ObservedItem[],
): readonly ObservedItem[] {
  try {
    return kernel.inside(place, observe);
  } catch (error) {
    const name = place === "host" ? "host" : place.sandboxId;
    return [
      observedItem({
        kind: "filter",
        place: name,
        key: "rules and services",
        wanted: "readable",
        found: error instanceof Error ? error.message : String(error),
        state: ItemState.ITEM_MISSING,
      }),
    ];
  }
}

function ruleItems(place: string, drift: readonly RuleDrift[]): readonly ObservedItem[] {
  return drift.map((rule) =>
    observedItem({
      kind: "filter",
      place,
      key: rule.key,
      wanted: rule.wanted ?? "",
      found: rule.found ?? "",
      state: ITEM_STATES[rule.state],
    }),
  );
}

/** Returns one item for each firewall that blocks the traffic path. */
function trafficPathItems({ name, obstacles }: TrafficPath): readonly ObservedItem[] {
  const path = { kind: "firewall", place: "host", key: name, wanted: "open" };
  if (obstacles.length === 0) return [observedItem({ ...path, found: "open", state: ItemState.ITEM_PRESENT })];
  return obstacles.map(({ found, remedy, isRestricted }) =>
    observedItem({ ...path, found: `blocked by ${found}`, remedy, isRestricted, state: ItemState.ITEM_DIFFERENT }),
  );
}

function localIpsecNetworks({ wanted }: DataPlane): readonly string[] {
  const ids = wanted.node().networks.map(({ id }) => id);
  return ids.filter((id) => wanted.networks.get(id)?.encryption === "ipsec");
}

function ipsecItem({ kind, key, wanted, found, state, networkId = "" }: IpsecDrift): ObservedItem {
  return observedItem({
    kind,
    place: "host",
    key,
    wanted: wanted ?? "",
    found: found ?? "",
    state: ITEM_STATES[state],
    networkId,
  });
}

function balancerItem(place: string, drift: DestinationDrift, plane: DataPlane): ObservedItem {
  const [serviceId = "", networkId = ""] = drift.serviceId.split("/");
  const rowKey = rowKeyOf(drift.serviceId);
  const name = plane.wanted.rows.services.get(rowKey)?.name ?? serviceId;
  const isDestination = isIP(drift.part) !== 0;
  const endpoint = isDestination
    ? [...plane.wanted.rows.endpointsOfService(rowKey).values()].find(
        ({ address, address6 }) => address === drift.part || address6 === drift.part,
      )
    : undefined;
  return observedItem({
    kind: isDestination ? "destination" : "load-balancer",
    place,
    key: `${name} 0x${drift.mark.toString(16)} ${drift.part}`,
    wanted: drift.wanted ?? "",
    found:
      drift.found ?? (endpoint && drift.state === "present" && drift.weight === 0 ? whyOutOfRotation(endpoint) : ""),
    state: ITEM_STATES[drift.state],
    networkId,
    serviceId,
    endpointId: endpoint?.id ?? "",
    weight: drift.weight ?? 0,
    connections: drift.connections ?? 0,
  });
}

function algorithmItem({ serviceId, name, algorithm, text }: MissingAlgorithm): ObservedItem {
  const item = { kind: "load-balancer", place: "host", key: `${name} algorithm`, serviceId };
  return observedItem({
    ...item,
    wanted: algorithm,
    found: "round-robin",
    remedy: text,
    state: ItemState.ITEM_DIFFERENT,
  });
}

function whyOutOfRotation({ state, rotation, isUnreachable }: Endpoint): string {
  if (state === EndpointState.ENDPOINT_DRAINING && rotation?.isStopping === false) {
    return rotation.role === RotationRole.ROLE_UNHEALTHY ? "unhealthy" : "unconfirmed";
  }
  if (state === EndpointState.ENDPOINT_DRAINING) return "draining";
  return isUnreachable ? "unreachable" : "not preferred";
}

/** The kinds of items that all networks with the same encryption share, each with that encryption. */
const ENCRYPTION_OF_KIND: ReadonlyMap<string, Encryption> = new Map([
  ["association", "ipsec"],
  ["policy", "ipsec"],
  ["guard", "ipsec"],
  [WIREGUARD_ITEM, "wireguard"],
]);

/** The keys of the rules that publish ports, on the host and in the sandboxes of tasks. */
const PORT_RULE = /^(ip6\/)?(mesh|direct|host-port|only|loopback|relay|port|ingress|return|lan|egress)\//;

/**
 * Filters the items of a request. The rules of published ports concern the ingress network. Other rules and links of
 * the host concern every network; those of a sandbox only the networks that it is attached to.
 */
function concerns(one: ObservedItem, request: ObserveRequest, plane: DataPlane): boolean {
  if (request.serviceId !== "" && one.serviceId !== "" && one.serviceId !== request.serviceId) return false;
  if (request.networkId === "") return true;
  if (one.networkId !== "") return one.networkId === request.networkId;
  const encryption = ENCRYPTION_OF_KIND.get(one.kind);
  if (encryption) return plane.wanted.networks.get(request.networkId)?.encryption === encryption;
  const isIngress = plane.wanted.ingress?.networkId === request.networkId;
  if (one.kind === "filter" && PORT_RULE.test(one.key) && !isIngress) return false;
  if (one.place === "host") return true;
  if (one.place === INGRESS_SANDBOX) return isIngress;
  const task = [...plane.wanted.tasks.values()].find(
    (candidate) => candidate.id === one.place || candidate.name === one.place,
  );
  return task?.attachments.some((attachment) => attachment.networkId === request.networkId) ?? false;
}

export function sandboxName(plane: DataPlane, sandboxId: string): string {
  return plane.wanted.tasks.get(sandboxId)?.name ?? sandboxId;
}
