/** Runs all recorded moves while this manager leads, each at its own pace. */
import type { VolumeMove } from "../../api/generated/tswarm/v1/volume_pins.js";
import { isTermOver } from "../write-error.js";
import { type MoveDependencies, MoveRun } from "./move-run.js";
import { MOVES } from "./records.js";

/** The pause after an unexpected error: short, because a service may be stopped, and long enough not to flood the log. */
const RETRY_MS = 1000;

interface Running {
  readonly run: MoveRun;
  ended: Promise<void>;
  wake: () => void;
}

export class VolumeMover {
  readonly #deps: MoveDependencies;
  readonly #running = new Map<string, Running>();
  #endWatch: () => void = () => {};
  #isStopped = false;

  constructor(dependencies: MoveDependencies) {
    this.#deps = dependencies;
  }

  start(): void {
    const { seen, end } = this.#deps.store.viewAndWatch(
      (read) => MOVES.all(read),
      [{ kind: "resource", index: "kind", key: MOVES.kind }],
      (events) => {
        for (const event of events) {
          if (event.kind === "resource" && event.action === "create") this.#begin(MOVES.of(event.object).id);
        }
      },
    );
    this.#endWatch = end;
    for (const { id } of seen) this.#begin(id);
  }

  /** Resolves when no move does anything any more. The calls to nodes must have been ended before. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#endWatch();
    const running = [...this.#running.values()];
    for (const { wake } of running) wake();
    await Promise.all(running.map(({ ended }) => ended));
  }

  sentBytes(move: VolumeMove): number {
    return this.#running.get(move.id)?.run.sentBytes(move) ?? 0;
  }

  #begin(id: string): void {
    const running: Running = { run: new MoveRun(id, this.#deps), ended: Promise.resolve(), wake: () => {} };
    this.#running.set(id, running);
    running.ended = this.#drive(running).finally(() => this.#running.delete(id));
  }

  async #drive(running: Running): Promise<void> {
    const { store, log } = this.#deps;
    await store.turns.next();
    while (!this.#isStopped) {
      const pauseMs = await running.run.advance().catch((error: unknown) => {
        if (!isTermOver(error)) log(`volume move: ${error}`, "warning");
        return RETRY_MS;
      });
      if (pauseMs === undefined || this.#isStopped) return;
      if (pauseMs === 0) continue;
      await new Promise<void>((resolve) => {
        const cancel = store.clock.after(pauseMs, resolve);
        running.wake = () => {
          cancel();
          resolve();
        };
      });
    }
  }
}
