/** The filters of lists and events, for `--filter` of tsctl and `filters` of the Engine API. This module is pure. */
import type { Network, Node, Service } from "../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Membership as Membership } from "../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../api/generated/docker/swarmkit/v1/types.js";
import { authorText } from "../model/history/author.js";
import { networkDriver, predefinedNetwork } from "../model/network/node-local-networks.js";
import { runtimeName } from "../model/workload.js";
import { type ClusterEvent, EVENT_TYPES } from "./events/describe.js";
import { networkName, nodeName, serviceMode, serviceName } from "./objects.js";

/** Tells whether an object matches a value. `words` lists the valid values of a filter that has only a few. */
export type Matcher<T> = ((object: T, value: string) => boolean) & { readonly words?: readonly string[] };
export type Matchers<T> = Readonly<Record<string, Matcher<T>>>;

/** Returns whether an object matches every filter that has a matcher. Values of one key are alternatives, except labels, which must all match. */
export function matchAll<T>(
  values: ReadonlyMap<string, readonly string[]>,
  matchers: Matchers<T>,
): (object: T) => boolean {
  const given = [...values].filter(([key, { length }]) => length > 0 && Object.hasOwn(matchers, key));
  return (object) =>
    given.every(([key, wanted]) => {
      const matches = (value: string) => matchers[key]!(object, value);
      return key.endsWith("label") ? wanted.every(matches) : wanted.some(matches);
    });
}

/** Returns the matcher of a property that is one of a few words. */
export function oneOfWords<T>(words: readonly string[], wordOf: (object: T) => string | undefined): Matcher<T> {
  return Object.assign((object: T, value: string) => wordOf(object) === value, { words });
}

/** @param wanted KEY, or KEY=VALUE */
export function hasLabel(labels: Readonly<Record<string, string>> | null | undefined, wanted: string): boolean {
  const [key = "", ...value] = wanted.split("=");
  return Object.hasOwn(labels ?? {}, key) && (value.length === 0 || labels![key] === value.join("="));
}

/** Converts label filters for a request to a manager: `{zone: "a"}` for `zone=a`. An empty value matches any. */
export function labelFilters(wanted: readonly string[] = []): Record<string, string> {
  return Object.fromEntries(wanted.map((one) => one.split("=")).map(([key, ...value]) => [key, value.join("=")]));
}

export const hasIdPrefix: Matcher<{ readonly id: string }> = ({ id }, value) => id.startsWith(value);

export const SERVICE_FILTERS = {
  id: hasIdPrefix,
  name: (service, value) => serviceName(service).startsWith(value),
  mode: oneOfWords(["replicated", "global", "replicated-job", "global-job"], serviceMode),
  runtime: oneOfWords(["container", "process"], ({ spec }: Service) => runtimeName(spec?.task)),
  label: ({ spec }, value) => hasLabel(spec?.annotations?.labels, value),
} satisfies Matchers<Service>;

export const NODE_FILTERS: Matchers<Node> = {
  id: hasIdPrefix,
  name: (node, value) => nodeName(node).startsWith(value),
  role: oneOfWords(["manager", "worker"], ({ role }) => NodeRole[role]?.toLowerCase()),
  membership: oneOfWords(["accepted", "pending"], ({ spec }) => spec && Membership[spec.membership]?.toLowerCase()),
  label: ({ description }, value) => hasLabel(description?.engine?.labels, value),
  "node.label": ({ spec }, value) => hasLabel(spec?.annotations?.labels, value),
};

export const networkScope = (network: Network): string => (predefinedNetwork(network) ? "local" : "swarm");

export const NETWORK_FILTERS = {
  id: hasIdPrefix,
  name: (network, value) => networkName(network).includes(value),
  driver: (network, value) => networkDriver(network) === value,
  scope: oneOfWords(["swarm", "local"], networkScope),
  label: ({ spec }, value) => hasLabel(spec?.annotations?.labels, value),
} satisfies Matchers<Network>;

/** Matches the events of an object, and those of tasks that name it. */
function eventsOf(type: ClusterEvent["type"]): Matcher<ClusterEvent> {
  return ({ type: actual, id, attributes }, value) =>
    actual === type ? id.startsWith(value) || attributes.name === value : attributes[type] === value;
}

/** The types of events that only the history has. */
const HISTORY_TYPES = [
  "cluster",
  "volume",
  "ingress",
  "certificate",
  "backup-target",
  "cluster-image",
  "notification-target",
  "silence",
  "variable",
];

export const EVENT_MATCHERS: Matchers<ClusterEvent> = {
  type: oneOfWords([...EVENT_TYPES, ...HISTORY_TYPES], ({ type }) => type),
  event: ({ action }, value) => action === value,
  ...Object.fromEntries(EVENT_TYPES.filter((type) => type !== "task").map((type) => [type, eventsOf(type)])),
  author: ({ recorded }, value) => recorded?.author?.name === value || authorText(recorded?.author) === value,
};
