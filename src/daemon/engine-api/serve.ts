/** Serves the Docker Engine API on unix sockets, for users and for tasks, and, where that is wanted, by TCP. */
import { hasRuntime } from "../../agent/engine/oci-runtime.js";
import { taskSockets } from "../../model/nodes/local-sockets.js";
import type { LocalServer } from "../local-api/local-server.js";
import type { NodeContext } from "../manager/node-manager.js";
import { EngineApiListener } from "./engine-api-listener.js";
import { type ListeningSocket, listenForFlag, listenForTasks, listenUnix } from "./listening-socket.js";
import { renewMounts } from "./renew-mounts.js";
import { serverKey } from "./server-key.js";

/**
 * The thread ends after this long without a connection. Dashboards poll every few seconds to minutes, so they do not make it start again and again.
 */
const IDLE_MS = 600_000;

/**
 * Opens the sockets of the Engine API; the first connection starts the thread that serves them.
 * @throws Error with a message of one line when a socket cannot be made
 */
export async function serveEngineApi({ flags, sockets, state, managerUser, log }: NodeContext): Promise<LocalServer> {
  const { address } = flags.engineApi;
  const { engineSocket } = flags.containers;
  const { full, readOnly } = taskSockets(sockets);
  const hasEngine = () => engineSocket !== undefined && hasRuntime(state.path);
  const listening: ListeningSocket[] = [];
  try {
    listening.push(await listenUnix(sockets.docker, managerUser?.gid, hasEngine));
    if (engineSocket !== undefined) {
      listening.push(await listenForTasks("task", full, hasEngine));
      listening.push(await listenForTasks("reading task", readOnly, hasEngine));
    }
    if (address) listening.push(await listenForFlag(address, "the Docker Engine API", "--docker-api-addr"));
    const listener = new EngineApiListener({
      sockets: listening,
      controlSocket: sockets.control,
      nodeSocket: sockets.node,
      engineSocket,
      managerUid: managerUser?.uid,
      tls: address && serverKey(state.path, address.host),
      idleMs: IDLE_MS,
      log,
    });
    const stopped = new AbortController();
    void renewMounts([sockets.docker, ...(engineSocket === undefined ? [] : [full, readOnly])], log, stopped.signal);
    return {
      close: () => {
        stopped.abort();
        return listener.close();
      },
    };
  } catch (error) {
    for (const socket of listening) socket.close();
    throw error;
  }
}
