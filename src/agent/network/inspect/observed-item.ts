/** Builds the items by which a node answers `tsctl net inspect`. */
import { ItemState, type ObservedItem } from "../../../api/generated/tswarm/v1/link.js";

/** The states of kernel objects, as the libraries below name them. */
export const ITEM_STATES = {
  present: ItemState.ITEM_PRESENT,
  missing: ItemState.ITEM_MISSING,
  different: ItemState.ITEM_DIFFERENT,
  extra: ItemState.ITEM_EXTRA,
} as const;

export function observedItem(
  fields: Partial<ObservedItem> & Pick<ObservedItem, "kind" | "place" | "key" | "state">,
): ObservedItem {
  return {
    wanted: "",
    found: "",
    networkId: "",
    serviceId: "",
    endpointId: "",
    weight: 0,
    connections: 0,
    remedy: "",
    ...fields,
  };
}
