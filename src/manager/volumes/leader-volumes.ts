/** Assembles what the leader does for volumes, for one term. */
import type { NodeCaller } from "../access/own-call.js";
import { ControlLoop } from "../loop/control-loop.js";
import { PinKeeper } from "./pin-keeper.js";
import { ServiceChecks } from "./service-checks.js";
import { Surveyor } from "./survey.js";
import { VolumeMover } from "./volume-mover.js";
import { VolumePins, type VolumePinsOptions } from "./volume-pins-service.js";

export interface LeaderVolumesOptions extends Omit<VolumePinsOptions, "surveyor" | "checks" | "mover"> {
  readonly caller: NodeCaller;
}

export class LeaderVolumes {
  readonly pins: VolumePins;
  readonly checks: ServiceChecks;
  /** The loop that keeps the pins. Its owner starts and stops it with the others. */
  readonly loop: ControlLoop;
  readonly mover: VolumeMover;

  constructor(options: LeaderVolumesOptions) {
    const { store, caller, nodeId, log } = options;
    const surveyor = new Surveyor(store, caller);
    this.checks = new ServiceChecks(store, surveyor, nodeId);
    this.mover = new VolumeMover(options);
    this.loop = new ControlLoop(store, store.clock, [new PinKeeper(store, surveyor)], log);
    this.pins = new VolumePins({ ...options, surveyor, checks: this.checks, mover: this.mover });
  }
}
