/** Remembers the volumes that prunes have deleted, whose pins are gone, so that a deployment can warn of them. */
import type { StoreReader } from "../../../../store/tables.js";
import { nodeNameOf } from "../../../calls/names.js";
import { addExtension, jsonCodec, Records, type RecordWriter } from "../../../resource-records.js";
import { PINS } from "./records.js";

interface PrunedVolume {
  readonly name: string;
  readonly nodeName: string;
}

const KEY = "last";
/** The limit on remembered volumes. The oldest are forgotten first. */
const MAX_PRUNED = 200;
const PRUNED = new Records(
  "tswarm.pruned-volumes",
  "tswarm.PrunedVolumes",
  jsonCodec<readonly PrunedVolume[]>(),
  () => KEY,
);

/** Records how a node's copy has gone, while its pin still exists. Whoever removes one by name needs no warning. */
export function noteRemoval(tx: RecordWriter, name: string, nodeId: string, isPruned: boolean): void {
  const pin = PINS.get(tx, name);
  if (pin?.nodeId !== nodeId) return;
  const known = PRUNED.get(tx, KEY) ?? [];
  const others = known.filter((one) => one.name !== name);
  const added = isPruned && pin.hasData ? [{ name, nodeName: nodeNameOf(tx, nodeId) }] : [];
  if (added.length === 0 && others.length === known.length) return;
  addExtension(tx, PRUNED.kind);
  PRUNED.put(tx, [...others, ...added].slice(-MAX_PRUNED));
}

/** Returns the name of the node on which a prune has deleted the volume's data, if one has. */
export function prunedFrom(read: StoreReader, name: string): string | undefined {
  return PRUNED.get(read, KEY)?.find((one) => one.name === name)?.nodeName;
}
