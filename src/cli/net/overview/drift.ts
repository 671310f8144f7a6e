/** Lists the kernel objects that have drifted, and joins the nodes that agree. The module is pure. */
import type { ObservedItem } from "../../../api/generated/tswarm/v1/link.js";
import { isDrifted, itemState } from "../../../diagnosis/network/drift-counts.js";
import { readable } from "../../../diagnosis/wording.js";
import type { Evidence } from "./evidence.js";

/** The objects of one kind that have drifted alike in one namespace. */
export interface Drift {
  readonly nodeIds: readonly string[];
  readonly place: string;
  readonly kind: string;
  readonly state: string;
  readonly keys: readonly string[];
  /** Whether it needs an operator. */
  readonly isLasting: boolean;
}

export function driftOf({ snapshot, observations }: Evidence): readonly Drift[] {
  const likeness = ({ place, kind, state }: ObservedItem): string => JSON.stringify([place, kind, state]);
  const ofNodes = observations.flatMap(({ nodeId, result }) =>
    [...Map.groupBy((result?.items ?? []).filter(isDrifted), likeness).values()].map((alike) => {
      const first = alike[0]!;
      const drift = {
        place: readable(snapshot, first.place),
        kind: first.kind,
        state: itemState(first),
        keys: alike.map(({ key }) => key),
        isLasting: alike.some(({ remedy }) => remedy !== ""),
      };
      return { nodeId, drift };
    }),
  );
  return [...Map.groupBy(ofNodes, ({ drift }) => JSON.stringify(drift)).values()].map((alike) => ({
    ...alike[0]!.drift,
    nodeIds: alike.map(({ nodeId }) => nodeId),
  }));
}
