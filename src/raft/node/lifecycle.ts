/** How a member ends: it is stopped, it was removed from the cluster, or it cannot rely on its disk or its state machine any more. */
import type { Log } from "../../log/log.js";
import { stackOf } from "../../log/stack-trace.js";
import { stopped, wasRemoved } from "./errors.js";
import { Listeners } from "./listeners.js";
import type { RaftError } from "./raft.js";

export interface LifecycleOutput {
  /** Ends all work and rejects all pending requests, at once. */
  end(reason: () => RaftError): void;
  /** Waits for what is in progress, and closes the storage. */
  close(): Promise<void>;
}

export class Lifecycle {
  readonly #log: Log;
  readonly #output: LifecycleOutput;
  readonly #removalListeners: Listeners<readonly []>;
  readonly #failureListeners: Listeners<readonly [Error]>;
  #reason: (() => RaftError) | undefined;
  #closing: Promise<void> | undefined;

  constructor(log: Log, output: LifecycleOutput) {
    this.#log = log;
    this.#output = output;
    this.#removalListeners = new Listeners("removal", log);
    this.#failureListeners = new Listeners("failure", log);
  }

  get hasEnded(): boolean {
    return this.#reason !== undefined;
  }

  /** Checks that this member has not stopped. @throws RaftError stopped, removed */
  assertRunning(): void {
    if (this.#reason) throw this.#reason();
  }

  onRemoved(listener: () => void): () => void {
    return this.#removalListeners.add(listener);
  }

  onFailure(listener: (error: Error) => void): () => void {
    return this.#failureListeners.add(listener);
  }

  /** Ends this member because the cluster has removed it. @param source how that is known, as the log shows it */
  removed(source: string): void {
    if (this.#reason) return;
    this.#log(
      `raft: this node was removed from the cluster's managers, so its manager stops (the removal was ${source})`,
      "warning",
    );
    this.#end(wasRemoved);
    void this.#close();
    this.#removalListeners.tell();
  }

  failed(error: unknown): void {
    if (this.#reason) return;
    const cause = error instanceof Error ? error : new Error(String(error));
    this.#log(`raft: this manager is stopping after a fatal error: ${stackOf(cause)}`, "warning");
    this.#end(stopped);
    void this.#close();
    this.#failureListeners.tell(cause);
  }

  /** Resolves when the storage is closed, also for a member that has ended before. */
  stop(): Promise<void> {
    this.#end(stopped);
    return this.#close();
  }

  #end(reason: () => RaftError): void {
    if (this.#reason) return;
    this.#reason = reason;
    this.#output.end(reason);
  }

  #close(): Promise<void> {
    this.#closing ??= this.#output.close();
    return this.#closing;
  }
}
