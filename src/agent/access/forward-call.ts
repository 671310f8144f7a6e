/** Connects a remote caller to a port of a task, from within the task's network namespace. */
import { once } from "node:events";
import { closeSync, openSync } from "node:fs";
import type { Socket } from "node:net";
import { namespacePath } from "../../../netns/index.js";
import { connectOver, tcpDescriptor } from "../../../netns/sockets.js";
import { sandboxNamespace } from "../../../overlay/names.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ForwardInput, ForwardOutput } from "../../api/generated/tswarm/v1/access.js";
import { RELAY_SOCKET_OPTIONS, relaySocket, resetSocket } from "../../async/socket-relay.js";
import { abortable } from "../../async/timeout.js";
import { unlessMissing } from "../../host/missing-file.js";
import { taskLabel } from "../../model/labels/task-label.js";
import { networkOfNode } from "../../model/network/node-local-networks.js";
import { ownerTaskId } from "../../model/sidecars.js";
import { failedPrecondition, invalidArgument, notFound, unavailable } from "../../rpc/status-error.js";
import type { CallStream } from "../calls/call-handler.js";
import type { TaskController } from "../runtime/contract.js";

/** A connection within a namespace waits only while the server's backlog is full. */
const CONNECT_TIMEOUT_MS = 10_000;
const MAX_PORT = 65_535;

/** Serves one connection. @throws StatusError */
export async function serveForward(
  { requests, send, over }: CallStream<ForwardInput, ForwardOutput>,
  controllerOf: (taskId: string) => TaskController,
  tasks: () => readonly Task[],
): Promise<void> {
  const inputs = requests[Symbol.asyncIterator]();
  const first: IteratorResult<ForwardInput, unknown> = await inputs.next();
  const begin = first.done || first.value.part?.$case !== "begin" ? undefined : first.value.part.value;
  if (!begin || begin.port > MAX_PORT)
    throw invalidArgument(
      "cannot forward the port, because the client did not name a task and a valid port; if the client is tsctl, report this as a bug",
    );
  const controller = controllerOf(begin.taskId);
  const task = tasks().find(({ id }) => id === begin.taskId);
  const path = task && (await controller.isRunning()) && (await namespaceOf(task, controller));
  const namespace = path ? unlessMissing(() => openSync(path, "r")) : undefined;
  if (!task || namespace === undefined) throw notFound(`task ${task ? taskLabel(task) : begin.taskId} is not running`);
  let socket: Socket | undefined;
  try {
    if (begin.port !== 0) socket = await connect(namespace, task, begin.port);
  } finally {
    closeSync(namespace);
  }
  await send({ part: { $case: "connected", value: {} } });
  if (!socket) return;
  try {
    await abortable(
      relaySocket(socket, inputs, (part) => send({ part })),
      over,
    );
  } catch {
    resetSocket(socket);
    throw unavailable(`${taskLabel(task)} has reset the connection`);
  }
}

/** Returns the file of the network namespace that a task is in. */
export async function namespaceOf(task: Task, controller: TaskController): Promise<string | undefined> {
  const network = networkOfNode(task);
  if (network === undefined) return namespacePath(sandboxNamespace(task.nodeId, ownerTaskId(task) ?? task.id));
  return network === "host" ? "/proc/self/ns/net" : controller.ownNamespace?.();
}

/** Tries the loopback first, and then the task's addresses, because some servers listen only on that of their host name. */
async function connect(namespace: number, task: Task, port: number): Promise<Socket> {
  const own = task.networks.flatMap(({ addresses }) => addresses.map((address) => address.split("/")[0]!));
  for (const address of ["127.0.0.1", "::1", ...own]) {
    const signal = AbortSignal.timeout(CONNECT_TIMEOUT_MS);
    let socket: Socket | undefined;
    try {
      socket = connectOver(tcpDescriptor(namespace, address), { address, port }, RELAY_SOCKET_OPTIONS);
      socket.on("error", () => {});
      await once(socket, "connect", { signal });
      return socket.setNoDelay();
    } catch (error) {
      socket?.destroy();
      if (signal.aborted)
        throw failedPrecondition(
          `port ${port} of ${taskLabel(task)} did not accept the connection within ${CONNECT_TIMEOUT_MS / 1000} s; check that the task listens on that port, and is not overloaded`,
        );
      // A kernel without IPv6 has no such sockets.
      if (!socket && !address.includes(":")) throw error;
    }
  }
  throw failedPrecondition(`nothing listens on port ${port} of ${taskLabel(task)}`);
}
