/** Watches for changes of the address at which this host is reached, and of its MTU. */
import { isDeepStrictEqual } from "node:util";
import { untilTick } from "../../async/shared-tick.js";
import type { Log } from "../../log/log.js";
import type { HostAddresses } from "./host-addresses.js";

export interface AddressWatchOptions {
  /** Returns the current addresses of the host. @throws Error when no address fits */
  readonly find: () => Promise<HostAddresses>;
  /** Returns whether the kernel has announced a change since the last call of `find`. Without it, each poll calls `find`. */
  readonly hasChanged?: () => boolean;
  /** Called when the host's addresses or MTU have changed. */
  readonly onMoved: (addresses: HostAddresses) => void;
  readonly log: Log;
  readonly pollIntervalMs?: number;
}

/**
 * The poll interval. A change must be seen twice, so a shorter flap than one interval is ignored. The node must be back within the five seconds after
 * which the managers take a silent host for dead.
 */
const POLL_INTERVAL_MS = 1000;
/** One of this many polls looks anyway, because the kernel does not announce a path MTU that it has learned, nor a new peer or a new address of a name. */
const POLLS_PER_LOOK = 10;

export class AddressWatch {
  readonly #options: AddressWatchOptions;
  #current: HostAddresses;
  /** Addresses that were seen only once. They have to be seen twice, so that an address which is lost for just a moment changes nothing. */
  #candidate: HostAddresses | undefined;
  #problem = "";
  #polls = 0;
  #timer: NodeJS.Timeout | undefined;
  /** Whether the last look found the current addresses. */
  #isSettled = false;
  #isStopped = false;

  constructor(present: HostAddresses, options: AddressWatchOptions) {
    this.#current = present;
    this.#options = options;
    this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  #schedule(): void {
    if (this.#isStopped) return;
    this.#timer = setTimeout(() => void this.#poll(), untilTick(this.#options.pollIntervalMs ?? POLL_INTERVAL_MS));
  }

  async #poll(): Promise<void> {
    const { find, hasChanged = () => true, onMoved, log } = this.#options;
    const isDue = ++this.#polls % POLLS_PER_LOOK === 0 || !this.#isSettled;
    let found: HostAddresses | undefined;
    try {
      if (!isDue && !hasChanged()) return this.#schedule();
      found = await find();
      this.#problem = "";
    } catch (error) {
      const problem = (error as Error).message;
      if (problem !== this.#problem) log(`this node may be unreachable from other nodes: ${problem}`, "warning");
      this.#problem = problem;
    }
    if (this.#isStopped) return;
    const isSteady = found !== undefined && isDeepStrictEqual(found, this.#candidate);
    this.#candidate = found;
    if (found && isSteady && !isDeepStrictEqual(found, this.#current)) {
      this.#current = found;
      onMoved(found);
    }
    this.#isSettled = isDeepStrictEqual(found, this.#current);
    this.#schedule();
  }
}
