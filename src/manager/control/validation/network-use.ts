/** This module checks what services can do on the networks that every node has by itself. */
import type { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { isLanNetwork } from "../../../model/network/lan-networks.js";
import { predefinedNetwork } from "../../../model/network/node-local-networks.js";
import { containerOf } from "../../../model/workload.js";
import { invalidArgument, unimplemented } from "../../../rpc/status-error.js";
import type { StoreReader } from "../../../store/tables.js";
import { isAllocated } from "../../allocator/published-ports.js";

/**
 * Validates a service's use of a predefined node-local network, such as `host`.
 * @param spec must name its networks by id
 * @throws StatusError: INVALID_ARGUMENT, or UNIMPLEMENTED for what only Docker's engines support
 */
export function checkNodeLocalUse({ task, endpoint, networks: older }: ServiceSpec, read: StoreReader): void {
  const ids = new Set([...(task?.networks ?? []), ...older].map(({ target }) => target));
  const [name] = [...ids].flatMap((id) => predefinedNetwork(read.get("network", id)) ?? []);
  const container = containerOf(task);
  const lan = [...ids].map((id) => read.get("network", id)?.spec).find(isLanNetwork);
  if (lan && !container) {
    throw unimplemented(
      `TaskSpec: only containers can be on the ${lan.driverConfig?.name} network ${lan.annotations?.name}`,
    );
  }
  if (name === undefined) return;
  if (!container) {
    throw unimplemented(
      `TaskSpec: only containers can be on network ${name}; this service runs processes, which have outbound access anyway; leave out the network`,
    );
  }
  const isShared = name === "host";
  const refuse = isShared ? invalidArgument : unimplemented;
  if (ids.size > 1) {
    const why = isShared
      ? "its containers use only the node's network stack"
      : `leave out the network ${name}, since containers on other networks already have outbound access`;
    throw refuse(`TaskSpec: a service on network ${name} cannot join other networks; ${why}`);
  }
  const sysctl = isShared && Object.keys(container.sysctls).find((one) => /^net[./]/.test(one));
  if (sysctl) throw invalidArgument(`ContainerSpec: sysctl "${sysctl}" not allowed in host network namespace`);
  if (endpoint?.ports.some(isAllocated)) {
    throw refuse(
      `EndpointSpec: a service on network ${name} cannot publish ports in ingress mode; ` +
        "publish the ports in host mode, or leave out the network",
    );
  }
}
