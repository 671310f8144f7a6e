/** Finds the ports that Docker's routing mesh serves on this host, and how. A worker's engine does not list them. */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { DOCKER_USER } from "../../../../netns/host-firewall/docker-user-plan.js";
import type { Ruleset } from "../../../../netns/host-firewall/firewalls.js";
import { wordAfter } from "../../../../netns/packet-filter/iptables-save.js";
import { attempt } from "../../../async/attempt.js";
import type { InterfaceAddress } from "../../../firewall/outcome.js";
import type { EngineInfo } from "../../this-host.js";
import { isEngineAtLeast, ORDINARY_MESH_PORTS } from "../engine-versions.js";
import { DOCKER_TABLE, type PublishedPort } from "./facts.js";

export type MeshPort = Pick<PublishedPort, "protocol" | "port">;

export interface Mesh {
  readonly engineInfo: Pick<EngineInfo, "ServerVersion" | "FirewallBackend">;
  readonly rules: Ruleset;
  /** The ingress sandbox on `docker_gwbridge`. */
  readonly sandbox: InterfaceAddress;
  /** The engine's description of that bridge. */
  readonly network: { readonly EnableIPv6: boolean; readonly Options: Readonly<Record<string, string>> | null };
}

const NFT_TRANSLATION = /\b(tcp|udp|sctp) dport (\d+) .*\bdnat (?:ip )?to ([\d.]+):/;
const BINDING_OPTION = "com.docker.network.bridge.host_binding_ipv4";

/** An engine with `"iptables": false` has none. */
export function hasEngineRules({ saved, native }: Ruleset): boolean {
  return (
    saved.some(({ tables }) => tables.get("filter")?.chains.has(DOCKER_USER)) ||
    native.some(({ table }) => table === DOCKER_TABLE)
  );
}

/** Reads the network namespace that the calling thread is in. A port may be listed twice. */
export function servedMeshPorts({ rules, sandbox }: Mesh): readonly MeshPort[] {
  const natChain = (name: string) => rules.saved.flatMap(({ tables }) => tables.get("nat")?.chains.get(name) ?? []);
  const isToSandbox = (words: readonly string[]) =>
    wordAfter(words, "--to-destination")?.startsWith(`${sandbox.address}:`);
  const ofIptables = [...natChain("DOCKER-INGRESS"), ...natChain("DOCKER")]
    .filter(isToSandbox)
    .map((words) => portOf(wordAfter(words, "-p"), wordAfter(words, "--dport")));
  const chains = rules.native.find(({ table }) => table === DOCKER_TABLE)?.chains;
  const ofNftables = [...(chains?.values() ?? [])].flat().flatMap(({ text }) => {
    const [, protocol, port, address] = NFT_TRANSLATION.exec(text) ?? [];
    return address === sandbox.address ? portOf(protocol, port) : [];
  });
  const ofProxies = (hasEngineRules(rules) ? [] : proxyArguments())
    .filter((words) => wordAfter(words, "-container-ip") === sandbox.address)
    .map((words) => portOf(wordAfter(words, "-proto"), wordAfter(words, "-host-port")));
  return [...ofIptables, ...ofNftables, ...ofProxies].filter(({ port }) => port > 0);
}

/** Says how clients reach a port of the mesh, also one that has no task now. The function is pure. */
export function publishedByMesh(
  { engineInfo, rules, sandbox, network }: Mesh,
  { protocol, port }: MeshPort,
): PublishedPort {
  const isOrdinary = isEngineAtLeast(engineInfo.ServerVersion, ORDINARY_MESH_PORTS);
  const hasProxy = engineInfo.FirewallBackend?.Info?.some(([name]) => name === "EnableUserlandProxy") ?? false;
  const isOnAllAddresses = (network.Options?.[BINDING_OPTION] ?? "0.0.0.0") === "0.0.0.0";
  return {
    protocol,
    port,
    targetPort: port,
    // On a bridge with IPv6 the engine forwards such clients to the sandbox, which balances only IPv4.
    hasIpv6: isOrdinary && hasProxy && isOnAllAddresses && !network.EnableIPv6,
    today: isOrdinary && !hasEngineRules(rules) ? undefined : { ...sandbox, port },
  };
}

function portOf(protocol: string | undefined, port: string | undefined): MeshPort {
  return { protocol: protocol as MeshPort["protocol"], port: Number(port) };
}

/** Returns the command line of each docker-proxy in this network namespace. Processes end at any time. */
function proxyArguments(): readonly (readonly string[])[] {
  const own = readlinkSync("/proc/thread-self/ns/net");
  return readdirSync("/proc").flatMap((pid) => {
    const words = attempt(() => readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0")) ?? [];
    const isProxy = words.includes("-host-port") && attempt(() => readlinkSync(`/proc/${pid}/ns/net`)) === own;
    return isProxy ? [words] : [];
  });
}
