/** How nodes and clients count the kernel objects that `tsctl net inspect` compares. */
import { ItemState } from "../../api/generated/tswarm/v1/link.js";

/** The kinds of which the tables also list objects that have not drifted. */
export const LISTED_KINDS: readonly string[] = ["destination", "dns"];
/** The limit on each of these lists for one node without --all: about one screen, so that drift is not buried. */
export const LISTED_ROWS = 40;

/** How many objects of one kind a node wants and has. */
export interface KindTally {
  readonly kind: string;
  wanted: number;
  present: number;
  drifted: number;
}

/** Adds one object to the total of its kind. @returns that total */
export function countItem(totals: Map<string, KindTally>, kind: string, state: ItemState): KindTally {
  let total = totals.get(kind);
  if (!total) {
    total = { kind, wanted: 0, present: 0, drifted: 0 };
    totals.set(kind, total);
  }
  if (state !== ItemState.ITEM_EXTRA) total.wanted++;
  if (state === ItemState.ITEM_PRESENT) total.present++;
  else total.drifted++;
  return total;
}
