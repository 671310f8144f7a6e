/** Reads this host's firewall, its published ports and its bridges. It changes nothing. */
import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { type Ruleset, readRuleset } from "../../../../netns/host-firewall/firewalls.js";
import { nftRuleTexts } from "../../../../netns/host-firewall/nftables-text.js";
import { findIptables } from "../../../../netns/packet-filter/iptables-command.js";
import { nftablesGeneration, tableNames } from "../../../../netns/packet-filter/iptables-read.js";
import { PacketFilterError } from "../../../../netns/packet-filter/rules.js";
import { GATEWAY_BRIDGE } from "../../../../overlay/names.js";
import { BRIDGE_SUBNETS } from "../../../agent/network/gateway-addresses.js";
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_PublishMode as PublishMode } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { attempt } from "../../../async/attempt.js";
import { interfaceAddresses } from "../../../firewall/native-ports.js";
import { readIfExists } from "../../../host/missing-file.js";
import { TASK_LABEL } from "../../../model/labels/spec-labels.js";
import { bareAddress } from "../../../model/network/address.js";
import { ALLOW_FROM_LABEL } from "../../../model/network/allow-lists.js";
import { networkOfNode, predefinedNetwork } from "../../../model/network/node-local-networks.js";
import { asksForNativeIpv6 } from "../../../model/ports/native-ipv6.js";
import { PROTOCOLS } from "../../../model/ports/ports.js";
import { allowedHosts } from "../../bound-volumes.js";
import type { Survey } from "../../survey.js";
import { askEngine, type ThisHost } from "../../this-host.js";
import { futureGateway } from "../gateway.js";
import { type Bridge, DOCKER_BRIDGE, type FirewallFacts, type PublishedPort } from "./facts.js";
import { hasEngineRules, publishedByMesh, servedMeshPorts } from "./mesh-ports.js";
import { sandboxAddress } from "./port-changes.js";

interface EngineNetwork {
  readonly Name: string;
  readonly Id: string;
  readonly EnableIPv6: boolean;
  readonly IPAM: { readonly Config: readonly { readonly Subnet: string }[] | null };
  readonly Options: Readonly<Record<string, string>> | null;
  readonly Containers: Readonly<Record<string, { readonly IPv4Address: string }>> | null;
}

interface ListedContainer {
  readonly Id: string;
  readonly Labels: Readonly<Record<string, string>> | null;
  readonly Ports:
    | readonly { IP?: string; PublicPort?: number; PrivatePort: number; Type: PublishedPort["protocol"] }[]
    | null;
}

/** A network of the engine with its bridge. */
type Attachment = Bridge & { readonly network: EngineNetwork };

/** Files and folders in which programs of the host admit clients by address. */
const ACCESS_FILES = [
  ...["/etc/postgresql/*/*", "/var/lib/pgsql/data", "/var/lib/pgsql/*/data"].map((folder) => `${folder}/pg_hba.conf`),
  ...["nginx.conf", "conf.d/*", "sites-enabled/*"].map((name) => `/etc/nginx/${name}`),
  "/etc/hosts.allow",
  "/etc/exports",
  "/etc/postfix/main.cf",
  "/etc/fail2ban/jail.local",
  "/etc/unbound/unbound.conf.d/*",
];
const MAX_FILES = 1000;
const MAX_FILE_BYTES = 1024 * 1024;

/** @param survey undefined on a worker, whose engine knows only the ports that have a task @throws PacketFilterError, NetlinkError, ClientError */
export async function observeFirewall(host: ThisHost, survey: Survey | undefined): Promise<FirewallFacts> {
  const { rules, hostAddresses } = observeKernel(GATEWAY_BRIDGE);
  const [oldBridge, engineBridge, containers] = await Promise.all([
    bridgeOf(host, DOCKER_BRIDGE),
    bridgeOf(host, "bridge"),
    askEngine<readonly ListedContainer[]>(host.engine, "/containers/json"),
  ]);
  // The engine publishes the ports of a task that has asked for one of the node's networks, also under tswarm.
  const staying = new Set(survey?.tasks.filter(networkOfNode).map(({ id }) => id));
  const tasks = containers.filter(({ Labels }) => Labels?.[TASK_LABEL] && !staying.has(Labels[TASK_LABEL]));
  const isOnDefault = tasks.some(({ Id }) => engineBridge?.network.Containers?.[Id]);
  const ofHostMode = [
    ...[oldBridge, engineBridge].flatMap((bridge) =>
      bridge ? tasks.flatMap((task) => portsOfTask(task, bridge)) : [],
    ),
    ...(survey && oldBridge ? hostModePorts(survey, host.nodeId, oldBridge, engineBridge) : []),
  ];
  const ports = [
    ...ofHostMode.map((port) => (hasEngineRules(rules.ip) ? port : { ...port, today: undefined })),
    ...(oldBridge ? meshPorts(host, survey, rules.ip, oldBridge) : []),
  ].map((port) => (hasIpv6Label(survey, port) ? { ...port, hasIpv6Label: true } : port));
  // Another finding refuses a host without a free subnet.
  const { subnet = BRIDGE_SUBNETS[0]! } = await futureGateway(host);
  return {
    rules,
    hostAddresses,
    // What the host itself knows about a port comes first, and is kept.
    ports: [...new Map(ports.toReversed().map((one) => [`${one.port}/${one.protocol}`, one])).values()].reverse(),
    oldBridge,
    defaultBridge: isOnDefault ? engineBridge : undefined,
    newBridge: { name: GATEWAY_BRIDGE, subnet },
    files: accessFiles(),
  };
}

