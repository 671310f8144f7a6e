/**
 * Holds listening sockets, and starts and stops the thread that serves them. The first connection starts the thread, and the thread ends when it has
 * been idle for a while, so a node spends no memory on a server that is not used.
 */
import { createServer, type Server, type Socket } from "node:net";
import { type ResourceLimits, Worker } from "node:worker_threads";
import { duplicateDescriptor } from "../../native-bindings/socket-descriptors.js";
import { type BundleName, bundlePath } from "../host/installation.js";
import type { Log } from "../log/log.js";
import { stackOf } from "../log/stack-trace.js";
import type { ListeningSocket } from "./engine-api/listening-socket.js";
import { BACKLOG, descriptorOf, type FromApiThread, type Listener, type ToApiThread } from "./engine-api/protocol.js";
import type { LocalServer } from "./local-api/local-server.js";

export interface ThreadListenerOptions {
  /** What the log calls the server. */
  readonly title: string;
  readonly bundle: BundleName;
  readonly sockets: readonly ListeningSocket[];
  /** The thread's `workerData`, to which `listeners` and `isDebug` are added. */
  readonly data: object;
  readonly resourceLimits: ResourceLimits;
  readonly log: Log;
}

/** The delay before connections are accepted again after the thread has crashed, which limits a crash loop to one start per second. */
const RESTART_DELAY_MS = 1000;
/** How long the thread may take to stop before it is terminated: a small part of the daemon's own shutdown timeout. */
const STOP_TIMEOUT_MS = 2000;

export class ThreadListener implements LocalServer {
  readonly #options: ThreadListenerOptions;
  /** The servers that accept the first connection while no thread runs. */
  #acceptors: readonly Server[] = [];
  #thread: Worker | undefined;
  #isClosed = false;

  constructor(options: ThreadListenerOptions) {
    this.#options = options;
    this.#open();
  }

  /** Whether the thread runs. */
  get isServed(): boolean {
    return this.#thread !== undefined;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const acceptor of this.#acceptors) acceptor.close();
    const thread = this.#thread;
    if (thread) {
      const ended = new Promise((resolve) => thread.once("exit", resolve));
      const timer = setTimeout(() => void thread.terminate(), STOP_TIMEOUT_MS);
      thread.postMessage({ kind: "stop" } satisfies ToApiThread);
      await ended;
      clearTimeout(timer);
    }
    for (const socket of this.#options.sockets) socket.close();
  }

  #open(): void {
    if (this.#isClosed) return;
    this.#acceptors = this.#options.sockets.map(({ kind, fd }) => {
      const acceptor = createServer({ pauseOnConnect: true, allowHalfOpen: true }, (socket) =>
        this.#handOver(kind, socket),
      );
      return acceptor.listen({ fd: duplicateDescriptor(fd) }, BACKLOG);
    });
  }

  /** Hands a connection over to the thread, which accepts all later ones itself. */
  #handOver(listener: Listener["kind"], socket: Socket): void {
    const fd = duplicateDescriptor(descriptorOf(socket));
    socket.destroy();
    this.#thread ??= this.#start();
    this.#thread.postMessage({ kind: "connection", listener, fd } satisfies ToApiThread);
  }

  #start(): Worker {
    for (const acceptor of this.#acceptors) acceptor.close();
    this.#acceptors = [];
    const { title, bundle, sockets, data, resourceLimits, log } = this.#options;
    const listeners = sockets.map(({ kind, fd }) => ({ kind, fd: duplicateDescriptor(fd) }));
    const thread = new Worker(bundlePath(bundle), {
      workerData: { ...data, listeners, isDebug: log.debug !== undefined },
      // The descriptors are opened here and closed there.
      trackUnmanagedFds: false,
      resourceLimits,
    });
    const releaseThread = () => {
      if (this.#thread !== thread) return false;
      this.#thread = undefined;
      return true;
    };
    thread.on("message", (message: FromApiThread) => {
      if (message.kind === "log") log(message.line, "warning");
      else if (message.kind === "info") log(`${title}: ${message.line}`);
      else if (message.kind === "debug") log.debug?.(`${title}: ${message.line}`);
      else if (releaseThread()) this.#open();
    });
    thread.on("error", (error) => log(`restarting the ${title}: ${stackOf(error)}`, "warning"));
    thread.on("exit", () => {
      // Without the pause, each client would start a thread that cannot run.
      if (releaseThread()) setTimeout(() => this.#open(), RESTART_DELAY_MS).unref();
    });
    return thread;
  }
}
