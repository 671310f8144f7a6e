import type { KnownVolume } from "../../client/volumes/volume-states.js";
import { timestampText } from "../render/time-ago.js";
import { expiresMs } from "./state-text.js";

/** Returns a volume as JSON; the keys are documented and must not change. */
export function volumeJson(volume: KnownVolume): Record<string, unknown> {
  const { name, driver, nodeId, node, mountpoint, createdAt, labels, options, users } = volume;
  const { usage, services, state, holder, move } = volume;
  const endMs = expiresMs(volume);
  return {
    ...{ name, driver, nodeId, node, mountpoint, created: timestampText(createdAt), labels, options, users },
    size: usage?.sizeBytes ?? null,
    changed: timestampText(usage?.changedAt),
    services,
    state,
    holder,
    movingTo: state === "moving" ? (move?.toNodeName ?? "") : "",
    expires: endMs === undefined ? "" : new Date(endMs).toISOString(),
  };
}