/** Reads the network namespace that the calling thread is in. @throws PacketFilterError, NetlinkError */
export function observeKernel(bridge: string): Pick<FirewallFacts, "rules" | "hostAddresses"> {
  for (const flavour of nftablesGeneration() === undefined ? (["legacy"] as const) : (["nft", "legacy"] as const)) {
    const found = findIptables(flavour);
    const hasRules = (["ip", "ip6"] as const).some((family) => tableNames(flavour, family).has("filter"));
    if (hasRules && typeof found === "string") throw new PacketFilterError(found);
  }
  return {
    rules: { ip: readRuleset("ip", bridge, nftRuleTexts), ip6: readRuleset("ip6", bridge, nftRuleTexts) },
    hostAddresses: interfaceAddresses(bridge),
  };
}

async function bridgeOf({ engine }: ThisHost, name: string): Promise<Attachment | undefined> {
  const listed = await askEngine<readonly EngineNetwork[]>(engine, "/networks");
  // A swarm has a network "bridge" of its own, without a subnet.
  const subnetOf = ({ IPAM }: EngineNetwork) => IPAM.Config?.find(({ Subnet }) => !Subnet.includes(":"))?.Subnet;
  const found = listed.find((network) => network.Name === name && subnetOf(network));
  if (!found) return undefined;
  const network = await askEngine<EngineNetwork>(engine, `/networks/${found.Id}`);
  const link = network.Options?.["com.docker.network.bridge.name"] ?? `br-${found.Id.slice(0, 12)}`;
  return { name: link, subnet: subnetOf(found)!, network };
}

function portsOfTask({ Id, Ports }: ListedContainer, { name, network }: Attachment): readonly PublishedPort[] {
  const address = network.Containers?.[Id]?.IPv4Address;
  return (Ports ?? []).flatMap(({ PublicPort: port, PrivatePort: targetPort, Type: protocol }) => {
    if (!address || !port) return [];
    // On a bridge with IPv6 the engine forwards such clients, so that other rules apply to them than to a listener.
    const hasIpv6 = !network.EnableIPv6 && Ports!.some(({ IP, PublicPort }) => PublicPort === port && IP === "::");
    return {
      protocol,
      port,
      targetPort,
      hasIpv6,
      today: { link: name, address: bareAddress(address), port: targetPort },
    };
  });
}

function hasIpv6Label(survey: Survey | undefined, { protocol, port }: PublishedPort): boolean {
  return (survey?.services ?? []).some(
    ({ spec, endpoint }) =>
      (asksForNativeIpv6(spec) || spec?.annotations?.labels[ALLOW_FROM_LABEL] !== undefined) &&
      endpoint?.ports.some((one) => one.publishedPort === port && one.protocol === PROTOCOLS[protocol]),
  );
}

function meshPorts(
  { engineInfo }: ThisHost,
  survey: Survey | undefined,
  rules: Ruleset,
  bridge: Attachment,
): readonly PublishedPort[] {
  const { name: link, network } = bridge;
  const address = network.Containers?.["ingress-sbox"]?.IPv4Address;
  const mesh = {
    engineInfo,
    rules,
    network,
    sandbox: { link, address: bareAddress(address ?? sandboxAddress(bridge)) },
  };
  // Without a sandbox, its usual address may be that of a container.
  const served = address ? servedMeshPorts(mesh) : [];
  const ofServices = (survey?.services ?? []).flatMap((service) => portsIn(service, PublishMode.INGRESS));
  return [...served, ...ofServices].map((port) => publishedByMesh(mesh, port));
}

/** Lists the ports of the services that may run here, also if they do not now. */
function hostModePorts(
  survey: Survey,
  nodeId: string,
  gateway: Attachment,
  engineBridge: Attachment | undefined,
): readonly PublishedPort[] {
  const predefined = new Set(survey.networks.filter(predefinedNetwork).map(({ id }) => id));
  return survey.services.flatMap((service) =>
    portsIn(service, PublishMode.HOST).flatMap((port) => {
      if (service.spec?.task?.networks.some(({ target }) => predefined.has(target))) return [];
      if (!allowedHosts(service, survey).some(({ id }) => id === nodeId)) return [];
      const isOnOverlay = service.spec?.task?.networks.length || service.endpoint?.virtualIps.length;
      const bridge = isOnOverlay ? gateway : (engineBridge ?? gateway);
      const today = { link: bridge.name, address: sandboxAddress(bridge), port: port.targetPort };
      return { ...port, hasIpv6: !bridge.network.EnableIPv6, today };
    }),
  );
}

function portsIn(
  { endpoint }: Service,
  mode: PublishMode,
): readonly Pick<PublishedPort, "protocol" | "port" | "targetPort">[] {
  return (endpoint?.ports ?? []).flatMap(({ publishMode, publishedPort: port, targetPort, ...config }) => {
    const protocol = (["tcp", "udp", "sctp"] as const).find((name) => PROTOCOLS[name] === config.protocol)!;
    return publishMode === mode && port !== 0 ? { protocol, port, targetPort } : [];
  });
}

function accessFiles(): ReadonlyMap<string, string> {
  const expand = (pattern: string): readonly string[] => {
    const [folder = "", ...rest] = pattern.split("*");
    if (rest.length === 0) return [pattern];
    return (attempt(() => readdirSync(folder)) ?? []).flatMap((name) =>
      expand(join(folder, name.replaceAll("*", "")) + rest.join("*")),
    );
  };
  const isReadable = (path: string) => {
    const stats = attempt(() => statSync(path));
    return stats?.isFile() && stats.size <= MAX_FILE_BYTES;
  };
  const paths = ACCESS_FILES.flatMap(expand).slice(0, MAX_FILES).filter(isReadable);
  return new Map(paths.map((path) => [path, attempt(() => readIfExists(path)) ?? ""]));
}
