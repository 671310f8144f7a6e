/** Finds the ports of databases that admit every client, because they are older than the default. This module is pure. */
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ALLOW_FROM_LABEL } from "../../model/network/allow-lists.js";
import { portsText } from "../../model/network/listed-ports.js";
import { databasePorts, privateKeysIn } from "../../model/network/private-ports.js";
import { portKey } from "../../model/ports/publish-label.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { type Problem, problemAbout } from "../problem.js";
import { serviceSubject, tsctl } from "../wording.js";

export function openDatabaseProblems({ services, tasksByService }: ClusterSnapshot): readonly Problem[] {
  return [...services.values()].flatMap((service): Problem | [] => {
    const tasks = tasksByService.get(service.id) ?? [];
    const ports = databasePorts(service.spec);
    if (ports.length === 0 || !tasks.some(({ status }) => status?.state === TaskState.RUNNING)) return [];
    const keys = privateKeysIn(service, tasks);
    const open = ports.filter((port) => !keys.includes(portKey(port)));
    if (open.length === 0) return [];
    return {
      ...problemAbout("database-open", serviceSubject(service), "database-open"),
      severity: "warning",
      summary: `the database admits clients from every address on ${portsText(open)}`,
      cause: `anybody who reaches a node can try its passwords; list the allowed clients in the service's label ${ALLOW_FROM_LABEL}, or publish the port on one address, such as 127.0.0.1`,
      command: tsctl("service inspect --pretty", serviceName(service)),
    };
  });
}
