/** Adds to a snapshot the ports of databases for which the default has not begun. */
import { DatabasePortsService, type OpenDatabasePort } from "../../api/generated/tswarm/v1/database_ports.js";
import { clusterImagesOfTask } from "../../model/images/cluster-images.js";
import { databasePorts } from "../../model/network/private-ports.js";
import { unlessFailed } from "../../operations/failure.js";
import { LEADER_TIMEOUT_MS, type Source, whole } from "./source.js";

export const OPEN_DATABASES: Source<readonly OpenDatabasePort[]> = {
  async ask({ connection, services, timeoutMs = LEADER_TIMEOUT_MS }) {
    // Only the leader knows what the cluster's own images run.
    const possible = (await services).flatMap(({ spec }) =>
      databasePorts(spec, clusterImagesOfTask(spec?.task).length > 0),
    );
    if (possible.length === 0) return [];
    return (await unlessFailed(connection.call(DatabasePortsService.listOpen, {}, timeoutMs)))?.ports;
  },
  forViewer: whole,
  topic: "the ports of databases",
  outdatedBy: () => ["service"],
  keepsLast: true,
};
