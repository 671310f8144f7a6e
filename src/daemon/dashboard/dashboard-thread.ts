/** The worker thread that serves the dashboard, so that its viewers cannot delay heartbeats and DNS answers. */
import { dirname } from "node:path";
import { workerData } from "node:worker_threads";
import { openPermanentDashboard } from "../../dashboard/server/permanent.js";
import { bundlePath } from "../../host/installation.js";
import { BACKLOG, type Listener } from "../engine-api/protocol.js";
import { post, serveUntilIdle } from "../serving-thread.js";
import type { DashboardThreadData } from "./serve.js";

const { listeners, idleMs, ...options } = workerData as DashboardThreadData & {
  readonly listeners: readonly [Listener];
};
const [{ kind, fd }] = listeners;
const { server, connections, close } = openPermanentDashboard({
  ...options,
  assets: dirname(bundlePath("dashboard")),
  log: (line) => post({ kind: "log", line: `dashboard: ${line}` }),
  onLogin: ({ name, role }, address) =>
    post({ kind: "info", line: `token ${name} (${role}) signed in from ${address}` }),
});
server.listen({ fd }, BACKLOG);
serveUntilIdle({ servers: new Map([[kind, server]]), idleMs, connections, close });
