/** Derives the history's events from the records of the cluster's images. The module is pure. */
import { shortReference } from "../../../../model/images/image-reference.js";
import type { NewEvent } from "../../../../store/cause.js";
import type { StoreReader } from "../../../../store/tables.js";
import { nodeNameOf } from "../../../calls/names.js";
import type { RecordChange } from "../../../feature.js";
import { HOLDERS, NAMES } from "./records.js";

const TYPE = "cluster-image";

export function imageEvents({ action, object }: RecordChange, read: StoreReader): NewEvent | undefined {
  if (object.kind === HOLDERS.kind) {
    const nodes = HOLDERS.of(object).nodeIds.map((id) => nodeNameOf(read, id));
    const message = `the images that were sent to the cluster are now stored on ${nodes.sort().join(", ")}`;
    return { type: TYPE, id: "holders", action: "update", attributes: { nodes: nodes.join() }, message };
  }
  if (object.kind !== NAMES.kind) return undefined;
  const { name, digest } = NAMES.of(object);
  const event = { type: TYPE, id: name, attributes: { name, digest } };
  if (action === "remove") return { ...event, action, message: `image name ${name} was removed` };
  return { ...event, action: "push", message: `image ${shortReference(`${name}@${digest}`)} was pushed` };
}
