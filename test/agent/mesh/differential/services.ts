/** One service for each way to publish a port. Clients call the first host. The mesh's services have a task on each. */
import { macFromAddress } from "../../../../overlay/mac-address.js";
import { pairedIpv6 } from "../../../../overlay/paired-ipv6.js";
import type { DataPlaneChange } from "../../../../src/agent/network/data-plane/data-plane-protocol.js";
import type { LocalTask } from "../../../../src/agent/network/local-task.js";
import type { NetworkFacts } from "../../../../src/agent/network/network-facts.js";
import { Service as StoredService } from "../../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { EndpointKind, EndpointState } from "../../../../src/api/generated/tswarm/v1/link.js";
import { ALLOW_FROM_LABEL } from "../../../../src/model/network/allow-lists.js";
import { PROTOCOLS } from "../../../../src/model/ports/ports.js";
import { meshPortFields } from "../../../../src/model/ports/publish-rows.js";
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

/** Which of a mesh service's tasks serve, and whether it prefers the one on the called host. */
export interface Placement {
  readonly tasks: "remote" | "local" | "both";
  readonly prefersSameNode: boolean;
  /** The list of clients of every service. */
  readonly allowFrom?: string;
}

const isInMesh = (name: ServiceName): boolean => !("isHostMode" in SERVICES[name]);

/** Returns the hosts that have a task of the service. Its sandbox has the service's name. */
export function hostsOf({ hosts }: MeshHosts, name: ServiceName): readonly MeshHost[] {
  return isInMesh(name) ? hosts : hosts.slice(0, 1);
}

const addressOf = (name: ServiceName, at: number): string => `10.0.0.${(SERVICES[name].port % 100) + 100 * at}`;

export function taskOf(name: ServiceName, at: number): LocalTask {
  const { port, isHostMode, traits }: Service = SERVICES[name];
  const ports = (["tcp", "udp"] as const).map((protocol) => ({
    protocol,
    targetPort: TARGET_PORT,
    publishedPort: port,
  }));
  const addressPrefix = `${addressOf(name, at)}/24`;
  const six = traits?.hasNativePorts && { addressPrefix6: pairedIpv6(addressPrefix) };
  const publishing = isHostMode
    ? { attachments: [], ingressPorts: [], hostPorts: ports }
    : { attachments: [{ networkId: INGRESS.id, addressPrefix, ...six }], ingressPorts: ports, hostPorts: [] };
  return { id: name, name, slot: 1, serviceId: name, serviceName: name, hostname: name, ...publishing, ...traits };
}

let revision = 0;

export function rowsOf(mesh: MeshHosts, { tasks, prefersSameNode, allowFrom }: Placement): DataPlaneChange {
  const networkId = INGRESS.id;
  revision++;
  const placed = ({ nodeId, host, facts }: MeshHost, address: string) => {
    const wireguardKey = Buffer.from(facts.wireguardKey ?? "", "base64");
    const mac = macFromAddress(address);
    return { id: address, nodeId, networkId, address, mac, tunnelAddress: host.address, wireguardKey, revision };
  };
  const gateway = { kind: EndpointKind.ENDPOINT_INGRESS_GATEWAY, state: EndpointState.ENDPOINT_CONNECTED };
  const endpoints = mesh.hosts.map((host, at) =>
    endpoint({ ...placed(host, `10.0.0.${2 + at}`), ...gateway, serviceId: "" }),
  );
  const services = SERVICE_NAMES.filter(isInMesh).map((name) => {
    const { ingressPorts, hasNativePorts: hasNativeIpv6 } = taskOf(name, 0);
    for (const [at, host] of mesh.hosts.entries()) {
      const address6 = hasNativeIpv6 ? pairedIpv6(addressOf(name, at)) : "";
      const serves = tasks !== (at === 0 ? "remote" : "local");
      const state = serves ? EndpointState.ENDPOINT_ACTIVE : EndpointState.ENDPOINT_CONNECTED;
      endpoints.push(endpoint({ ...placed(host, addressOf(name, at)), serviceId: name, address6, state }));
    }
    const ports = ingressPorts.map((port) => ({ ...port, name: "", protocol: PROTOCOLS[port.protocol] }));
    const labels = allowFrom === undefined ? {} : { [ALLOW_FROM_LABEL]: allowFrom };
    // One list is about the ports of all services, and would close all if it named any that this one lacks.
    const all = Object.values(SERVICES).flatMap(({ port }) => ports.map((one) => ({ ...one, publishedPort: port })));
    const fields = meshPortFields(
      StoredService.fromPartial({ spec: { annotations: { labels }, endpoint: { ports: all } }, endpoint: { ports } }),
    );
    const row = { serviceId: name, name, networkId, virtualAddress: "" };
    return serviceRow({ ...row, ...fields, hasNativeIpv6, prefersSameNode });
  });
  return { kind: "rows", update: update({ revision, endpoints, services }) };
}

/** Returns whether a request to the first host may reach a service's task on a host. */
export function mayReach(name: ServiceName, at: number, { tasks, prefersSameNode }: Placement): boolean {
  if (!isInMesh(name)) return true;
  return at === 0 ? tasks !== "remote" : tasks === "remote" || (tasks === "both" && !prefersSameNode);
}

/** Only the called host has to know. */
export function place(mesh: MeshHosts, placement: Placement): Promise<void> {
  return mesh.hosts[0]!.change(rowsOf(mesh, placement));
}

export async function publishServices(mesh: MeshHosts, encryption: NetworkFacts["encryption"]): Promise<void> {
  for (const [at, host] of mesh.hosts.entries()) {
    await host.change(
      { kind: "network-keys", distributed: KEYS },
      { kind: "networks", networks: [{ ...INGRESS, encryption }] },
      { kind: "ingress", ingress: { networkId: INGRESS.id, addressPrefix: `10.0.0.${2 + at}/24` } },
      ...SERVICE_NAMES.flatMap((name) =>
        hostsOf(mesh, name).includes(host) ? { kind: "task" as const, task: taskOf(name, at) } : [],
      ),
      rowsOf(mesh, { tasks: "remote", prefersSameNode: false }),
      { kind: "restored" },
    );
    // The engine and the VPN client add their links once the task starts.
    ip(host.host.namespace, 4, `link add name lan0 link eth0 netns ${host.sandbox("macvlan")} type macvlan`);
    const lan = [
      "link set lan0 up",
      `address add 192.168.99.${200 + at}/24 dev lan0`,
      "route add default via 192.168.99.1",
    ];
    ip(host.sandbox("macvlan"), 4, ...lan);
    await host.change(
      { kind: "task", task: taskOf("macvlan", at) },
      { kind: "task", task: { ...taskOf("vpn", at), isHandedOver: true } },
    );
    const tunnel = ["link add name tun0 up type bridge", "address add 10.8.0.2/24 dev tun0"];
    ip(host.sandbox("vpn"), 4, ...tunnel, "route replace default via 10.8.0.1");
  }
  await mesh.hosts[0]!.startRelay();
}
