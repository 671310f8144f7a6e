/** Follows a client of a published port through the host's routes and firewalls. Nothing is sent. */
import type { Family } from "../../../../ipvs/family.js";
import { listeningSockets, socketAddress } from "../../../../native-bindings/socket-diagnostics.js";
import { GATEWAY_BRIDGE } from "../../../../overlay/names.js";
import { pairedIpv6 } from "../../../../overlay/paired-ipv6.js";
import {
  type ClientWay,
  FollowClientRequest_Delivery as Delivery,
  type FollowClientRequest,
  type FollowClientResponse,
  type MeshBackend,
  type NativePort,
} from "../../../api/generated/tswarm/v1/probe.js";
import { TaskSample } from "../../../api/generated/tswarm/v1/task_traffic.js";
import { openingCommand } from "../../../firewall/outbound.js";
import {
  closingRule,
  isClosedByRule,
  outcomeOf,
  outcomeOfAnswers,
  type Path,
  ruleAgainstAnswers,
  unclearRules,
} from "../../../firewall/outcome.js";
import { canonicalIp, scopeOf } from "../../../model/network/address.js";
import { coversAddress } from "../../../model/ports/host-address.js";
import { PROTOCOLS } from "../../../model/ports/ports.js";
import { invalidArgument, notFound } from "../../../rpc/status-error.js";
import type { MeshPort } from "../../network/data-plane/data-plane-protocol.js";
import type { HostAddress } from "../../network/rules/host-uplinks.js";
import { INGRESS_SANDBOX } from "../../network/wanted/node-wanted.js";
import { hostFirewalls } from "./host-firewalls.js";
import { HostRoutes } from "./host-routes.js";

export interface FollowingNode {
  /** The host's interface that carries the tunnels. */
  readonly linkName?: string;
  /** Returns a sandbox's address on the gateway bridge. */
  readonly gatewayAddress?: (sandboxId: string) => string | undefined;
  /** Returns the rule for IPv4 for whose sake the relay refuses a client. */
  readonly relayRule?: (port: Path["port"], client: string) => string | undefined;
  readonly backendsOf?: (port: MeshPort) => Promise<readonly MeshBackend[]>;
}

const MAX_WAYS = 16;

/** Implements FollowClient. @throws StatusError, NetlinkError, PacketFilterError */
export async function answerFollowClient(
  request: FollowClientRequest,
  node: FollowingNode,
): Promise<FollowClientResponse> {
  const port = checkedPort(request);
  const { delivery, taskId } = request;
  const family = delivery === Delivery.FORWARDED ? familyOf(request.client) : "ip";
  const isOfMesh = delivery !== Delivery.LOCAL && taskId === "";
  const backends = isOfMesh
    ? await node.backendsOf?.({ protocol: port.protocol, port: port.publishedPort, family })
    : undefined;
  const client = request.isAnyClient ? exampleClient(request, node.linkName) : request.client;
  const { links, ways } = followClient({ ...request, client }, node.gatewayAddress, backends);
  const published = { protocol: port.protocol, port: port.publishedPort } as Path["port"];
  const rule = delivery === Delivery.RELAYED ? node.relayRule?.(published, client) : undefined;
  const ofRelay = { blockedBy: `${rule}, which the relay applies to IPv6 too`, isByRule: true, remedy: undefined };
  return {
    links,
    ways: rule ? ways.map((way) => ({ ...way, ...ofRelay })) : ways,
    client,
    mesh: backends && { backends },
    host: delivery === Delivery.LOCAL ? hostListeners(port) : undefined,
  };
}

/**
 * @param gatewayAddress returns a sandbox's address on the gateway bridge
 * @param backends for a port of the routing mesh
 * @throws StatusError, NetlinkError, PacketFilterError
 */
