/** Starts and stops the leader's loops and services for volumes, once for each term. */

import type { NodeCaller } from "../../../access/own-call.js";
import { ControlLoop } from "../../../loop/control-loop.js";
import { adoptCluster } from "./adopt-running-tasks.js";
import { CopyIdentifier } from "./copy-identifier.js";
import { DirectoryWatcher } from "./directory-watcher.js";
import { VolumeMover } from "./move-run.js";
import { Surveyor } from "./node-survey.js";
import { PinReconciler } from "./pin-reconciler.js";
import { RemovedStacks } from "./removed-stacks.js";
import { VolumeAdopter } from "./volume-adopter.js";
import type { VolumePinsOptions } from "./volume-pins-service.js";
import { VolumePins } from "./volume-pins-service.js";

export interface LeaderVolumesOptions extends Omit<VolumePinsOptions, "surveyor" | "mover"> {
  readonly caller: NodeCaller;
}

export class LeaderVolumes {
  readonly pins: VolumePins;
  readonly surveyor: Surveyor;
  /** The loop that keeps the pins. */
  readonly loop: ControlLoop;
  /** Identifies the managers' copies. It is a separate loop, so that it never delays a new task. */
  readonly identities: ControlLoop;
  readonly directories: DirectoryWatcher;
  /** The loop of {@link directories}. */
  readonly ties: ControlLoop;
  readonly mover: VolumeMover;
  readonly adopt: () => Promise<void>;

  constructor(options: LeaderVolumesOptions) {
    const { store, caller, log } = options;
    this.surveyor = new Surveyor(store, caller);
    this.mover = new VolumeMover(options);
    this.loop = new ControlLoop(
      store,
      store.clock,
      [new RemovedStacks(store), new VolumeAdopter(store), new PinReconciler(store, this.surveyor)],
      log,
    );
    this.identities = new ControlLoop(store, store.clock, [new CopyIdentifier(store, caller)], log);
    this.directories = new DirectoryWatcher(store, caller);
    this.ties = new ControlLoop(store, store.clock, [this.directories], log);
    this.pins = new VolumePins({ ...options, surveyor: this.surveyor, mover: this.mover });
    this.adopt = () => adoptCluster(store);
  }

  start(): void {
    this.loop.start();
    this.identities.start();
    this.ties.start();
    this.mover.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.loop.stop(), this.identities.stop(), this.ties.stop(), this.mover.stop()]);
  }

  idle(): Promise<void> {
    return this.loop.idle();
  }
}
