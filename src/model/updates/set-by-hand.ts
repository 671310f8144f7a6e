/**
 * A restriction that was set by hand on a stack's service outlives its deployments, until a file names its label. The
 * leader lists such labels in another label, which no file has. The module is pure.
 */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { HTTP_LABEL_PREFIX, httpRoutingOf, routeLabel } from "../ingress/http-routes.js";
import { isSwitchedOff } from "../ingress/http-settings.js";
import { RULE_KEYS } from "../ingress/route-opening.js";
import { ALLOW_LABELS } from "../network/allow-list-labels.js";
import { ALLOW_FROM_LABEL } from "../network/allow-lists.js";
import { clientsFor, widening } from "../network/list-widening.js";
import { PUBLISH_LABEL } from "../ports/publish-label.js";
import { labelAgainstOpening } from "../ports/publish-opening.js";
import { BY_HAND_LABEL } from "../stacks/compose-meaning.js";
import { entryTexts } from "../text/split-words.js";
import { withLabels } from "./closed-ways.js";
import { MAY_DROP_LABEL } from "./protections.js";

type Spec = ServiceSpec | undefined;

const ROUTE_KEYS = [...RULE_KEYS, "policy", "forward-auth-headers"];
const OF_PORTS: readonly string[] = [...ALLOW_LABELS, PUBLISH_LABEL];

export function labelsSetByHand(spec: Spec): readonly string[] {
  const labels = labelsOf(spec);
  return entryTexts(labels[BY_HAND_LABEL] ?? "").filter((name) => labels[name] !== undefined);
}

/** Whether a service has a list of addresses, or publishes a port on some addresses only. */
export function hasPortRestriction(spec: Spec): boolean {
  return OF_PORTS.some((name) => labelsOf(spec)[name] !== undefined);
}

/** Marks the restrictions that an update adds or changes, and with them the routes that it adds. */
export function markedByHand(before: ServiceSpec, after: ServiceSpec): ServiceSpec {
  const [had, has] = [labelsOf(before), labelsOf(after)];
  const changed = Object.keys(has).filter((name) => has[name] !== had[name]);
  const restricting = changed.filter((name) => OF_PORTS.includes(name) || isAccessRule(name, has[name]!));
  const known = httpRoutingOf(had)?.routes.map(({ name }) => name) ?? [];
  const added = (httpRoutingOf(has)?.routes ?? []).filter(({ name }) => name !== "" && !known.includes(name));
  const ofRoutes = changed.filter((label) => added.some(({ name }) => label.startsWith(routeLabel(name, ""))));
  return withMark(after, [...labelsSetByHand(after), ...restricting, ...(restricting.length > 0 ? ofRoutes : [])]);
}

/** Gives the specification of a file the restrictions that were set by hand. One that has the mark is from no file. */
export function withRestrictionsByHand(live: Spec, written: ServiceSpec): ServiceSpec {
  const own = labelsOf(written);
  const dropped = entryTexts(own[MAY_DROP_LABEL] ?? "").map((word) => `tswarm.${word}`);
  const names = labelsSetByHand(live).filter((name) => own[name] === undefined && !dropped.includes(name));
  if (names.length === 0 || own[BY_HAND_LABEL] !== undefined) return written;
  const kept = Object.fromEntries(names.map((name) => [name, labelFor(name, live!, written)]));
  // The rules of a route end with the route.
  const all = Object.keys({ ...own, ...kept });
  const hasRoute = (label: string): boolean => {
    const prefix = label.slice(0, label.lastIndexOf(".") + 1);
    return httpRoutingOf(own) !== undefined && all.some((one) => one.startsWith(prefix) && !isRuleKey(one));
  };
  const staying = names.filter((name) => kept[name] !== undefined && (OF_PORTS.includes(name) || hasRoute(name)));
  return withMark(withLabels(written, Object.fromEntries(staying.map((name) => [name, kept[name]]))), staying);
}

/** A rollback that keeps such a label keeps its mark. */
export function withMarksOf(present: Spec, restored: ServiceSpec): ServiceSpec {
  const [has, gets] = [labelsOf(present), labelsOf(restored)];
  const kept = labelsSetByHand(present).filter(
    (name) => has[name] === gets[name] || (name in gets && OF_PORTS.includes(name)),
  );
  return kept.length === 0 ? restored : withMark(restored, [...labelsSetByHand(restored), ...kept]);
}

/** Fits a label to the ports of a file. A list that cannot protect them stays as it is, and is then refused. */
function labelFor(name: string, live: ServiceSpec, written: ServiceSpec): string | undefined {
  if (name === PUBLISH_LABEL) return labelAgainstOpening(live, written);
  const text = labelsOf(live)[name];
  if (name !== ALLOW_FROM_LABEL) return text;
  const fitted = clientsFor(live, written);
  return widening(name, live, withLabels(written, { [name]: fitted })) ? text : fitted;
}

function isAccessRule(label: string, text: string): boolean {
  return isRuleKey(label) && !isSwitchedOff(text);
}

function isRuleKey(label: string): boolean {
  return label.startsWith(HTTP_LABEL_PREFIX) && ROUTE_KEYS.includes(label.split(".").at(-1)!);
}

function withMark(spec: ServiceSpec, names: readonly string[]): ServiceSpec {
  const mark = [...new Set(names)].sort().join() || undefined;
  return mark === labelsOf(spec)[BY_HAND_LABEL] ? spec : withLabels(spec, { [BY_HAND_LABEL]: mark });
}

function labelsOf(spec: Spec): Readonly<Record<string, string>> {
  return spec?.annotations?.labels ?? {};
}
