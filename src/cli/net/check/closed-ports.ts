/** Names the nodes on which a restricted port is closed. That may be intended, so it is no failure. The module is pure. */
import type { Node, Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { PortConfig_PublishMode as PublishMode } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { ignoresAllowLists, isDockerNode, isTswarmAgent } from "../../../model/labels/node-labels.js";
import { ALLOW_FROM_LABEL, allowListOf } from "../../../model/network/allow-lists.js";
import { portRanges } from "../../../model/ports/port-ranges.js";
import { restrictionOf } from "../../../model/ports/publish-label.js";
import { openAddresses } from "../../../model/ports/publish-nodes.js";
import { nodeList } from "../../../operations/name-list.js";
import { nodeName, serviceName } from "../../../operations/objects.js";
import { servicePorts } from "../../service/list.js";
import { isRunning } from "../../task/running.js";
import type { ClusterFacts } from "./plan.js";

export function closedPortWarnings({ nodes, services, tasks }: ClusterFacts): readonly string[] {
  const lines = services.flatMap((service) => {
    const { addressesOf, problem } = restrictionOf(service.spec);
    const name = serviceName(service);
    if (problem !== undefined && servicePorts(service).length > 0)
      return [`all ports of ${name} are closed: ${problem}`];
    const hasTask = ({ id }: Node) =>
      tasks.some((task) => task.serviceId === service.id && task.nodeId === id && isRunning(task));
    return portRanges(servicePorts(service), addressesOf).flatMap((port) => {
      const addresses = addressesOf(port);
      if (!addresses) return [];
      const concerned = port.publishMode === PublishMode.HOST ? nodes.filter(hasTask) : nodes;
      const closed = concerned.filter((node) => node.description && openAddresses(node, addresses)?.length === 0);
      const where = addresses.join(", ");
      const line = (isAble: boolean, why: string) => {
        const names = closed.filter((node) => isTswarmAgent(node.description) === isAble).map(nodeName);
        return names.length === 0 ? [] : [`${name} is not published on ${nodeList(names.sort())}: ${why}`];
      };
      return [...line(true, `no address matches ${where}`), ...line(false, `${where} needs tswarm instead of Docker`)];
    });
  });
  return [...new Set([...lines, ...services.flatMap((service) => listWarnings(nodes, service))])];
}

function listWarnings(nodes: readonly Node[], service: Service): readonly string[] {
  const list = allowListOf(ALLOW_FROM_LABEL, service.spec?.annotations?.labels);
  const name = serviceName(service);
  if (!list || servicePorts(service).length === 0) return [];
  if (list.problem) return [`all ports of ${name} are closed: ${list.problem}`];
  const unable = nodes.filter(({ description }) => ignoresAllowLists(description));
  const byNeed = Map.groupBy(unable, ({ description }) =>
    isDockerNode(description) ? "tswarm instead of Docker" : "nf_tables in the kernel",
  );
  return [...byNeed].map(
    ([need, some]) =>
      `${name} is not published on ${nodeList(some.map(nodeName).sort())}: ${ALLOW_FROM_LABEL} needs ${need}`,
  );
}
