/** Adds to a snapshot the pins that tie volumes to nodes, and the moves of volumes. */
import { type ListPinsResponse, VolumePinsService } from "../../api/generated/tswarm/v1/volume_pins.js";
import { viewerPins } from "../../model/secrets/viewer-forms.js";
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { LEADER_TIMEOUT_MS, type Source } from "./source.js";

export const PINS: Source<ListPinsResponse> = {
  ask: ({ connection, timeoutMs }) => askForPins(connection, timeoutMs),
  forViewer: viewerPins,
  gap: ({ pins }) => !pins && { source: "volumes", reason: "no leader of tswarm has answered" },
  // The list also names the services of each volume, and the managers that are Docker's.
  outdatedBy: () => ["node", "service", "tswarm.volume-pin", "tswarm.volume-move"],
};

/** Lists the pins; undefined when no leader answers. */
export function askForPins(
  connection: Connection,
  timeoutMs = LEADER_TIMEOUT_MS,
): Promise<ListPinsResponse | undefined> {
  return unlessFailed(connection.call(VolumePinsService.listPins, {}, timeoutMs));
}
