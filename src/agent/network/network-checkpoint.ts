/** Decides when the state of this node's networks is written to its files, from which the agent continues after a restart. */
import type { RowUpdate } from "../../api/generated/tswarm/v1/link.js";
import type { Log } from "../../log/log.js";
import type { EndpointDirectory } from "../cluster-view.js";
import { WriteCoalescer } from "../concurrency.js";
import { type LocalNetworkState, NetworkStateFile } from "./network-state-file.js";

/** The delay that batches row changes, because each write stores the whole table. Rows that a crash loses meanwhile come from the manager again. */
const ROWS_WRITE_DELAY_MS = 500;

export class NetworkCheckpoint {
  readonly #file: NetworkStateFile;
  readonly #writes: WriteCoalescer;
  readonly #directory: EndpointDirectory;
  readonly #log: Log;
  #rowsTimer: NodeJS.Timeout | undefined;

  /**
   * Opens the state files in the folder `network` of the state folder.
   * @param local returns the present state of this node's own tasks and networks
   */
  constructor(stateDir: string, local: () => LocalNetworkState, directory: EndpointDirectory, log: Log) {
    this.#file = new NetworkStateFile(`${stateDir}/network`);
    this.#writes = new WriteCoalescer(() => this.#file.writeLocal(local()));
    this.#directory = directory;
    this.#log = log;
  }

  /**
   * Gives the directory the other nodes' rows of an earlier run.
   * @returns the node's own tasks and networks of that run
   */
  restore(): LocalNetworkState {
    const rows = this.#file.readRows();
    if (rows) this.#directory.restore?.(rows);
    return this.#file.readLocal();
  }

  /** Resolves when the present state is written. @throws Error of the file system */
  write(): Promise<void> {
    return this.#writes.request();
  }

  /** Writes a change that nobody waits for. */
  async record(): Promise<void> {
    try {
      await this.#writes.request();
    } catch (error) {
      this.#log(`cannot save the node's network state: ${(error as Error).message}`, "warning");
    }
  }

  /** Must be called when rows of other nodes have changed. They are written a little later, as they change often. */
  rowsChanged(update?: RowUpdate): void {
    // A crash must not bring back the row from before a port was restricted, nor an earlier primary.
    const isVital =
      update?.services.some(({ restricted, guarded, claim }) => restricted || guarded || claim) ||
      update?.endpoints.some(({ rotation }) => rotation);
    if (isVital) this.#writeRows();
    this.#rowsTimer ??= setTimeout(() => {
      this.#rowsTimer = undefined;
      this.#writeRows();
    }, ROWS_WRITE_DELAY_MS);
  }

  /** Writes everything for the last time. */
  async stop(): Promise<void> {
    clearTimeout(this.#rowsTimer);
    this.#writeRows();
    await this.record();
  }

  /** A full or read-only disk must not end the agent, which reports it and keeps the networks of running tasks current. */
  #writeRows(): void {
    try {
      if (this.#directory.snapshot) this.#file.writeRows(this.#directory.snapshot());
    } catch (error) {
      this.#log(
        `cannot save this node's copy of the cluster's service and task addresses: ${(error as Error).message}; running tasks are not affected; after a restart, tswarmd may use outdated addresses until it connects to a manager`,
        "warning",
      );
    }
  }
}
