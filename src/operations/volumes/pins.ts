/** Reads the pins of volumes from the leader. */
import { type ListPinsResponse, VolumePinsService } from "../../api/generated/tswarm/v1/volume_pins.js";
import { type Connection, RpcError, unlessStatus } from "../connection.js";
import { Status } from "../rpc-status.js";

/** The pins of a cluster, the services that name each volume, and the moves. */
export type Pins = ListPinsResponse;

export const NO_PINS: Pins = { pins: [], uses: [], moves: [], startFirstServices: [] };

/** Lists the pins. One of Docker's managers, if it is asked directly, has none. */
export async function listPins(connection: Connection): Promise<Pins> {
  return (await unlessStatus(Status.UNIMPLEMENTED, connection.call(VolumePinsService.listPins, {}))) ?? NO_PINS;
}

/** Returns the answer of a call; undefined when the manager is too old to know the call. */
export function unlessOutdated<Response>(call: Promise<Response>): Promise<Response | undefined> {
  return unlessStatus(Status.UNIMPLEMENTED, call);
}

/**
 * Returns the answer of a call that cannot be done without.
 * @param what names the feature: "moving a volume"
 * @throws RpcError when the manager is too old to know the call
 */
export async function requireSupport<Response>(what: string, call: Promise<Response>): Promise<Response> {
  const response = await unlessOutdated(call);
  if (response === undefined) throw outdatedError(what);
  return response;
}

export function outdatedError(what: string): RpcError {
  return new RpcError(
    `${what} is not possible while a manager runs an earlier release of tswarm; upgrade all managers first`,
    Status.FAILED_PRECONDITION,
  );
}
