/** Refuses a driver for the cluster, or an algorithm for a service, that would not take effect. Only changes are checked. */
import type { ClusterSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import type { NodeDescription } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { LOAD_BALANCER_LABEL } from "../../../../model/labels/node-labels.js";
import {
  type Algorithm,
  algorithmOf,
  algorithmRemedy,
  driverChoiceOf,
  hasAlgorithm,
  namesByText,
  needsIpvs,
} from "../../../../model/network/load-balancing.js";
import { isDown } from "../../../../model/nodes/node-state.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { StoreReader } from "../../../../store/tables.js";
import { hostnameOf, serviceName } from "../../../calls/names.js";
import type { ServiceWrite } from "../../../control/hooks.js";
import { checkManagers } from "../../../docker-guards/docker-managers.js";

/**
 * Validates the cluster's choice of a driver. Whether a node's kernel has the driver shows only when the node tries it.
 * @param selfId this manager's node
 * @throws StatusError (FAILED_PRECONDITION)
 */
export function checkDriverChoice(
  read: StoreReader,
  spec: ClusterSpec,
  before: ClusterSpec | undefined,
  selfId = "",
): void {
  const choice = driverChoiceOf(spec);
  if (choice === driverChoiceOf(before)) return;
  if (choice !== "auto") checkManagers(read, selfId, "choosing the load balancer");
  if (choice === "ipvs") return;
  const services = read.all("service").filter((service) => needsIpvs(algorithmOf(service.spec)));
  for (const [algorithm, names] of namesByText(services.map((one) => [serviceName(one), algorithmOf(one.spec)]))) {
    const subject = choice === "auto" ? "the load balancer auto prefers nftables, which" : "the load balancer nftables";
    throw failedPrecondition(
      `${subject} does not support the algorithm ${algorithm} of service ${names}; ` +
        'first choose another algorithm with "tsctl service update --load-balancer-algorithm"',
    );
  }
}

/**
 * Validates a service's algorithm against the nodes that are not down. All of them count, because the caller's node balances, not the task's.
 * @throws StatusError (FAILED_PRECONDITION)
 */
export function checkAlgorithm({ spec, stored }: ServiceWrite, read: StoreReader): void {
  const algorithm = algorithmOf(spec);
  if (algorithm === "round-robin" || algorithm === algorithmOf(stored?.spec)) return;
  const lacking = read.all("node").flatMap((node) => {
    const reason = isDown(node) ? undefined : whyLacking(node.description, algorithm);
    return reason === undefined ? [] : [[hostnameOf(node), reason] as const];
  });
  const parts = [...namesByText(lacking)].map(([reason, names]) => `on ${names} ${reason}`);
  if (parts.length > 0) throw failedPrecondition(`the algorithm ${algorithm} is not available ${parts.join("; ")}`);
}

/** Returns why a node lacks the algorithm, with the remedy; undefined when it has it, has never registered, or balances nothing. */
function whyLacking(description: NodeDescription | undefined, algorithm: Algorithm): string | undefined {
  const driver = description?.engine?.labels[LOAD_BALANCER_LABEL];
  if (!description || driver === "none" || hasAlgorithm(description, algorithm)) return undefined;
  if (driver === undefined) return '(Docker): run "tsctl migrate host" there';
  return `(load balancer ${driver}): ${algorithmRemedy(algorithm, driver)}`;
}
