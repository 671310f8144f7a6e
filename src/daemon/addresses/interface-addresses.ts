/** Lists the addresses on which this node can publish ports. */
import { networkInterfaces } from "node:os";
import { GATEWAY_BRIDGE } from "../../../overlay/names.js";
import { type InterfaceAddress, isInterface } from "../../model/ports/host-address.js";

/** Leaves out what comes and goes with tasks and containers, since each change is a write to the cluster: link-local addresses, and the gateway bridges. */
export function interfaceAddresses(): readonly InterfaceAddress[] {
  return Object.entries(networkInterfaces()).flatMap(([label, addresses = []]) => {
    // An IPv4 address may have a label, such as eth0:1.
    const interfaceName = label.split(":")[0]!;
    if (!isInterface(interfaceName) || [GATEWAY_BRIDGE, "docker0"].includes(interfaceName)) return [];
    return addresses.filter(({ scopeid }) => !scopeid).map(({ address }) => ({ interfaceName, address }));
  });
}
