/** Reads the pins of volumes from the leader. */
import { type ListPinsResponse, VolumePinsService } from "../../api/generated/tswarm/v1/volume_pins.js";
import { type Connection, unlessStatus } from "../connection.js";
import { Status } from "../rpc-status.js";

/** The pins of a cluster, the services that name each volume, and the moves. */
export type Pins = ListPinsResponse;

export const NO_PINS: Pins = { pins: [], uses: [], moves: [], startFirstServices: [] };

/** Lists the pins. One of Docker's managers, if it is asked directly, has none. */
export async function listPins(connection: Connection): Promise<Pins> {
  return (await unlessStatus(Status.UNIMPLEMENTED, connection.call(VolumePinsService.listPins, {}))) ?? NO_PINS;
}
