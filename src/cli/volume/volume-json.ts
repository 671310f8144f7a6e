import type { BackupStatus } from "../../api/generated/tswarm/v1/backups.js";
import type { KnownVolume } from "../../client/volumes/volume-states.js";
import { statusJson } from "../backup-target/status-text.js";
import { timestampText } from "../render/time-ago.js";
import { volumeJson } from "./find-volumes.js";
import { expiresMs } from "./state-text.js";

/** Returns a volume with its state as JSON; the keys are documented and must not change. */
export function knownVolumeJson(volume: KnownVolume, backup?: BackupStatus): Record<string, unknown> {
  const { usage, services, state, holder, move } = volume;
  const endMs = expiresMs(volume);
  return {
    ...volumeJson(volume),
    size: usage?.sizeBytes ?? null,
    changed: timestampText(usage?.changedAt),
    services,
    state,
    holder,
    movingTo: state === "moving" ? (move?.toNodeName ?? "") : "",
    expires: endMs === undefined ? "" : new Date(endMs).toISOString(),
    backup: statusJson(backup),
  };
}
