/** Refuses native ports that would not take effect. Only changes are checked. */
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import type { NodeDescription } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { IPV6_LABEL, isTswarmAgent } from "../../../../model/labels/node-labels.js";
import { namesByText } from "../../../../model/network/load-balancing.js";
import { nodeLocalDriver } from "../../../../model/network/node-local-networks.js";
import { hasNativeIpv6, hasNativeMeshPort, NATIVE_IPV6_LABEL } from "../../../../model/ports/native-ipv6.js";
import { serviceNetworks } from "../../../../model/service-spec.js";
import { failedPrecondition, invalidArgument } from "../../../../rpc/status-error.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import { hostnameOf } from "../../../calls/names.js";
import type { ServiceWrite } from "../../../control/hooks.js";

/**
 * A port of the routing mesh answers on every node, also on one that is down now. For a port in host mode, the scheduler chooses among the nodes that
 * have IPv6.
 * @throws StatusError (FAILED_PRECONDITION)
 */
export function checkNativeNodes({ spec, stored }: ServiceWrite, read: StoreReader): void {
  const isMesh = hasNativeMeshPort(spec);
  const has = isMesh ? hasNativeMeshPort : hasNativeIpv6;
  if (!has(spec) || has(stored?.spec)) return;
  const lacking = read.all("node").flatMap((node) => {
    const reason = node.description && whyLacking(node.description, isMesh);
    return reason ? [[hostnameOf(node), reason] as const] : [];
  });
  const parts = [...namesByText(lacking)].map(([reason, names]) => `on ${names} ${reason}`);
  if (parts.length === 0) return;
  throw failedPrecondition(`label ${NATIVE_IPV6_LABEL}: native ports are not available ${parts.join("; ")}`);
}

function whyLacking(description: NodeDescription, isMesh: boolean): string | undefined {
  if (!isTswarmAgent(description)) return '(Docker): run "tsctl migrate host" there';
  const support = description.engine?.labels[IPV6_LABEL];
  if (!isMesh || support === "balanced") return undefined;
  const lack = support === "none" ? "no IPv6 in its kernel, or too small an MTU" : "its load balancer has no IPv6";
  return `(${lack}): publish the ports with mode=host`;
}

/** @throws StatusError (INVALID_ARGUMENT) */
export function checkNativeNetworks({ spec, stored }: ServiceWrite, read: StoreReader): void {
  const known = engineNetworks(stored?.spec, read);
  const name = engineNetworks(spec, read).find((one) => !known.includes(one));
  if (name === undefined) return;
  throw invalidArgument(
    `label ${NATIVE_IPV6_LABEL}: native IPv6 ports cannot be used on the node-local network ${name}; ` +
      "leave out the label or the network",
  );
}

/** Returns the networks of a service with native ports on which the engine decides how its tasks answer. */
function engineNetworks(spec: ServiceSpec | undefined, read: StoreReader): readonly string[] {
  return (hasNativeIpv6(spec) ? serviceNetworks(spec) : []).flatMap(({ target }) => {
    const network = read.get("network", target) ?? read.find("network", "name", nameKey(target))[0];
    return network && nodeLocalDriver(network) !== undefined ? [network.spec?.annotations?.name ?? target] : [];
  });
}
