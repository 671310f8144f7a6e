/** Primitives that limit, share and coalesce asynchronous operations. */

/** A FIFO semaphore that limits how many operations run at once. */
export class Semaphore {
  #free: number;
  readonly #waiting: (() => void)[] = [];

  constructor(count: number) {
    this.#free = count;
  }

  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free--;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next) next();
      else this.#free++;
    }
  }
}

/** Shares one pending promise among all callers (single flight). A result is kept; after a failure, the next caller starts a new attempt. */
export class SingleFlight<Result> {
  readonly #begin: () => Promise<Result>;
  #current: Promise<Result> | undefined;

  constructor(begin: () => Promise<Result>) {
    this.#begin = begin;
  }

  async result(): Promise<Result> {
    const current = this.#current ?? this.#begin();
    this.#current = current;
    try {
      return await current;
    } catch (error) {
      if (this.#current === current) this.#current = undefined;
      throw error;
    }
  }
}

/** Coalesces the write requests that arrive during a write into a single next write, which includes the changes of all their callers. */
export class WriteCoalescer {
  readonly #write: () => Promise<void>;
  #inFlight: Promise<void> = Promise.resolve();
  /** The write after the one in progress. It includes everything that has changed when it begins. */
  #next: Promise<void> | undefined;

  /**
   * Wraps a function that writes the state.
   * @param write writes the whole state as it is at the moment of the call
   */
  constructor(write: () => Promise<void>) {
    this.#write = write;
  }

  /** Resolves when the current state is written. @throws what the write throws; the next write is attempted all the same */
  request(): Promise<void> {
    this.#next ??= this.#inFlight.then(() => {
      this.#next = undefined;
      const done = this.#write();
      this.#inFlight = done.catch(() => {});
      return done;
    });
    return this.#next;
  }
}

/** Coalesces the reads of a key that arrive during a read of it into a single next read, so that no result is older than the call that gets it. */
export class ReadCoalescer<Result> {
  readonly #reads = new Map<string, { readonly over: Promise<unknown>; next?: Promise<Result> }>();

  /** @param read must be the same for all callers of a key @throws what the read throws */
  request(key: string, read: () => Promise<Result>): Promise<Result> {
    const running = this.#reads.get(key);
    if (running) {
      running.next ??= running.over.then(() => this.request(key, read));
      return running.next;
    }
    const result = read();
    const forget = () => this.#reads.delete(key);
    this.#reads.set(key, { over: result.then(forget, forget) });
    return result;
  }
}

/** Admits operations until it is closed, and tells when those that it has admitted are over. */
export class Gate {
  readonly #running = new Set<Promise<unknown>>();
  #isClosed = false;

  /** Runs an operation. @throws Error when the gate is closed, or what the operation throws */
  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.#isClosed) throw new Error("the agent is stopping");
    const running = work();
    this.#running.add(running);
    try {
      return await running;
    } finally {
      this.#running.delete(running);
    }
  }

  /** Admits nothing more. Resolves when no operation is running. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled(this.#running);
  }
}
