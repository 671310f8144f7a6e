/** Implements `tsctl port-forward SERVICE|TASK [LOCAL:]PORT…`. */

import type { Server, Socket } from "node:net";
import { relaySocket, resetSocket } from "../../async/socket-relay.js";
import { aborted, pause } from "../../async/timeout.js";
import { type Connection, hasStatus, RpcError, TimeoutError, UnreachableError } from "../../operations/connection.js";
import { taskName } from "../../operations/objects.js";
import { Status } from "../../operations/rpc-status.js";
import type { CommandDefinition } from "../command-maker.js";
import { ExitCode } from "../failure.js";
import type { Action } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";
import type { Terminal } from "../terminal.js";
import { ForwardTarget, NoTaskError, type OpenForward } from "./forward-target.js";
import { listenOnLoopback, parsePortPairs } from "./local-ports.js";

/** Half of the calls that the leader forwards to one node, so that exec, backups and images still reach it. */
const MAX_CONNECTIONS = 32;
/** How long a new connection waits for a task that is being replaced, or for a leader. */
const WAIT_MS = 30_000;
const RETRY_MS = 500;

const forwardPorts: Action = async ({ args: [argument = "", ...ports], terminal, connect }) => {
  const pairs = parsePortPairs(ports);
  const connection = await connect();
  const target = await ForwardTarget.find(connection, argument);
  const { task, call } = await target.open(0);
  call.close();
  const forwarder = new Forwarder(connection, target, terminal, task.id);
  const servers: Server[] = [];
  const restore = terminal.onInterrupt(() => forwarder.end.abort());
  try {
    let lines = "";
    for (const pair of pairs) {
      const local = await listenOnLoopback(
        pair,
        servers,
        (socket, port) => void forwarder.serve(socket, port, pair.remote),
      );
      lines += `Forwarding 127.0.0.1:${local} to port ${pair.remote} of ${taskName(task)}\n`;
    }
    terminal.write(lines);
    if (terminal.isScreen) terminal.writeError("Press Ctrl-C to stop.\n");
    const { signal } = forwarder.end;
    await aborted(signal);
    if (signal.reason instanceof RpcError) throw signal.reason;
    return ExitCode.interrupted;
  } finally {
    restore();
    for (const server of servers) server.close();
    forwarder.close();
  }
};

export const PORT_FORWARD_COMMAND: CommandDefinition = {
  helpText: `
It listens on this machine's loopback until Ctrl-C, and does not change the service. For a SERVICE, it connects to a task that gets traffic, such as the primary. If that task is replaced, new connections go to the new task. With :PORT, a free local port is chosen.

Examples:
  tsctl port-forward shop_db 5432
  tsctl port-forward shop_db.2 15432:5432
  tsctl port-forward shop_web 8080:80 :9090`,
  run: forwardPorts,
};

class Forwarder {
  /** Aborted by Ctrl-C, or with the error that says that the caller has lost its rights. */
  readonly end = new AbortController();
  readonly #sockets = new Set<Socket>();

  constructor(
    private readonly connection: Connection,
    private readonly target: ForwardTarget,
    private readonly terminal: Terminal,
    private taskId: string,
  ) {}

  async serve(socket: Socket, local: number, remote: number): Promise<void> {
    socket.on("error", () => {});
    if (this.#sockets.size >= MAX_CONNECTIONS) {
      this.#warn(
        local,
        `a connection was refused, because port-forward has reached its limit of ${MAX_CONNECTIONS} open connections`,
      );
      return resetSocket(socket);
    }
    this.#sockets.add(socket);
    let open: OpenForward | undefined;
    try {
      open = await this.#open(socket, remote);
      const { task, call, outputs } = open;
      if (task.id !== this.taskId)
        this.terminal.writeError(`Now forwarding to ${taskName(task)} (${task.id.slice(0, 12)})\n`);
      this.taskId = task.id;
      await relaySocket(socket, outputs, (part) => call.send({ nodeId: "", part }));
      // Cancelling the call would drop what is still on its way to the task.
      while (!(await outputs.next()).done);
    } catch (error) {
      resetSocket(socket);
      if (hasStatus(error, Status.PERMISSION_DENIED) || hasStatus(error, Status.UNAUTHENTICATED)) this.end.abort(error);
      // A local program knows that it has reset its own connection.
      else if (!open || error instanceof RpcError) this.#warn(local, (error as Error).message);
    } finally {
      open?.call.close();
      this.#sockets.delete(socket);
    }
  }

  close(): void {
    this.end.abort();
    for (const socket of this.#sockets) resetSocket(socket);
  }

  /** Nothing has been passed on yet, so it can try again. */
  async #open(socket: Socket, port: number): Promise<OpenForward> {
    for (const deadlineMs = performance.now() + WAIT_MS; ;) {
      try {
        return await this.target.open(port);
      } catch (error) {
        // After a laptop has slept, its connection is dead without a sign. The next call opens another.
        if (error instanceof TimeoutError) this.connection.close();
        if (!mayPass(error) || performance.now() > deadlineMs) throw error;
        await pause(RETRY_MS);
        if (socket.destroyed) throw error;
      }
    }
  }

  #warn(port: number, text: string): void {
    if (!this.end.signal.aborted) printWarnings(this.terminal, [`local port ${port}: ${text}`]);
  }
}

function mayPass(error: unknown): boolean {
  if (error instanceof NoTaskError || error instanceof UnreachableError) return true;
  return hasStatus(error, Status.UNAVAILABLE) || hasStatus(error, Status.NOT_FOUND);
}
