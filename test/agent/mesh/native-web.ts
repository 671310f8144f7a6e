/** Makes the ports of the service of web-mesh.ts native, while it runs. */
import type { ExecutionContext } from "ava";
import { pairedIpv6 } from "../../../overlay/paired-ipv6.js";
import type { FabricHost } from "../../../scripts/fabric/host-fabric.js";
import type { LocalTask } from "../../../src/agent/network/local-task.js";
import { EndpointState, ItemState, type RowUpdate } from "../../../src/api/generated/tswarm/v1/link.js";
import { ask } from "./ask.js";
import type { MeshHosts } from "./mesh-hosts.js";
import { rows, SOURCE, WEB } from "./web-mesh.js";

export const BOTH_ACTIVE = [EndpointState.ENDPOINT_ACTIVE, EndpointState.ENDPOINT_ACTIVE];

/** The tasks also publish UDP in host mode. */
export const NATIVE_WEB: readonly LocalTask[] = WEB.map(({ attachments: [ingress, ...others], ...task }) => ({
  ...task,
  attachments: [{ ...ingress!, addressPrefix6: pairedIpv6(ingress!.addressPrefix) }, ...others],
  hostPorts: [...task.hostPorts, { protocol: "udp", targetPort: 80, publishedPort: 8081 }],
  hasNativePorts: true,
}));

/** Returns a host's address on the fabric: 2001:db8::11 for 192.168.99.11. */
export function address6({ address }: FabricHost): string {
  return `2001:db8::${address.split(".")[3]}`;
}

export function nativeRows(hosts: MeshHosts, states: readonly EndpointState[], revision: number): RowUpdate {
  const plain = rows(hosts, states, revision);
  const isOfPorts = (row: { readonly serviceId: string; readonly networkId: string }) =>
    row.serviceId === "web" && row.networkId === "ingress";
  return {
    ...plain,
    endpoints: plain.endpoints.map((row) => (isOfPorts(row) ? { ...row, address6: pairedIpv6(row.address) } : row)),
    services: plain.services.map((row) => (isOfPorts(row) ? { ...row, hasNativeIpv6: true } : row)),
  };
}

/** Gives the hosts IPv6 addresses, and the tasks their native ports and servers for them. The rows have revision 2. */
export async function makeNative(hosts: MeshHosts): Promise<void> {
  for (const host of hosts.fabric.hosts) {
    hosts.run(host.namespace, ["ip", "address", "add", `${address6(host)}/64`, "dev", "eth0", "nodad"]);
  }
  await Promise.all(
    hosts.hosts.map(async (host, index) => {
      const task = NATIVE_WEB[index]!;
      await host.change({ kind: "task", task }, { kind: "rows", update: nativeRows(hosts, BOTH_ACTIVE, 2) });
      const server = [process.execPath, `${SOURCE}/echo-server.mjs`, task.name, "80", "::", "only"];
      await hosts.serve(host.inSandbox(task.id, server));
    }),
  );
}

/** Checks that both tasks see an IPv6 client's own address through each host, and that no kernel has drift. */
export async function allAnswerNatively(t: ExecutionContext, { hosts, client }: MeshHosts): Promise<void> {
  const own = address6(client);
  for (const [index, node] of hosts.entries()) {
    for (const protocol of ["tcp", "udp"]) {
      const what = `${protocol} by ${node.host.name}`;
      const answers = await ask(client.namespace, protocol, address6(node.host), 8080, 4);
      t.deepEqual([...new Set(answers)].sort(), [`web.1 ${own}`, `web.2 ${own}`], what);
      const direct = await ask(client.namespace, protocol, address6(node.host), 8081, 1);
      t.deepEqual(direct, [`web.${index + 1} ${own}`], `${what} in host mode`);
    }
    const { items } = await node.observe();
    t.deepEqual(
      items.filter(({ state }) => state !== ItemState.ITEM_PRESENT),
      [],
    );
  }
}
