/** Finds the labels of tswarm that are unknown, misplaced or have a bad value, for the manager and for all clients. The module is pure. */
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { netmaskMistake } from "../network/netmasks.js";
import { isNear } from "../text/is-near.js";
import { containerOf, readWorkload } from "../workload.js";
import type { Label, LabelPlace } from "./label.js";
import { LABEL_NAMES } from "./label-names.js";
import { isPastedTraefikGuard, plainName, showInvisible } from "./pasted-names.js";

export type PlacedLabel = readonly [place: LabelPlace, name: string, value: string];

export interface LabelFault {
  readonly text: string;
  /** Whether the manager refuses the label when it is new. Otherwise it is accepted with a warning. */
  readonly isRefused: boolean;
  /** Whether a label that is unknown or misplaced was meant to restrict access. */
  readonly restrictsAccess?: boolean;
  /** Set for a label that is known, restricts no access, and has no effect in its place. Earlier releases only warned of it. */
  readonly isMisplaced?: boolean;
  /** The mistakes that tsctl refuses itself, since a Docker leader would accept them. */
  readonly mistake?: "pasted-name" | "invented-restriction" | "netmask";
}

/** A message lists no more labels than these. */
const MAX_CHOICES = 10;

/** The labels of a service whose values are lists of addresses. */
const ADDRESS_LIST = /^tswarm\.(?:allow-from|allow-to|publish-on|http\.(?:routes\.[^.]*\.)?(?:allow|listen))$/;
/** The words of an unknown name which show that it was meant to keep somebody out. */
const RESTRICTING_WORD =
  /(?:^|[._/-])(?:ip)?(?:(?:allow|deny|block)(?:ed|list|from|to|ips?)?|denied|(?:white|black)list|firewall|restrict(?:ed)?|source-?range)(?:$|[._/-])/i;
const LISTS_ADVICE = "list the allowed clients in tswarm.allow-from, or the allowed destinations in tswarm.allow-to";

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

/** Returns why a label cannot be read. Stored labels pass through this, so it must accept all that it ever has. */
export function readingFault(label: PlacedLabel, known: readonly Label[]): LabelFault | undefined {
  return declarationFault(label, [label], known);
}

/**
 * Returns why tsctl refuses the new labels of an object, whoever leads. Other faults are left to the
 * leader, which may know more labels than this client.
 */
export function clientRefusals(given: readonly PlacedLabel[], stored: readonly PlacedLabel[] = []): readonly string[] {
  return labelFaults(given, stored).flatMap(({ text, isRefused, mistake }) => (isRefused && mistake ? text : []));
}

/** Returns the warnings about the labels of an object other than a service. */
export function labelWarnings(place: LabelPlace, labels: Readonly<Record<string, string>> | undefined): string[] {
  return labelFaults(labelsAt(place, labels)).map(({ text }) => text);
}

/** Returns why a node does not create a volume with these labels; undefined if it does. */
export function volumeLabelRefusal(labels: Readonly<Record<string, string>>): string | undefined {
  return labelFaults(labelsAt("volume", labels)).find(({ isRefused }) => isRefused)?.text;
}

function faultOf(given: PlacedLabel, all: readonly PlacedLabel[], known: readonly Label[]): LabelFault | undefined {
  return pastedFault(given, known) ?? netmaskFault(given) ?? declarationFault(given, all, known);
}

function declarationOf(name: string, known: readonly Label[]): Label | undefined {
  return known.find((one) => (one.name.endsWith(".") ? name.startsWith(one.name) : name === one.name));
}

/** Finds a name that would be one of ours, or a restriction of Traefik, without its odd characters. */
function pastedFault([place, name]: PlacedLabel, known: readonly Label[]): LabelFault | undefined {
  const plain = plainName(name);
  // What follows a known prefix, such as the name of a header, is checked by the label's feature.
  if (plain === name || declarationOf(name, known)) return undefined;
  const problem = `label ${quoted(name)} has spaces, quotes or special characters in its name`;
  const mistake = "pasted-name";
  const label = declarationOf(plain, known);
  if (label) {
    const where = label.places.includes(place) ? "" : `, and set it on the ${whereOf(label)}`;
    const isRefused = label.restrictsAccess === true || unknownFault(place, name, known)?.isRefused === true;
    return { text: `${problem}; write ${bare(plain)}${where}`, isRefused, mistake, ...accessOf(label) };
  }
  if ((place === "service" || place === "container") && isPastedTraefikGuard(name))
    return { text: `${problem}; write ${bare(plain)}`, isRefused: true, restrictsAccess: true, mistake };
  const unknown = unknownFault(place, plain, known);
  return unknown?.isRefused ? { ...unknown, text: `${problem}, and ${unknown.text}`, mistake } : undefined;
}

