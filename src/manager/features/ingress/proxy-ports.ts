/**
 * Keeps the proxy and published ports from both taking port 80 or 443. Where they do all the same, the published port gets the connections, because
 * the kernel forwards them before any socket sees them. The module is pure.
 */

import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import { PROXY_PORTS } from "../../../model/ingress/proxy-ports.js";
import { portsOf } from "../../../model/ports/port-clashes.js";
import { failedPrecondition } from "../../../rpc/status-error.js";
import { portKey, type StoreReader } from "../../../store/tables.js";
import type { ServiceWrite } from "../../control/hooks.js";
import { demandOf } from "../../scheduler/demand.js";
import { isNodeLost, isOnNode, isWanted } from "../../task-rules/task-life.js";
import { ingressSettings } from "./settings.js";

const keyOf = (publishedPort: number) => portKey({ publishedPort, protocol: Protocol.TCP });

export interface PortClash {
  readonly serviceName: string;
  readonly port: number;
  /** The node of a task with a host-mode port; absent for a port of the routing mesh. */
  readonly nodeId?: string;
}

/** Lists the uses of the proxy's ports, on any node and whether or not the ingress is enabled. */
export function portClashes(read: StoreReader): readonly PortClash[] {
  // The tasks of a lost node are replaced, and their state there is not known.
  const holdsPorts = (task: Task) => isOnNode(task) && (isWanted(task) || !isNodeLost(read.get("node", task.nodeId)));
  const publishers = PROXY_PORTS.flatMap((port) => read.find("service", "publishedPort", keyOf(port)));
  return [...new Set(publishers)].flatMap((service) => {
    const serviceName = service.spec?.annotations?.name ?? service.id;
    const tasks = read.find("task", "service", service.id).filter(holdsPorts);
    return PROXY_PORTS.flatMap((port): readonly PortClash[] => {
      if (isInMesh(port, portsOf(service))) return [{ serviceName, port }];
      const holders = tasks.filter((task) => demandOf(task).hostPorts.includes(keyOf(port)));
      return holders.map(({ nodeId }) => ({ serviceName, port, nodeId }));
    });
  });
}

export function clashText({ serviceName, port, nodeId }: PortClash): string {
  return `service ${serviceName} publishes port ${port} ${nodeId === undefined ? "in the routing mesh" : "in host mode"}`;
}

/**
 * Refuses to newly publish one of the proxy's ports in the routing mesh while the ingress is enabled.
 * @throws StatusError (FAILED_PRECONDITION)
 */
export function checkProxyPorts({ spec: { endpoint }, stored }: ServiceWrite, read: StoreReader): void {
  const taken = PROXY_PORTS.find(
    (port) => isInMesh(port, endpoint?.ports) && !isInMesh(port, stored?.spec?.endpoint?.ports),
  );
  if (taken === undefined || !ingressSettings(read).isEnabled) return;
  throw failedPrecondition(
    `port ${taken} is used by the HTTPS proxy; ` +
      "either route the service with the labels tswarm.http.host and tswarm.http.port, or publish another port; " +
      'to turn the proxy off for all services, run "tsctl ingress disable"',
  );
}

function isInMesh(port: number, ports: readonly PortConfig[] = []): boolean {
  return ports.some((one) => one.publishMode === PublishMode.INGRESS && portKey(one) === keyOf(port));
}
