/** Finds the published ports that get the connections of a host's program, as when it was started later. This module is pure. */
import { socketText } from "../../model/ports/host-listeners.js";
import { portKey } from "../../model/ports/publish-label.js";
import { takenSshPorts } from "../../model/ports/ssh-port.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { reportsOf } from "../health-reports.js";
import type { Problem } from "../problem.js";
import { nodeSubject, serviceSubject, tsctl } from "../wording.js";

export function takenPortProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  return reportsOf(snapshot).flatMap(([node, { network }]) =>
    [...Map.groupBy(network?.takenSockets?.all ?? [], ({ port }) => port)].flatMap(([port, sockets]): Problem | [] => {
      const services = [...snapshot.services.values()].filter(({ endpoint }) =>
        endpoint?.ports.some((one) => portKey(one) === port),
      );
      if (services.length === 0 || services.some(({ spec }) => takenSshPorts(spec, node).includes(port))) return [];
      const names = services.map(serviceName);
      return {
        kind: "port-taken",
        key: `node/${node.id}/taken-port/${port}`,
        severity: "warning",
        subject: nodeSubject(node),
        affected: services.map(serviceSubject),
        summary: `the published port ${port} takes the connections of another program`,
        cause: `the program listens on ${socketText(sockets[0]!)}, and its clients reach ${nameList(names)} instead; publish another port, or stop the program`,
        command: tsctl("service inspect --pretty", names[0]!),
      };
    }),
  );
}
