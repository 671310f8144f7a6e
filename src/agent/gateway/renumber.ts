/** The steps of a change of the gateway bridge's subnet that the data plane does not take by itself. */
import { AF, kernelFamilies } from "../../../ipvs/family.js";
import { ConntrackSocket } from "../../../native-bindings/conntrack/index.js";
import { deleteLink, RouteSocket } from "../../../native-bindings/route/index.js";
import { gatewayPortName, sandboxNamespace } from "../../../overlay/names.js";
import { PAIRED_RANGE } from "../../../overlay/paired-ipv6.js";
import { overlaps, rangeOf } from "../../model/network/address.js";
import { GatewayAddresses, gatewayAddressesFile } from "../network/gateway-addresses.js";

/**
 * Saves the subnet, while no data plane runs. If the node had another one, the sandboxes lose their links to the
 * bridge, whose MAC addresses follow from the old addresses. The next data plane makes them again.
 */
export function useGatewaySubnet(stateDir: string, nodeId: string, subnet: string): void {
  const addresses = new GatewayAddresses(gatewayAddressesFile(stateDir), () => subnet);
  if (addresses.subnet === subnet) return;
  using socket = RouteSocket.open();
  for (const sandboxId of addresses.bySandbox.keys()) {
    const name = gatewayPortName(nodeId, sandboxNamespace(nodeId, sandboxId));
    if (socket.link({ name })) socket.execute(deleteLink({ name }));
  }
  addresses.reset(subnet);
}

/** Forgets the flows that the host translates to a former subnet. They would stay dead while their clients send. */
export function forgetFlowsTo(subnet: string): void {
  const former = [rangeOf(subnet)!, rangeOf(PAIRED_RANGE)!];
  using socket = ConntrackSocket.open();
  for (const family of kernelFamilies()) {
    socket.deleteMatching(
      ({ original, reply: { source } }) =>
        source !== original.destination && former.some((range) => overlaps(range, rangeOf(source)!)),
      { family: AF[family] },
    );
  }
}
