/** Finds the addresses that the gateway bridge has to avoid. The thread must be in the host's namespace. */
import { RouteSocket } from "../../../native-bindings/route/index.js";
import { MAIN_TABLE } from "../../../overlay/expected-objects.js";
import { GATEWAY_BRIDGE } from "../../../overlay/names.js";
import { readIfExists } from "../../host/missing-file.js";
import { bareAddress, overlaps, rangeOf } from "../../model/network/address.js";
import { type AddressUse, type GatewayHost, isSpecificRoute } from "../../model/network/gateway-subnet.js";
import { parseNameServers } from "../dns/resolv-conf.js";
import type { EngineClient } from "../engine/engine-client.js";
import { EngineAbsentError } from "../engine/engine-error.js";
import { savedGatewayAddresses } from "../network/gateway-addresses.js";
import { tcpPeers } from "../network/kernel/listening-ports.js";

interface ListedNetwork {
  readonly Name: string;
  readonly IPAM?: { readonly Config?: readonly { readonly Subnet?: string }[] | null };
}

interface PoolInfo {
  readonly DefaultAddressPools?: readonly { readonly Base: string; readonly Size: number }[] | null;
}

export const NO_ENGINE: GatewayHost = { uses: [], pools: [] };
/** The second file has the servers behind systemd's stub. */
const RESOLVER_FILES = ["/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"];

const isIpv4 = (prefix: string): boolean => rangeOf(prefix)?.family === 4;

/** Reads the engine's pools and networks. @throws EngineError for an engine that is there, but does not answer */
export async function observeEngine(engine: EngineClient, timeoutMs?: number): Promise<GatewayHost> {
  try {
    const [info, networks] = await Promise.all([
      engine.json<PoolInfo>({ path: "/info", timeoutMs }),
      engine.json<readonly ListedNetwork[] | null>({ path: "/networks", timeoutMs }),
    ]);
    const subnets = (networks ?? []).flatMap(({ Name: name, IPAM }) =>
      (IPAM?.Config ?? []).flatMap(({ Subnet: prefix = "" }) => (isIpv4(prefix) ? { name, prefix } : [])),
    );
    const docker = subnets.find(({ name }) => name === "docker_gwbridge");
    return {
      uses: subnets
        .filter((one) => one !== docker)
        .map(({ name, prefix }) => ({ prefix, what: `Docker's network ${name} (${prefix})` })),
      pools: (info.DefaultAddressPools ?? []).flatMap(({ Base: base, Size: size }) =>
        isIpv4(base) ? { base, size } : [],
      ),
      dockerSubnet: docker?.prefix,
    };
  } catch (error) {
    if (error instanceof EngineAbsentError) return NO_ENGINE;
    throw error;
  }
}

/** Adds the host's routes, name servers and peers to what the engine has said. @throws NetlinkError */
export function observeHost(engine: GatewayHost, stateDir: string | undefined): GatewayHost {
  using socket = RouteSocket.open();
  const bridge = socket.link({ name: GATEWAY_BRIDGE })?.index ?? -1;
  const dockerBridge = socket.link({ name: "docker_gwbridge" })?.index ?? -1;
  const routes = socket.routes().filter(({ type }) => type !== "broadcast" && type !== "throw");
  // The bridge of an engine that is stopped keeps its route.
  const dockerSubnet =
    engine.dockerSubnet ??
    routes.find((one) => one.linkIndex === dockerBridge && one.table === MAIN_TABLE)?.destination;
  const others = routes.filter(({ linkIndex, destination }) => linkIndex !== bridge && destination !== dockerSubnet);
  const own = routes.filter(({ linkIndex }) => linkIndex === bridge).map(({ destination }) => destination);
  const ownRanges = own.flatMap((one) => rangeOf(one) ?? []);
  const sandboxes = stateDir ? Object.values(savedGatewayAddresses(stateDir)) : [];
  const onBridge = new Set([...own, ...sandboxes].map(bareAddress));
  const machines = (kind: string, addresses: readonly string[]): readonly AddressUse[] =>
    addresses.flatMap((prefix) => (onBridge.has(prefix) ? [] : { prefix, what: `${kind} ${prefix}` }));
  const servers = RESOLVER_FILES.flatMap((file) => parseNameServers(readIfExists(file) ?? ""));
  // A client in the bridge's subnet never completes its handshake, so such a connection is that of a former task.
  const connected = tcpPeers("established").filter((peer) => !ownRanges.some((one) => overlaps(one, rangeOf(peer)!)));
  const uses: readonly AddressUse[] = [
    ...engine.uses,
    ...others
      .filter(({ destination }) => isSpecificRoute(destination))
      .map(({ destination: prefix, type, table }) => ({
        prefix,
        what: type === "local" ? `this host's address ${bareAddress(prefix)}` : `this host's route to ${prefix}`,
        // The longer prefix wins only within one table.
        isDivisible: table === MAIN_TABLE,
      })),
    ...machines(
      "the router",
      others.flatMap(({ gateway }) => gateway ?? []),
    ),
    ...machines(
      "the name server",
      servers.map(({ address }) => address),
    ),
    ...machines("the connected machine", connected),
    ...machines("the client", tcpPeers("half-open")),
  ];
  return { uses, pools: engine.pools, dockerSubnet };
}