function netmaskFault([place, name, value]: PlacedLabel): LabelFault | undefined {
  const reason = place === "service" && ADDRESS_LIST.test(name) ? netmaskMistake(value) : undefined;
  if (reason === undefined) return undefined;
  return { text: `label ${bare(name)}: ${reason}`, isRefused: true, restrictsAccess: true, mistake: "netmask" };
}

function declarationFault(
  given: PlacedLabel,
  all: readonly PlacedLabel[],
  known: readonly Label[],
): LabelFault | undefined {
  const [place, name, value] = given;
  const label = declarationOf(name, known);
  if (!label) return unknownFault(place, name, known);
  if (label.places.includes(place)) {
    const verdict = label.parse?.(value) ?? true;
    if (verdict === true) return undefined;
    return { text: `label ${name}: ${verdict || `${quoted(value)} is not ${label.form}`}`, isRefused: true };
  }
  // Compose files often give one block of labels to both the container and the service.
  if (!label.restrictsAccess && all.some((one) => label.places.includes(one[0]) && one[1] === name && one[2] === value))
    return undefined;
  return {
    text: `label ${name} has no effect on a ${place}; set it on the ${whereOf(label)}`,
    isRefused: !label.isInternal,
    ...(label.restrictsAccess ? accessOf(label) : { isMisplaced: true }),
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
  const invented = !meant && !family && /^tswarm$/i.test(prefix) && inventedFault(place, name, usable);
  if (invented) return invented;
  if (!isOurs && !meant && !family) return undefined;
  const where = !meant || meant.places.includes(place) ? "" : ` on the ${whereOf(meant)}`;
  const relatives = usable.flatMap((one) => (family?.reserves?.test(one.name) ? one.name : []));
  const choice =
    relatives.length > 0 && relatives.length <= MAX_CHOICES
      ? relatives.join(", ")
      : "one of the labels that tswarm's manual lists in docs/labels.md";
  const advice = meant ? `did you mean ${meant.name}${where}?` : `use ${choice}`;
  const isRefused = family !== undefined || meant?.restrictsAccess === true;
  return {
    text: `label ${bare(name)} is unknown; ${advice}`,
    isRefused,
    ...accessOf(meant ?? family),
  };
}

/** Finds an unknown name that was meant to restrict access, such as tswarm.ports.allow-from or tswarm.deny-from. */
function inventedFault(place: LabelPlace, name: string, usable: readonly Label[]): LabelFault | undefined {
  const letters = (text: string): string => text.toLowerCase().replace(/[^a-z\d]/g, "");
  // Only a last part of several words, such as publish-on, is specific enough: "policy" could be about anything.
  const endsAlike = (one: Label): boolean => {
    const last = one.name.split(".").at(-1)!;
    return last.includes("-") && last !== "read-only" && letters(name).endsWith(letters(last));
  };
  const meant = usable.find((one) => one.restrictsAccess && endsAlike(one));
  if (!meant && !RESTRICTING_WORD.test(name)) return undefined;
  const where = !meant || meant.places.includes(place) ? "" : ` on the ${whereOf(meant)}`;
  const text = `label ${bare(name)} is unknown; ${meant ? `did you mean ${meant.name}${where}?` : LISTS_ADVICE}`;
  return { text, isRefused: true, restrictsAccess: true, mistake: "invented-restriction" };
}

function accessOf(label: Label | undefined): Pick<LabelFault, "restrictsAccess"> {
  return label?.restrictsAccess ? { restrictsAccess: true } : {};
}

function whereOf({ places: [place] }: Label): string | undefined {
  return WHERE[place!] ?? place;
}

function bare(name: string): string {
  return quoted(name).slice(1, -1);
}

export function quoted(text: string): string {
  return showInvisible(JSON.stringify(text.length > 80 ? `${text.slice(0, 79)}…` : text));
}
