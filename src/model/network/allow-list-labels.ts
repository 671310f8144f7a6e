/** The lists of addresses in the labels of tasks, which follow those of their service. The module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type Annotations,
  type PortConfig,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../async/get-or-add.js";
import type { Labels } from "../labels/client-labels.js";
import { type PublishingSpec, portKey } from "../ports/publish-label.js";
import { ownerName } from "../sidecars.js";
import { ALLOW_FROM_LABEL, ALLOW_TO_LABEL, type AllowLabel, allowListOf, type TransportPort } from "./allow-lists.js";
import { enforcedClients, isAbout, scopeTexts, transportPort } from "./list-ports.js";
import { nameOrGatewayEntry } from "./listed-names.js";
import { nodeLocalDriver } from "./node-local-networks.js";

export const ALLOW_LABELS: readonly AllowLabel[] = [ALLOW_FROM_LABEL, ALLOW_TO_LABEL];

/** The limit of both lists together. An entry of the log may hold four copies: two versions and their revisions. */
export const MAX_LIST_BYTES = 256 * 1024;
/** Every change of a task's state writes the whole task to the log, so a longer list is stored in its service alone. */
const MAX_STORED_LENGTH = 1024;
/** It stands for such a list. It is no list itself, and so allows nothing if it ever reaches a node. Tasks of 0.7.0 may have "see-service-for-names", of which the same holds. */
const LONG_LIST = "see-service";

/** Names what {@link hasNameOrGateway} finds, as the subject of a sentence. */
export const NAMES_SETTING = `the use of host names or host-gateway in the label ${ALLOW_TO_LABEL}`;

/** Values for some labels; undefined stands for no label. */
export type LabelValues = Readonly<Record<string, string | undefined>>;

const shortened = new WeakMap<Annotations, Annotations>();

/** Returns the first of the two labels that is there. */
export function allowLabelOf(annotations: Annotations | undefined): AllowLabel | undefined {
  return ALLOW_LABELS.find((label) => annotations?.labels[label] !== undefined);
}

/** Whether a service's list of destinations has a host name or `host-gateway`. */
export function hasNameOrGateway(annotations: Annotations | undefined): boolean {
  return nameOrGatewayEntry(allowListOf(ALLOW_TO_LABEL, annotations?.labels)) !== undefined;
}

export function listBytes(spec: PublishingSpec | undefined): number {
  return ALLOW_LABELS.reduce((sum, label) => sum + (spec?.annotations?.labels[label]?.length ?? 0), 0);
}

/** Returns the first of the two labels that a change adds or edits. */
export function changedList(
  before: PublishingSpec | undefined,
  after: PublishingSpec | undefined,
): AllowLabel | undefined {
  const [had, has] = [before, after].map((spec) => spec?.annotations?.labels);
  return ALLOW_LABELS.find((label) => has?.[label] !== undefined && has[label] !== had?.[label]);
}

export function listsIn(labels: Labels = {}): LabelValues {
  return { [ALLOW_FROM_LABEL]: labels[ALLOW_FROM_LABEL], [ALLOW_TO_LABEL]: labels[ALLOW_TO_LABEL] };
}

/** Returns the same object if it has these values already. */
export function withLabelValues(annotations: Annotations, values: LabelValues): Annotations {
  if (Object.keys(values).every((name) => annotations.labels[name] === values[name])) return annotations;
  const entries = Object.entries({ ...annotations.labels, ...values });
  const labels = Object.fromEntries(entries.filter((entry): entry is [string, string] => entry[1] !== undefined));
  return { ...annotations, labels };
}

export function storedList(text: string): string {
  return text.length <= MAX_STORED_LENGTH ? text : LONG_LIST;
}

export function storedLists(lists: LabelValues): LabelValues {
  return Object.fromEntries(Object.entries(lists).map(([label, text]) => [label, text && storedList(text)]));
}

/** Returns a service's annotations as its stored tasks have them. */
export function taskAnnotations(service: Annotations | undefined): Annotations | undefined {
  if (!service || !allowLabelOf(service)) return service;
  return getOrAdd(shortened, service, () => withLabelValues(service, storedLists(listsIn(service.labels))));
}

/**
 * Returns the clients of a task's ports: those of its service. A port in host mode that the service has given up stays
 * open until the task is replaced, so it is closed if it had a list, which the service can no longer name.
 */
export function taskClients(
  task: Task,
  spec: PublishingSpec | undefined,
  previous: PublishingSpec | undefined,
): string | undefined {
  const text = enforcedClients(spec);
  const earlier = [task.serviceAnnotations?.labels, previous?.annotations?.labels];
  if (earlier.every((labels) => labels?.[ALLOW_FROM_LABEL] === undefined)) return text;
  const given = givenUpPorts(task, spec);
  if (given.length === 0) return text;
  const present = allowListOf(ALLOW_FROM_LABEL, spec?.annotations?.labels);
  const lists = earlier.map((labels) => allowListOf(ALLOW_FROM_LABEL, labels));
  const closed = given.filter((port) => !isAbout(present, port) && lists.some((list) => isAbout(list, port)));
  return closed.length === 0 ? text : [text ?? [], scopeTexts(closed).map((ports) => `none:${ports}`)].flat().join();
}

/** Says why no node can hold a task to its lists, as the end of a sentence; undefined if it can, or there are none. */
export function listObstacle(task: Task): string | undefined {
  if (!allowLabelOf(task.serviceAnnotations)) return undefined;
  if (ownerName(task.spec) !== undefined) return `in the network of service ${ownerName(task.spec)}`;
  const local = task.networks.find(({ network }) => nodeLocalDriver(network));
  return local && `on network ${local.network?.spec?.annotations?.name}`;
}

/** A number that the node has chosen is only in the task's status. */
function givenUpPorts({ endpoint, status }: Task, spec: PublishingSpec | undefined): readonly TransportPort[] {
  const open = [...(endpoint?.ports ?? []), ...(status?.portStatus?.ports ?? [])].filter(
    ({ publishMode, publishedPort }) => publishMode === PublishMode.HOST && publishedPort > 0,
  );
  if (open.length === 0) return [];
  const [wanted, asked] = [spec?.endpoint, endpoint?.spec].map((one) => new Set(one?.ports.map(portKey)));
  const keyOf = (port: PortConfig) => portKey(asked!.has(portKey(port)) ? port : { ...port, publishedPort: 0 });
  return open.filter((port) => !wanted!.has(keyOf(port))).map(transportPort);
}
