/** Finds the labels of tswarm that are unknown, misplaced or have a bad value, for the manager and for all clients. The module is pure. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { isNear } from "../text/is-near.js";
import { containerOf, readWorkload } from "../workload.js";
import type { Label, LabelPlace } from "./label.js";
import { LABEL_NAMES } from "./label-names.js";

export type PlacedLabel = readonly [place: LabelPlace, name: string, value: string];

export interface LabelFault {
  readonly text: string;
  /** Whether the manager refuses the label when it is new. Otherwise it is accepted with a warning. */
  readonly isRefused: boolean;
  /** Whether a label that is unknown or misplaced was meant to restrict access. */
  readonly restrictsAccess?: boolean;
}

/** A message lists no more labels than these. */
const MAX_CHOICES = 10;

const WHERE: Partial<Record<LabelPlace, string>> = {
  service: "service (--label, or deploy.labels in Compose)",
  container: "container (--container-label, or labels outside of deploy in Compose)",
};

export function labelsAt(place: LabelPlace, labels: Readonly<Record<string, string>> = {}): readonly PlacedLabel[] {
  return Object.entries(labels).map(([name, value]) => [place, name, value]);
}

/** Lists the labels of a service, of its container and of its mounts. */
export function labelsOfService(spec: ServiceSpec | undefined): readonly PlacedLabel[] {
  return [
    ...labelsAt("service", spec?.annotations?.labels),
    ...labelsAt("container", containerOf(spec?.task)?.labels),
    ...readWorkload(spec?.task).settings.mounts.flatMap((mount) => labelsAt("mount", mount.volumeOptions?.labels)),
  ];
}

/**
 * Lists the faults of the labels of one object.
 * @param stored the labels that it has already; their faults are left out
 * @param known the registry; by default the clients' table, which has no parsers
 */
export function labelFaults(
  given: readonly PlacedLabel[],
  stored: readonly PlacedLabel[] = [],
  known: readonly Label[] = LABEL_NAMES,
): readonly LabelFault[] {
  return given.flatMap((label) => {
    const fault = faultOf(label, given, known);
    const isKept = fault && stored.some((one) => one.join() === label.join()) && faultOf(label, stored, known);
    return fault && !isKept ? fault : [];
  });
}

/** Returns the warnings about the labels of an object other than a service. */
export function labelWarnings(place: LabelPlace, labels: Readonly<Record<string, string>> | undefined): string[] {
  return labelFaults(labelsAt(place, labels)).map(({ text }) => text);
}

function faultOf(given: PlacedLabel, all: readonly PlacedLabel[], known: readonly Label[]): LabelFault | undefined {
  const [place, name, value] = given;
  const label = known.find((one) => (one.name.endsWith(".") ? name.startsWith(one.name) : name === one.name));
  if (!label) return unknownFault(place, name, known);
  if (label.places.includes(place)) {
    const verdict = label.parse?.(value) ?? true;
    if (verdict === true) return undefined;
    return { text: `label ${name}: ${verdict || `${quoted(value)} is not ${label.form}`}`, isRefused: true };
  }
  const isRefused = label.restrictsAccess === true;
  // Compose files often give one block of labels to both the container and the service.
  if (!isRefused && all.some((one) => label.places.includes(one[0]) && one[1] === name && one[2] === value))
    return undefined;
  return {
    text: `label ${name} has no effect on a ${place}: set it on the ${whereOf(label)}`,
    isRefused,
    ...accessOf(label),
  };
}

function unknownFault(place: LabelPlace, name: string, known: readonly Label[]): LabelFault | undefined {
  const [, prefix = "", rest = ""] = /^(?:(?:com|io|org)[._-])?([a-z]+)[._/-](.*)/is.exec(name) ?? [];
  if (!isNear(prefix, "tswarm")) return undefined;
  const isOurs = /^(?:com\.)?tswarm\./i.test(name);
  const usable = known.filter(({ isInternal }) => !isInternal);
  const meant =
    usable.find((one) => isNear(rest, one.name.replace(/^(?:com\.)?tswarm\./, ""))) ??
    usable.find((one) => isOurs && one.name.endsWith(`.${rest}`));
  const family = usable.find((one) => one.reserves?.test(name) && (one.restrictsAccess || one.places.includes(place)));
  if (!isOurs && !meant && !family) return undefined;
  const where = !meant || meant.places.includes(place) ? "" : ` on the ${whereOf(meant)}`;
  const relatives = usable.flatMap((one) => (family?.reserves?.test(one.name) ? one.name : []));
  const choice =
    relatives.length > 0 && relatives.length <= MAX_CHOICES ? relatives.join(", ") : "one of those in docs/labels.md";
  const advice = meant ? `did you mean ${meant.name}${where}?` : `use ${choice}`;
  const isRefused = family !== undefined || meant?.restrictsAccess === true;
  return {
    text: `label ${quoted(name).slice(1, -1)} is unknown: ${advice}`,
    isRefused,
    ...accessOf(meant ?? family),
  };
}

function accessOf(label: Label | undefined): Pick<LabelFault, "restrictsAccess"> {
  return label?.restrictsAccess ? { restrictsAccess: true } : {};
}

function whereOf({ places: [place] }: Label): string | undefined {
  return WHERE[place!] ?? place;
}

export function quoted(text: string): string {
  return JSON.stringify(text.length > 80 ? `${text.slice(0, 79)}…` : text);
}