export function followClient(
  request: FollowClientRequest,
  gatewayAddress: FollowingNode["gatewayAddress"] = () => undefined,
  backends: readonly MeshBackend[] = [],
): FollowClientResponse {
  const { client, delivery, taskId } = request;
  const port = checkedPort(request);
  const sandbox = delivery === Delivery.LOCAL ? undefined : gatewayAddress(taskId || INGRESS_SANDBOX);
  if (!sandbox && delivery !== Delivery.LOCAL) {
    throw notFound(`${taskId ? "the task" : "the routing mesh"} has no address on ${GATEWAY_BRIDGE}`);
  }
  const family = familyOf(client);
  const usual = sandbox && family === "ip6" && delivery === Delivery.FORWARDED ? pairedIpv6(sandbox) : sandbox;
  const used = backends.filter(({ getsConnections }) => getsConnections);
  const byHop = Map.groupBy(used, ({ directAddress }) => directAddress || usual);
  using routes = new HostRoutes(family);
  using ofRelay = new HostRoutes("ip");
  const firewalls = hostFirewalls(family);
  const published = { protocol: port.protocol, port: port.publishedPort } as Path["port"];

  /** @param hop the address on the gateway bridge to which the host or its relay passes the connection */
  const follow = (hostAddress: HostAddress, hop: string | undefined): ClientWay => {
    const address = delivery === Delivery.FORWARDED ? hop : undefined;
    const target = address === undefined ? undefined : { link: GATEWAY_BRIDGE, address, port: port.targetPort };
    const path = { firewalls, hostAddress, port: published, target };
    const outcome = outcomeOf(path, client);
    const relayFault = delivery === Delivery.RELAYED ? ofRelay.toSandbox({ destination: hop! }) : undefined;
    return {
      ...hostAddress,
      routeFault: routes.between(client, hostAddress, address) ?? relayFault,
      blockedBy: outcome.state === "closed" ? closingRule(outcome) : (ruleAgainstAnswers(path, client) ?? ""),
      isByRule: isClosedByRule(outcome.state === "closed" ? outcome : outcomeOfAnswers(path, client)),
      unclearRules: unclearRules(outcome),
      stoppedTaskIds: byHop.get(hop)?.map((one) => one.taskId) ?? [],
      remedy: target ? undefined : openingCommand(path, client, client),
    };
  };
  const hops = used.length > 0 ? [...byHop.keys()] : [usual];
  const links = routes.linksOf(client);
  const called = calledAddresses(request, links, routes.addresses);
  return { links, ways: called.map((hostAddress) => worstOf(hops.map((hop) => follow(hostAddress, hop)))) };
}

/** The host chooses the hop anew for each connection, so a client fails if one hop does. */
function worstOf(ways: readonly ClientWay[]): ClientWay {
  const stopped = ways.filter(({ routeFault, blockedBy }) => routeFault || blockedBy);
  const worst = stopped[0] ?? ways.find((way) => way.unclearRules.length > 0) ?? ways[0]!;
  const stoppedTaskIds = stopped.length < ways.length ? stopped.flatMap((way) => way.stoppedTaskIds) : [];
  return { ...worst, stoppedTaskIds };
}

/** A host need not have a route to the internet, and a port may be open only in a VPN. */
function exampleClient(request: FollowClientRequest, usualLink: string | undefined): string {
  using routes = new HostRoutes(familyOf(request.client));
  const canCall = (client: string) => calledAddresses(request, routes.linksOf(client), routes.addresses).length > 0;
  return canCall(request.client) ? request.client : (routes.neighbours(usualLink).find(canCall) ?? request.client);
}

function hostListeners({ protocol, targetPort }: NativePort): TaskSample | undefined {
  if (protocol !== "tcp" && protocol !== "udp") return undefined;
  const sockets = listeningSockets(protocol).filter(({ port }) => port === targetPort);
  return TaskSample.create({
    listeners: sockets.map((one) => ({ ...one, protocol, address: socketAddress(one.address) })),
  });
}

function checkedPort({ client, port }: FollowClientRequest): NativePort {
  const isAddress = client === canonicalIp(client) && scopeOf(client) === "global";
  if (isAddress && port && Object.hasOwn(PROTOCOLS, port.protocol)) return port;
  throw invalidArgument(
    "cannot trace the client, because the request is invalid; specify a published port, and a client IP address that is not loopback or link-local",
  );
}

function familyOf(address: string): Family {
  return address.includes(":") ? "ip6" : "ip";
}

/** Pairs the links by which a client arrives with the addresses at which the port is open there. The function is pure. */
export function calledAddresses(
  { port, address: asked }: Pick<FollowClientRequest, "port" | "address">,
  links: readonly string[],
  addresses: readonly HostAddress[],
): readonly HostAddress[] {
  const only = port?.addresses ?? [];
  // The loopback has the addresses that float between hosts.
  const ways = links.flatMap((link) =>
    addresses
      .filter((own) => (asked ? own.address === asked : own.link === link || (own.link === "lo" && only.length > 0)))
      .map(({ address }) => ({ link, address })),
  );
  const isOpen = ({ link, address }: HostAddress): boolean =>
    only.length === 0 || only.some((one) => coversAddress(one, { interfaceName: link, address }));
  return ways.filter(isOpen).slice(0, MAX_WAYS);
}
