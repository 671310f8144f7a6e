/** Serves the source's connections on the target: runs the receiving program for them, one at a time, and reports how it has ended. */
import type { TLSSocket } from "node:tls";
import type { Volume } from "../contract.js";
import { blockReceiverScript } from "./block-scripts.js";
import { RsyncMessages } from "./rsync-messages.js";
import { receiverScript } from "./rsync-scripts.js";
import {
  closeWhenSilent,
  PEER_TIMEOUT_MS,
  PURPOSES,
  type Purpose,
  type RunReport,
  readHeader,
  relay,
  writeReport,
} from "./run-protocol.js";
import type { Script } from "./script-runner.js";
import type { TransferContext } from "./transfer-context.js";

interface Outcome extends RunReport {
  /** Whether the run has completed the copy. */
  readonly isComplete: boolean;
}

/** The source needs one connection at a time; others may be dead without this node knowing. Beyond the limit the oldest is closed. */
const MAX_CONNECTIONS = 4;

export class RunServer {
  readonly #context: TransferContext;
  readonly #staging: Volume;
  readonly #sockets = new Set<TLSSocket>();
  /** Stops the latest run. */
  #over = new AbortController();
  /** Resolves when no process of any run is left. */
  #outcome: Promise<Outcome> = Promise.resolve({ isComplete: false, status: 1, message: "nothing was received" });

  constructor(context: TransferContext, staging: Volume) {
    this.#context = context;
    this.#staging = staging;
  }

  /** Serves an authenticated connection, and closes it. Never rejects. */
  async serve(socket: TLSSocket): Promise<void> {
    if (this.#sockets.size >= MAX_CONNECTIONS) this.#drop(this.#sockets.values().next().value!);
    this.#sockets.add(socket.once("close", () => this.#sockets.delete(socket)));
    const purpose = await readHeader(socket, this.#context.key);
    if (purpose === undefined || socket.destroyed) return this.#drop(socket);
    if (purpose === PURPOSES.report) {
      writeReport(socket, await this.#outcome);
    } else {
      this.#over.abort();
      this.#over = new AbortController();
      const { signal } = this.#over;
      this.#outcome = this.#outcome.then(() => this.#run(socket, purpose, signal));
      await this.#outcome;
    }
    setTimeout(() => this.#drop(socket), PEER_TIMEOUT_MS).unref();
  }

  /** Waits for the end of the latest run, and closes all connections. @returns whether that run has completed the copy */
  async finish(): Promise<boolean> {
    await this.#outcome;
    return (await this.close()).isComplete;
  }

  /** Closes all connections, and resolves when nothing writes any more. */
  close(): Promise<Outcome> {
    this.#over.abort();
    for (const socket of this.#sockets) this.#drop(socket);
    return this.#outcome;
  }

  #drop(socket: TLSSocket): void {
    this.#sockets.delete(socket.destroy());
  }

  async #run(socket: TLSSocket, purpose: Purpose, signal: AbortSignal): Promise<Outcome> {
    const messages = new RsyncMessages();
    try {
      signal.throwIfAborted();
      const place = this.#context.placeOf(this.#staging);
      if (purpose === PURPOSES.blockRun) closeWhenSilent(socket);
      const script: Script = {
        text: purpose === PURPOSES.blockRun ? blockReceiverScript(place) : receiverScript(place),
        isPrivileged: true,
        connect: (input, output) => relay(socket, input, output),
        onLine: (line) => messages.add(line),
      };
      const status = await this.#context.scripts.run(script, signal);
      return { isComplete: purpose === PURPOSES.lastRun && status === 0, status, message: messages.chief ?? "" };
    } catch (error) {
      this.#drop(socket);
      return { isComplete: false, status: 1, message: (error as Error).message };
    }
  }
}
