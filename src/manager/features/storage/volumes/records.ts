/** The store's records of volumes. A pin ties a volume to its holder, the node with its data; a move changes that. */

import { VolumeMove, VolumePin } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import type { StoreReader } from "../../../../store/tables.js";
import { nodeNameOf } from "../../../calls/names.js";
import { type Codec, jsonCodec, Records } from "../../../resource-records.js";

export const PINS = new Records("tswarm.volume-pin", "tswarm.v1.VolumePin", VolumePin, ({ name }) => name);
export const MOVES = new Records("tswarm.volume-move", "tswarm.v1.VolumeMove", VolumeMove, ({ id }) => id);

const TEXT: Codec<string> = {
  encode: (text) => ({ finish: () => Buffer.from(text) }),
  decode: (bytes) => Buffer.from(bytes).toString(),
};
/** The ids of the services that were stored with start-first before volumes were pinned, and keep that order. */
export const KEPT_START_FIRST = new Records("tswarm.kept-start-first", "tswarm.v1.ServiceId", TEXT, (id) => id);
/** The ids of the database servers that have at most one task in a slot without a label that says so. */
export const SOLE_SERVERS = new Records("tswarm.sole-server", "tswarm.v1.ServiceId", TEXT, (id) => id);
/** The data directories of a database server that its node has found on a network file system. */
export const SERVED_SHARES = new Records<{ readonly serviceId: string; readonly paths: readonly string[] }>(
  "tswarm.served-shares",
  "tswarm.v1.ServedShares",
  jsonCodec(),
  ({ serviceId }) => serviceId,
);

export function newPin(name: string): VolumePin {
  return VolumePin.fromPartial({ name });
}

/** Returns the pin with a node as its holder. What it said of the data is dropped if the node changes. */
export function pinnedTo(pin: VolumePin, read: StoreReader, nodeId: string): VolumePin {
  const ofData = nodeId === pin.nodeId ? {} : { lineage: undefined, hasStartedEmpty: undefined };
  const ofCopy = { copyId: undefined, doubt: undefined, recoveryDoubt: undefined };
  return { ...pin, nodeId, nodeName: nodeNameOf(read, nodeId), copies: [], isReleased: false, ...ofData, ...ofCopy };
}

/** Returns the list with the item, which it then has once. */
export function including(list: readonly string[], item: string): readonly string[] {
  return list.includes(item) ? list : [...list, item];
}

/** Returns the name under which a volume's old copy is put aside. It stays within NAME_MAX. */
export function oldCopyNameOf(name: string, marker: string, nowMs: number): string {
  const suffix = marker + new Date(nowMs).toISOString().replace(/\D/g, "").slice(0, 14);
  return name.slice(0, 255 - suffix.length) + suffix;
}
