/** Says where a node sends the connections to a port of the routing mesh, from the wanted state. */
import type { Family } from "../../../../ipvs/family.js";
import { rowPorts } from "../../../model/ports/publish-rows.js";
import type { MeshPort, PortBackend } from "../data-plane/data-plane-protocol.js";
import { serviceKey } from "../rows/row-table.js";
import { key6Of, SharedDestinations, transportProtocol } from "../wanted/virtual-services.js";
import type { WantedState } from "../wanted/wanted-state.js";

const ADDRESS_OF = { ip: "address", ip6: "address6" } as const satisfies Record<Family, string>;

/** Leaves out the tasks that get no connections, unless that is because their tunnel is broken. */
export function portBackends(
  wanted: WantedState,
  nodeId: string,
  { protocol, port, family }: MeshPort,
): readonly PortBackend[] {
  const { rows } = wanted;
  const row = [...rows.services.values()].find((one) =>
    rowPorts(one).some((own) => own.publishedPort === port && transportProtocol(own.protocol) === protocol),
  );
  if (!row) return [];
  const key = serviceKey(row);
  const shared = new SharedDestinations(rows, nodeId);
  const [id, destinations] = family === "ip" ? [key, shared.of(key)] : [key6Of(key), shared.of6(key)];
  const direct = protocol === "tcp" ? wanted.direct.get(id)?.direct : undefined;
  const tasks = new Map([...rows.endpointsOfService(key).values()].map((task) => [task[ADDRESS_OF[family]], task]));
  const encryption = wanted.networks.get(row.networkId)?.encryption;
  return destinations
    .filter(({ weight, isUnreachable }) => weight > 0 || isUnreachable)
    .map(({ address, weight }) => ({
      taskId: tasks.get(address)!.taskId,
      nodeId: tasks.get(address)!.nodeId,
      getsConnections: weight > 0,
      directAddress: direct?.get(address) ?? "",
      encryption,
    }));
}
