/**
 * Decides what an automatic rollback restores. Nobody watches it, so it keeps what the failed update has restricted:
 * the addresses of published ports, the lists of clients and destinations, and the access rules of routes. It does not
 * take place where it would open what no label can keep closed. The module is pure.
 */

import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { openedRoute, withAccessRulesOf, withClientListsOf } from "../ingress/route-opening.js";
import { withLabelValues } from "../network/allow-list-labels.js";
import { isLanNetwork } from "../network/lan-networks.js";
import { narrowerLists } from "../network/list-widening.js";
import { PUBLISH_LABEL } from "../ports/publish-label.js";
import { labelAgainstOpening } from "../ports/publish-opening.js";
import { serviceNetworks } from "../service-spec.js";
import { ownerName } from "../sidecars.js";
import type { RollbackNotes } from "../status/update-report.js";
import { lossText, lostProtections, type NetworkLookUp } from "./protections.js";
import { withMarksOf } from "./set-by-hand.js";

const MAX_NAMED_LABELS = 5;

export interface SafeRollback {
  /** Undefined when no rollback can keep the restrictions. */
  readonly spec: ServiceSpec | undefined;
  /** What is kept or lost, or why there is no rollback. A plain rollback has none of them. */
  readonly notes: RollbackNotes;
}

/**
 * @param isOnNodeNetwork whether the previous version is on the network host or bridge, where no port can be restricted
 * @param networkOf without it, the isolation that networks give is not compared
 */
export function safeRollback(
  failed: ServiceSpec | undefined,
  previous: ServiceSpec,
  isOnNodeNetwork = false,
  networkOf?: NetworkLookUp,
): SafeRollback {
  const refuse = (text: string): SafeRollback => ({
    spec: undefined,
    notes: { obstacle: { kind: "would-open", text } },
  });
  const losses = lostProtections(failed, previous, networkOf);
  const opens = losses.find((loss) => loss.opens)?.opens;
  if (opens) return refuse(opens);
  const lost = losses.length > 0 ? lossText(losses) : undefined;
  const [tried = {}, before = {}] = [failed, previous].map((spec) => spec?.annotations?.labels);
  const ofPorts = labelAgainstOpening(failed, previous);
  if (ofPorts !== undefined && isOnNodeNetwork) return refuse("a restricted port");
  const lists = narrowerLists(failed, previous);
  if (typeof lists === "string") return refuse(`addresses that ${lists} forbids`);
  const [keptList] = Object.keys(lists);
  if (keptList && (isOnNodeNetwork || takesNoList(previous, networkOf))) {
    return refuse(`addresses that ${keptList} forbids`);
  }
  const opened = openedRoute(tried, before);
  const ofRoutes = opened === undefined ? before : withAccessRulesOf(tried, before);
  if (!ofRoutes) return refuse(opened!);
  const restricted = { ...lists, ...(ofPorts !== undefined && { [PUBLISH_LABEL]: ofPorts }) };
  const { labels } = withLabelValues(
    { ...previous.annotations!, labels: withClientListsOf(tried, ofRoutes) },
    restricted,
  );
  const kept = Object.keys({ ...before, ...labels }).filter((name) => labels[name] !== before[name]);
  if (kept.length === 0) return { spec: previous, notes: { lost } };
  const names = kept.sort().slice(0, MAX_NAMED_LABELS).join(", ") + (kept.length > MAX_NAMED_LABELS ? ", …" : "");
  return {
    spec: withMarksOf(failed, { ...previous, annotations: { ...previous.annotations!, labels } }),
    notes: { kept: `${kept.length > 1 ? "labels" : "label"} ${names}`, lost },
  };
}

/** No list holds for a sidecar, or for a task with an interface in its node's LAN. */
function takesNoList(spec: ServiceSpec, networkOf: NetworkLookUp | undefined): boolean {
  return (
    ownerName(spec.task) !== undefined || serviceNetworks(spec).some(({ target }) => isLanNetwork(networkOf?.(target)))
  );
}
