/** Rows and entries for the tests of NetworkDB. */
import { macFromAddress } from "../../../../overlay/mac-address.js";
import type { TaskRow } from "../../../../src/agent/cluster-view.js";
import type { TableChange } from "../../../../src/agent/gossip/networkdb/messages.js";
import { entriesOf, tablesOf } from "../../../../src/agent/gossip/networkdb/tables.js";
import { Endpoint, EndpointState, ServiceRow } from "../../../../src/api/generated/tswarm/v1/link.js";

export const NETWORK = { id: "net", subnet: "10.0.1.0/24", ingress: true };
export const WEB = ServiceRow.create({
  serviceId: "web-id",
  networkId: "net",
  name: "web",
  virtualAddress: "10.0.1.2",
  aliases: ["site"],
  ports: [{ protocol: "udp", targetPort: 80, publishedPort: 8080 }],
});

/** Returns the row of a task of {@link WEB} at 10.0.1.NUMBER. */
export function taskRow(nodeId: string, number: number, more: Partial<Endpoint> = {}): TaskRow {
  const address = `10.0.1.${number}`;
  const endpoint = Endpoint.create({
    id: `task${number}/net`,
    nodeId,
    networkId: "net",
    taskId: `task${number}`,
    taskName: `web.1.task${number}`,
    serviceId: WEB.serviceId,
    address,
    mac: macFromAddress(address),
    tunnelAddress: "192.168.0.9",
    revision: 1,
    state: EndpointState.ENDPOINT_ACTIVE,
    ...more,
  });
  return { endpoint, service: endpoint.serviceId === "" ? undefined : WEB };
}

/** Returns the entries that a member has for rows, in the tables of its kind. */
export function changesOf(nodeName: string, rows: readonly TaskRow[], lTime = 1): TableChange[] {
  return entriesOf(nodeName, NETWORK, rows)
    .filter(({ tableName }) => tablesOf(nodeName).includes(tableName))
    .map((entry) => ({ kind: "table", ...entry, lTime, nodeName, networkId: "net", residualReapTime: 0 }));
}
