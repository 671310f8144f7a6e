/**
 * The worker thread that serves the Engine API. Its clients therefore cannot delay heartbeats and DNS answers, which the main thread handles, and its
 * heap has a limit of its own.
 */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Server, Socket } from "node:net";
import { workerData } from "node:worker_threads";
import { peerUser } from "../../../native-bindings/socket-descriptors.js";
import { ApiError } from "../../engine-api/route.js";
import { openEngineApi } from "../../engine-api/server/engine-api.js";
import { READ_ONLY_SOCKET_LABEL } from "../../model/docker/docker-socket.js";
import { CLIENT_UNIT, LIMITED_UNIT } from "../../security/pki/distinguished-name.js";
import { post, serveUntilIdle } from "../serving-thread.js";
import { peerAuthor } from "./peer-author.js";
import { type ApiThreadData, BACKLOG, descriptorOf, type Listener } from "./protocol.js";

const READING_TASK = `this socket is read-only: the container has the label ${READ_ONLY_SOCKET_LABEL}`;

const { listeners, managerUid, tls, idleMs, isDebug, ...sockets } = workerData as ApiThreadData;
const api = openEngineApi({ ...sockets, log: (line) => post({ kind: "log", line }) });

/** Whoever controls the engine is root on this host, so the unprivileged user of the manager is refused. */
function checkLocalAccess(socket: Socket): "all" {
  if (managerUid !== undefined && peerUser(descriptorOf(socket)) === managerUid) {
    throw new ApiError(
      403,
      "permission denied: the unprivileged user that runs tswarm's manager may not use this socket, which gives root access to the host; run the command as another user, such as root",
    );
  }
  return "all";
}

const identifyLocal = (socket: Socket) => peerAuthor(socket, api, "user");
const identifyTask = (socket: Socket) => peerAuthor(socket, api, "task");

/** The query is left out, since it may hold build arguments. */
function logRequest({ method, url = "" }: IncomingMessage, response: ServerResponse): void {
  response.once("close", () => {
    const outcome = response.headersSent ? response.statusCode : "cancelled by the client";
    post({ kind: "debug", line: `${method} ${url.split("?", 1)[0]}: ${outcome}` });
  });
}

/** A container's user may have the id of the manager's by chance. The manager itself cannot enter the folder of the sockets for tasks. */
const SERVERS: Readonly<Record<Listener["kind"], () => Server>> = {
  unix: () => api.server.serve(checkLocalAccess, undefined, identifyLocal),
  tcp: () => api.server.serveClients(api.clients({ server: tls!, units: { ...CLIENT_UNIT, limited: LIMITED_UNIT } })),
  task: () => api.server.serve(() => "all", undefined, identifyTask),
  "reading task": () => api.server.serve(() => "read as task", READING_TASK),
};

const servers = new Map<Listener["kind"], Server>();
for (const { kind, fd } of listeners) {
  const server = SERVERS[kind]();
  if (isDebug) server.on("request", logRequest);
  server.listen({ fd }, BACKLOG);
  servers.set(kind, server);
}

serveUntilIdle({ servers, idleMs, connections: () => api.server.connections, close: () => api.close() });
