/** The one list of the agent's parts. They start in this order, and stop in reverse order. */

import type { PartList } from "./part.js";
import { departure } from "./parts/departure.js";
import { doctor } from "./parts/doctor.js";
import { gossip } from "./parts/gossip.js";
import { link, relay } from "./parts/link.js";
import { failures, logListener } from "./parts/logs.js";
import { names, network, orphanSandboxes, taskTraffic, traffic } from "./parts/network.js";
import { ipv6Clients, ports } from "./parts/ports.js";
import { proxy } from "./parts/proxy.js";
import { recovery } from "./parts/recovery.js";
import { host, networkReporter, reports, usage } from "./parts/reports.js";
import { attachments, clusterImages, containers, processes } from "./parts/runtimes.js";
import { managers, session } from "./parts/session.js";
import { captures, localTasks, worker } from "./parts/tasks.js";
import { backups, freezes, restores, transfers } from "./parts/volume-steps.js";
import { anonymousData, serverGuard, volumes } from "./parts/volumes.js";

export const PARTS: PartList = {
  managers,
  relay,
  volumes,
  freezes,
  // DNS queries and traffic have waited since the last agent, so they are served first.
  network,
  // It stops before the network, which would otherwise close the sockets that are kept for the next agent.
  names,
  ports,
  proxy,
  traffic,
  clusterImages,
  processes,
  containers,
  failures,
  worker,
  localTasks,
  captures,
  // From here on, the sandboxes, rows and tasks of the last agent are restored.
  gossip,
  orphanSandboxes,
  logListener,
  transfers,
  restores,
  backups,
  anonymousData,
  serverGuard,
  host,
  networkReporter,
  usage,
  taskTraffic,
  reports,
  doctor,
  departure,
  ipv6Clients,
  recovery,
  // The managers are heard only while everything above runs.
  link,
  session,
  attachments,
};
