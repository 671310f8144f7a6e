/** The set-up of tests that follow packets: two hosts, a service of two tasks with published ports, and a client task. */
import { resolve } from "node:path";
import type { ExecutionContext } from "ava";
import { macFromAddress } from "../../../overlay/mac-address.js";
import type { LocalTask } from "../../../src/agent/network/local-task.js";
import type { NetworkFacts } from "../../../src/agent/network/network-facts.js";
import type { RowUpdate } from "../../../src/api/generated/tswarm/v1/link.js";
import {
  EndpointKind,
  EndpointState,
  ItemState,
  type ObservedItem,
  ServiceResolution,
} from "../../../src/api/generated/tswarm/v1/link.js";
import { BUILD } from "../../../src/host/installation.js";
import { endpoint, serviceRow, update } from "../network/rows.js";
import { ask } from "./ask.js";
import type { MeshHost, MeshHosts } from "./mesh-hosts.js";

export const SOURCE = resolve(BUILD, "../test/agent/mesh");
export const INGRESS: NetworkFacts = network("ingress", 4096, "10.0.0", true);
const SHOP: NetworkFacts = network("shop", 4097, "10.0.1", false);

function network(id: string, vni: number, base: string, ingress: boolean): NetworkFacts {
  return { id, name: id, vni, subnet: `${base}.0/24`, gatewayPrefix: `${base}.1/24`, internal: false, ingress };
}

/** The tasks web.1 on host 1 and web.2 on host 2, attached to `shop`. They publish 8080 → 80 on TCP and UDP; port 8081 of each host reaches its local task. */
export const WEB: readonly LocalTask[] = [1, 2].map((slot) => ({
  id: `web${slot}`,
  name: `web.${slot}`,
  slot,
  serviceId: "web",
  serviceName: "web",
  hostname: `web${slot}`,
  attachments: [
    { networkId: "ingress", addressPrefix: `10.0.0.1${slot}/24` },
    { networkId: "shop", addressPrefix: `10.0.1.1${slot}/24` },
  ],
  ingressPorts: (["tcp", "udp"] as const).map((protocol) => ({ protocol, targetPort: 80, publishedPort: 8080 })),
  hostPorts: [{ protocol: "tcp", targetPort: 80, publishedPort: 8081 }],
}));

/** The client task, which runs on host 1. */
const PROBE: LocalTask = {
  id: "probe",
  name: "probe.1",
  slot: 1,
  serviceId: "probe",
  serviceName: "probe",
  hostname: "probe",
  attachments: [{ networkId: "shop", addressPrefix: "10.0.1.20/24" }],
  ingressPorts: [],
  hostPorts: [],
};

export function rows(hosts: MeshHosts, states: readonly EndpointState[], revision: number): RowUpdate {
  const [first, second] = hosts.hosts as readonly [MeshHost, MeshHost];
  const owners = [first, second];
  const keyOf = ({ facts }: MeshHost) => ({ wireguardKey: Buffer.from(facts.wireguardKey ?? "", "base64") });
  const webRows = WEB.flatMap((task, index) =>
    task.attachments.map(({ networkId, addressPrefix }) => {
      const address = addressPrefix.replace("/24", "");
      return endpoint({
        id: `${task.id}/${networkId}`,
        nodeId: owners[index]!.nodeId,
        networkId,
        taskName: task.name,
        serviceId: "web",
        address,
        mac: macFromAddress(address),
        tunnelAddress: owners[index]!.host.address,
        ...keyOf(owners[index]!),
        state: states[index]!,
        revision,
      });
    }),
  );
  const gateways = owners.map((owner, index) =>
    endpoint({
      id: `${owner.nodeId}/ingress`,
      kind: EndpointKind.ENDPOINT_INGRESS_GATEWAY,
      nodeId: owner.nodeId,
      networkId: "ingress",
      serviceId: "",
      address: `10.0.0.${2 + index}`,
      mac: macFromAddress(`10.0.0.${2 + index}`),
      tunnelAddress: owner.host.address,
      ...keyOf(owner),
      state: EndpointState.ENDPOINT_CONNECTED,
      revision,
    }),
  );
  const probe = endpoint({
    id: "probe/shop",
    nodeId: first.nodeId,
    networkId: "shop",
    serviceId: "probe",
    address: "10.0.1.20",
    mac: macFromAddress("10.0.1.20"),
    tunnelAddress: first.host.address,
    ...keyOf(first),
    revision,
  });
  const ports = ["tcp", "udp"].map((protocol) => ({ protocol, targetPort: 80, publishedPort: 8080, name: "" }));
  return update({
    revision,
    endpoints: [...webRows, ...gateways, probe],
    services: [
      serviceRow({ serviceId: "web", networkId: "shop", virtualAddress: "10.0.1.2" }),
      serviceRow({ serviceId: "web", networkId: "ingress", virtualAddress: "", ports }),
      serviceRow({
        serviceId: "empty",
        networkId: "shop",
        name: "empty",
        virtualAddress: "10.0.1.3",
        resolution: ServiceResolution.SERVICE_VIP,
      }),
    ],
  });
}

/** Configures both data planes for the service and starts the tasks' servers. @param encryption applies to both networks */
export async function startWeb(hosts: MeshHosts, encryption?: NetworkFacts["encryption"]): Promise<void> {
  const networks = [INGRESS, SHOP].map((facts) => ({ ...facts, encryption }));
  const active = [EndpointState.ENDPOINT_ACTIVE, EndpointState.ENDPOINT_ACTIVE];
  await Promise.all(
    hosts.hosts.map((host, index) =>
      host.change(
        { kind: "restored" },
        { kind: "networks", networks },
        { kind: "ingress", ingress: { networkId: "ingress", addressPrefix: `10.0.0.${2 + index}/24` } },
        { kind: "task", task: WEB[index]! },
        ...(index === 0 ? [{ kind: "task" as const, task: PROBE }] : []),
        { kind: "rows", update: rows(hosts, active, 1) },
      ),
    ),
  );
  await Promise.all(
    hosts.hosts.map((host, index) =>
      hosts.serve(
        host.inSandbox(WEB[index]!.id, [process.execPath, `${SOURCE}/echo-server.mjs`, WEB[index]!.name, "80"]),
      ),
    ),
  );
}

/**
 * Checks that each host's published port answers, that a task reaches a virtual address, and that the first host's kernel has no drift.
 * @returns the items observed on the first host
 */
export async function allAnswer(t: ExecutionContext, { hosts, client }: MeshHosts): Promise<readonly ObservedItem[]> {
  const [first, second] = hosts as readonly [MeshHost, MeshHost];
  for (const { host } of [first, second]) {
    const answers = await ask(client.namespace, "tcp", host.address, 8080, 6);
    t.deepEqual([...new Set(answers)].sort(), [`web.1 ${client.address}`, `web.2 ${client.address}`]);
  }
  const fromProbe = await ask(first.sandbox("probe"), "udp", "10.0.1.2", 80, 6, { bytes: 1300 });
  t.deepEqual([...new Set(fromProbe)].sort(), ["web.1 10.0.1.20", "web.2 10.0.1.20"]);
  const { items } = await first.observe();
  t.deepEqual(
    items.filter(({ state }) => state !== ItemState.ITEM_PRESENT),
    [],
  );
  return items;
}
