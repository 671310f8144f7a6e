/** Finds out who has the address that a standalone container asks for. The module is pure. */
import type { Network, NetworkAttachment } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { taskLabel } from "../../model/labels/task-label.js";
import { bareAddress, canonicalIp, formatIp, parseRange } from "../../model/network/address.js";
import type { StoreReader } from "../../store/tables.js";
import { hostnameOf, serviceName } from "../calls/names.js";
import { isOver, isWanted } from "../task-rules/task-life.js";

export interface AddressConflict {
  readonly text: string;
  /** Whether the holder may be about to release the address. Only its node knows whether a container still runs. */
  readonly mayEnd: boolean;
}

export function findAddressConflict(read: StoreReader, network: Network, address: string): AddressConflict | undefined {
  const isSame = (other: string) =>
    other !== "" && canonicalIp(bareAddress(other)) === canonicalIp(bareAddress(address));
  const holds = (one: NetworkAttachment) => one.network?.id === network.id && one.addresses.some(isSame);
  const conflict = (what: string, mayEnd = false): AddressConflict => ({
    text: `the address ${address} is ${what}; choose another address`,
    mayEnd,
  });
  if (reservedAddresses(network).some(isSame)) return conflict("the gateway or another reserved address");
  const node = read.all("node").find(({ attachments }) => attachments.some(holds));
  if (node) return conflict(`in use by node ${hostnameOf(node)}`);
  const service = read
    .all("service")
    .find(({ endpoint }) =>
      endpoint?.virtualIps.some(({ networkId, addr }) => networkId === network.id && isSame(addr)),
    );
  if (service) return conflict(`the virtual IP of service ${serviceName(service)}`);
  const task = read.find("task", "network", network.id).find((one) => !isOver(one) && one.networks.some(holds));
  if (!task) return undefined;
  const runtime = task.spec?.runtime;
  if (runtime?.$case !== "attachment") return conflict(`in use by task ${taskLabel(task)}`, !isWanted(task));
  const hostname = hostnameOf(read.get("node", task.nodeId));
  return conflict(`in use by container ${runtime.value.containerId.slice(0, 12)} on node ${hostname}`, true);
}

function reservedAddresses({ ipam }: Network): readonly string[] {
  return (ipam?.configs ?? []).flatMap(({ subnet, gateway, reserved }) => {
    const range = parseRange(subnet);
    if (!range) return [];
    const ends = range.family === 4 ? [range.first, range.last] : [range.first];
    return [gateway, ...Object.values(reserved), ...ends.map((value) => formatIp(range.family, value))];
  });
}
