/** Decides which namespaces a node reads for a request of `tsctl net inspect`, and which of their items it reports. */
import type { ObservedItem, ObserveRequest } from "../../../api/generated/tswarm/v1/link.js";
import type { Encryption } from "../../../model/encryption/network-encryption.js";
import { WIREGUARD_ITEM } from "../encryption/tunnel-port.js";
import { INGRESS_SANDBOX } from "../wanted/node-wanted.js";
import type { WantedState } from "../wanted/wanted-state.js";

/** The host's own namespace belongs to every scope. */
export interface ObservedScope {
  /** Whether it is the whole node, with the namespaces that are not wanted. */
  readonly isWhole: boolean;
  readonly hasNetwork: (networkId: string) => boolean;
  /** Whether the links and rules of a sandbox are read. */
  readonly hasSandbox: (sandboxId: string) => boolean;
  /** Whether the load balancer of a sandbox is read. */
  readonly hasBalancer: (sandboxId: string) => boolean;
  /** The only service that has to be read in the load balancers; empty for all. */
  readonly serviceId: string;
}

export function scopeOf(wanted: WantedState, { networkId, serviceId, wantsSummary }: ObserveRequest): ObservedScope {
  if (networkId !== "") {
    const isAttached = (id: string): boolean => networksOf(wanted, id).includes(networkId);
    const hasNetwork = (id: string): boolean => id === networkId;
    return { isWhole: false, hasNetwork, hasSandbox: isAttached, hasBalancer: isAttached, serviceId: "" };
  }
  if (serviceId !== "" && wantsSummary) return serviceScope(wanted, serviceId);
  return { isWhole: true, hasNetwork: () => true, hasSandbox: () => true, hasBalancer: () => true, serviceId: "" };
}

/** A service depends on its networks, on the sandboxes of its tasks, and on its part of its callers' load balancers. */
function serviceScope(wanted: WantedState, serviceId: string): ObservedScope {
  const isOwn = (one: { readonly serviceId: string }): boolean => one.serviceId === serviceId;
  const ownIds = new Set([...wanted.tasks.values()].filter(isOwn).map(({ id }) => id));
  const networkIds = new Set([
    ...[...wanted.rows.services.values()].filter(isOwn).map(({ networkId }) => networkId),
    ...[...ownIds].flatMap((id) => networksOf(wanted, id)),
  ]);
  const hasNetwork = (id: string): boolean => networkIds.has(id);
  const hasBalancer = (id: string): boolean => networksOf(wanted, id).some(hasNetwork);
  const hasSandbox = (id: string): boolean => ownIds.has(id) || (id === INGRESS_SANDBOX && hasBalancer(id));
  return { isWhole: false, hasNetwork, hasSandbox, hasBalancer, serviceId };
}

function networksOf({ ingress, tasks }: WantedState, sandboxId: string): readonly string[] {
  if (sandboxId === INGRESS_SANDBOX) return ingress ? [ingress.networkId] : [];
  return tasks.get(sandboxId)?.attachments.map(({ networkId }) => networkId) ?? [];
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
 * Filters the items of the namespaces in a request's scope. The rules of published ports concern the ingress network.
 * Other objects of the host and of the sandboxes concern every network.
 */
export function concerns(item: ObservedItem, request: ObserveRequest, wanted: WantedState): boolean {
  if (!isAsked(item, request)) return false;
  if (request.networkId === "" || item.networkId !== "") return true;
  const encryption = ENCRYPTION_OF_KIND.get(item.kind);
  if (encryption) return wanted.networks.get(request.networkId)?.encryption === encryption;
  return item.kind !== "filter" || !PORT_RULE.test(item.key) || wanted.ingress?.networkId === request.networkId;
}

/** Returns false for an object of another service, or of another network. */
export function isAsked(owner: Pick<ObservedItem, "serviceId" | "networkId">, request: ObserveRequest): boolean {
  const agree = (own: string, asked: string): boolean => own === "" || asked === "" || own === asked;
  return agree(owner.serviceId, request.serviceId) && agree(owner.networkId, request.networkId);
}
