/** One service for each way to publish a port. Clients call the first host, and the mesh's tasks run on the second. */
import { macFromAddress } from "../../../../overlay/mac-address.js";
import { pairedIpv6 } from "../../../../overlay/paired-ipv6.js";
import type { LocalTask } from "../../../../src/agent/network/local-task.js";
import type { NetworkFacts } from "../../../../src/agent/network/network-facts.js";
import { EndpointKind, EndpointState } from "../../../../src/api/generated/tswarm/v1/link.js";
import { endpoint, serviceRow, update } from "../../network/rows.js";
import type { MeshHost, MeshHosts } from "../mesh-hosts.js";
import { INGRESS } from "../web-mesh.js";
import { ip } from "./internet.js";

export const TARGET_PORT = 80;

export interface Service {
  readonly port: number;
  readonly isHostMode?: boolean;
  readonly traits?: Partial<LocalTask>;
}

export const SERVICES = {
  mesh: { port: 8080 },
  native: { port: 8081, traits: { hasNativePorts: true } },
  macvlan: { port: 8082, traits: { lan: { hasGateway: true } } },
  vpn: { port: 8083, traits: { administersNetwork: true } },
  host: { port: 8084, isHostMode: true },
  hostnative: { port: 8085, isHostMode: true, traits: { hasNativePorts: true } },
} satisfies Record<string, Service>;
export type ServiceName = keyof typeof SERVICES;
export const SERVICE_NAMES = Object.keys(SERVICES) as ServiceName[];

const KEYS = [1, 2, 3].map((lamportTime) => ({ lamportTime, key: Buffer.alloc(16, lamportTime) }));

export function hostOf({ hosts }: MeshHosts, name: ServiceName): MeshHost {
  return hosts["isHostMode" in SERVICES[name] ? 0 : 1]!;
}

const addressOf = (name: ServiceName): string => `10.0.0.${SERVICES[name].port % 100}`;

function taskOf(name: ServiceName): LocalTask {
  const { port, isHostMode, traits }: Service = SERVICES[name];
  const ports = (["tcp", "udp"] as const).map((protocol) => ({
    protocol,
    targetPort: TARGET_PORT,
    publishedPort: port,
  }));
  const addressPrefix = `${addressOf(name)}/24`;
  const six = traits?.hasNativePorts && { addressPrefix6: pairedIpv6(addressPrefix) };
  const publishing = isHostMode
    ? { attachments: [], ingressPorts: [], hostPorts: ports }
    : { attachments: [{ networkId: INGRESS.id, addressPrefix, ...six }], ingressPorts: ports, hostPorts: [] };
  return { id: name, name, slot: 1, serviceId: name, serviceName: name, hostname: name, ...publishing, ...traits };
}

export async function publishServices(mesh: MeshHosts, encryption: NetworkFacts["encryption"]): Promise<void> {
  const [first, second] = mesh.hosts as readonly [MeshHost, MeshHost];
  const networkId = INGRESS.id;
  const placed = ({ nodeId, host, facts }: MeshHost, address: string) => {
    const wireguardKey = Buffer.from(facts.wireguardKey ?? "", "base64");
    const mac = macFromAddress(address);
    return { id: address, nodeId, networkId, address, mac, tunnelAddress: host.address, wireguardKey };
  };
  const gateway = { kind: EndpointKind.ENDPOINT_INGRESS_GATEWAY, state: EndpointState.ENDPOINT_CONNECTED };
  const endpoints = mesh.hosts.map((host, at) =>
    endpoint({ ...placed(host, `10.0.0.${2 + at}`), ...gateway, serviceId: "" }),
  );
  const services = SERVICE_NAMES.filter((name) => hostOf(mesh, name) === second).map((name) => {
    const { ingressPorts, hasNativePorts: hasNativeIpv6 } = taskOf(name);
    const address6 = hasNativeIpv6 ? pairedIpv6(addressOf(name)) : "";
    endpoints.push(endpoint({ ...placed(second, addressOf(name)), serviceId: name, address6 }));
    const ports = ingressPorts.map((port) => ({ ...port, name: "" }));
    return serviceRow({ serviceId: name, name, networkId, virtualAddress: "", ports, hasNativeIpv6 });
  });
  for (const [at, host] of mesh.hosts.entries()) {
    await host.change(
      { kind: "network-keys", distributed: KEYS },
      { kind: "networks", networks: [{ ...INGRESS, encryption }] },
      { kind: "ingress", ingress: { networkId, addressPrefix: `10.0.0.${2 + at}/24` } },
      ...SERVICE_NAMES.flatMap((name) =>
        hostOf(mesh, name) === host ? { kind: "task" as const, task: taskOf(name) } : [],
      ),
      { kind: "rows", update: update({ revision: 1, endpoints, services }) },
      { kind: "restored" },
    );
  }
  // The engine and the VPN client add their links once the task starts.
  ip(second.host.namespace, 4, `link add name lan0 link eth0 netns ${second.sandbox("macvlan")} type macvlan`);
  const lan = ["link set lan0 up", "address add 192.168.99.200/24 dev lan0", "route add default via 192.168.99.1"];
  ip(second.sandbox("macvlan"), 4, ...lan);
  await second.change(
    { kind: "task", task: taskOf("macvlan") },
    { kind: "task", task: { ...taskOf("vpn"), isHandedOver: true } },
  );
  const tunnel = ["link add name tun0 up type bridge", "address add 10.8.0.2/24 dev tun0"];
  ip(second.sandbox("vpn"), 4, ...tunnel, "route replace default via 10.8.0.1");
  await first.startRelay();
}
