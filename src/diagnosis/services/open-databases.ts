/** Finds the ports of databases that admit every client, because they are older than the default. This module is pure. */
import { ALLOW_FROM_LABEL } from "../../model/network/allow-lists.js";
import { portsText } from "../../model/network/listed-ports.js";
import { databasePorts } from "../../model/network/private-ports.js";
import { portKey } from "../../model/ports/publish-label.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { type Problem, problemAbout } from "../problem.js";
import { serviceSubject, tsctl } from "../wording.js";

export function openDatabaseProblems({ services, openDatabases = [] }: ClusterSnapshot): readonly Problem[] {
  return [...Map.groupBy(openDatabases, ({ serviceId }) => services.get(serviceId))].flatMap(
    ([service, found]): Problem | [] => {
      // The leader has judged the image.
      const open = databasePorts(service?.spec, true).filter((port) => found.some(({ key }) => key === portKey(port)));
      if (!service || open.length === 0) return [];
      return {
        ...problemAbout("database-open", serviceSubject(service), "database-open"),
        severity: "warning",
        summary: `the database admits clients from every address on ${portsText(open)}`,
        cause: `anybody who reaches a node can try its passwords; list the allowed clients in the service's label ${ALLOW_FROM_LABEL}, or publish the port on one address, such as 127.0.0.1`,
        command: tsctl("service inspect --pretty", serviceName(service)),
      };
    },
  );
}
