/** Says where the services of a stack answer. */
import { isIP } from "node:net";
import type { Node, Service, Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
  TaskState,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Connection } from "../../client/connection.js";
import { getIngress } from "../../client/ingress/status.js";
import { listNodes, listServices, listTasks, nodeName, serviceName } from "../../client/objects.js";
import { serviceRouting } from "../../model/ingress/http-routes.js";
import { barePath } from "../../model/ingress/route-paths.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import { bracketed } from "../../model/ports/host-address.js";
import { portRanges, publishedText } from "../../model/ports/port-ranges.js";
import { restrictionOf } from "../../model/ports/publish-label.js";
import { shortList } from "../../stacks/compose/warnings.js";

/** @throws ClientError */
export async function readAddresses(connection: Connection, stack: string): Promise<readonly string[]> {
  const services = await listServices(connection, { labels: { [STACK_LABEL]: stack } });
  const [nodes, tasks, ingress] = await Promise.all([
    listNodes(connection),
    listTasks(connection, { serviceIds: services.map(({ id }) => id), desiredStates: [TaskState.RUNNING] }),
    services.some(({ spec }) => serviceRouting(spec)) ? getIngress(connection) : undefined,
  ]);
  return addressLines(services, tasks, nodes, ingress?.settings?.isEnabled === true);
}

export function addressLines(
  services: readonly Service[],
  tasks: readonly Task[],
  nodes: readonly Node[],
  hasProxy: boolean,
): readonly string[] {
  return services
    .flatMap((service) => {
      const running = tasks.filter(
        ({ serviceId, status }) => serviceId === service.id && status?.state === TaskState.RUNNING,
      );
      const addresses = new Set([...(hasProxy ? urlsOf(service) : []), ...portsOf(service, running, nodes)]);
      return addresses.size > 0 ? `${serviceName(service)} answers at ${shortList([...addresses])}` : [];
    })
    .sort();
}

function urlsOf({ spec }: Service): readonly string[] {
  const routes = serviceRouting(spec)?.routes.filter(({ target, redirect }) => target && !redirect) ?? [];
  return routes.flatMap(({ hosts, paths: [path = "/"], certificate }) =>
    hosts.map((host) => `${certificate.kind === "none" ? "http" : "https"}://${host}${barePath(path)}`),
  );
}

/** Every node has the ports of the routing mesh, so that of the first task stands for all. */
function portsOf({ spec, endpoint }: Service, running: readonly Task[], nodes: readonly Node[]): readonly string[] {
  const { addressesOf } = restrictionOf(spec);
  const inMesh = endpoint?.ports.filter(({ publishMode }) => publishMode !== PublishMode.HOST) ?? [];
  return running.flatMap(({ nodeId, status }, at) => {
    const node = nodes.find(({ id }) => id === nodeId);
    if (!node) return [];
    const host = node.managerStatus?.addr.replace(/:\d+$/, "") || bracketed(node.status?.addr || nodeName(node));
    return portRanges([...(at === 0 ? inMesh : []), ...(status?.portStatus?.ports ?? [])], addressesOf).flatMap(
      (range) => {
        const port =
          publishedText(range) + (range.protocol === Protocol.TCP ? "" : `/${Protocol[range.protocol].toLowerCase()}`);
        const restricted = (address: string) => {
          const namesHost = isIP(address) !== 0 && !/^(127\.|::1$)/.test(address);
          return `${bracketed(address)}:${port}${namesHost ? "" : ` on node ${nodeName(node)}`}`;
        };
        return addressesOf(range)?.map(restricted) ?? `${host}:${port}`;
      },
    );
  });
}
