/** Runs all recorded moves while this manager leads. */
import type { VolumeMove } from "../../api/generated/tswarm/v1/volume_pins.js";
import { type MoveDependencies, MoveRun } from "./move-run.js";
import { OperationDriver } from "./operation-driver.js";
import { MOVES } from "./records.js";

export class VolumeMover extends OperationDriver<VolumeMove, MoveRun> {
  constructor(dependencies: MoveDependencies) {
    super(dependencies, MOVES, "volume move", (id) => new MoveRun(id, dependencies));
  }

  sentBytes(move: VolumeMove): number {
    return this.get(move.id)?.sentBytes(move) ?? 0;
  }
}
