/** Reads the labels that choose the cluster's load balancer and how it balances a service, and what nodes report. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterSpec, ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { NodeDescription } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type Label, oneOf, serviceLabel } from "../labels/label.js";
import { ALGORITHMS_LABEL } from "../labels/node-labels.js";

export const DRIVER_LABEL = "tswarm.load-balancer";
export const DRIVER_CHOICES = ["ipvs", "nftables", "auto"] as const;
export type DriverChoice = (typeof DRIVER_CHOICES)[number];

export const ALGORITHM_LABEL = "tswarm.load-balancer.algorithm";
export const ALGORITHMS = ["round-robin", "source-hash", "least-connections"] as const;
export type Algorithm = (typeof ALGORITHMS)[number];

export const PREFER_LABEL = "tswarm.load-balancer.prefer";
export const PREFERENCES = ["any-node", "same-node"] as const;

export const LOAD_BALANCING_LABELS: readonly Label[] = [
  { name: DRIVER_LABEL, places: ["cluster"], description: "the driver of all nodes", ...oneOf(...DRIVER_CHOICES) },
  serviceLabel(ALGORITHM_LABEL, "how a task is chosen for a connection; by default round-robin", oneOf(...ALGORITHMS)),
  serviceLabel(PREFER_LABEL, "whose tasks a node chooses first; by default any-node", oneOf(...PREFERENCES)),
];

/** Parses the value of {@link DRIVER_LABEL}. @returns undefined for anything but {@link DRIVER_CHOICES} */
export function parseDriverChoice(text: string | undefined): DriverChoice | undefined {
  return DRIVER_CHOICES.find((choice) => choice === text);
}

/** Returns the cluster's choice. A label that cannot be parsed is ignored. */
export function driverChoiceOf(cluster: ClusterSpec | undefined): DriverChoice {
  return parseDriverChoice(cluster?.annotations?.labels[DRIVER_LABEL]) ?? "auto";
}

/** Returns a service's algorithm. A label that cannot be parsed is ignored. */
export function algorithmOf(service: ServiceSpec | undefined): Algorithm {
  return ALGORITHMS.find((one) => one === service?.annotations?.labels[ALGORITHM_LABEL]) ?? "round-robin";
}

/** Returns whether a node sends a service's connections to its own tasks, as long as one of them serves. */
export function prefersSameNode(service: ServiceSpec | undefined): boolean {
  return service?.annotations?.labels[PREFER_LABEL] === "same-node";
}

/** Returns whether only IPVS has the algorithm. */
export function needsIpvs(algorithm: string): boolean {
  return algorithm === "least-connections";
}

/** Returns whether a node reports that its driver has the algorithm. */
export function hasAlgorithm(description: NodeDescription | undefined, algorithm: Algorithm): boolean {
  return (description?.engine?.labels[ALGORITHMS_LABEL] ?? "round-robin").split(",").includes(algorithm);
}

/** Says how a node gets an algorithm that its driver lacks. */
export function algorithmRemedy(algorithm: string, driver: string): string {
  return needsIpvs(algorithm) && driver !== "ipvs"
    ? 'run "tsctl update --load-balancer ipvs", or choose another algorithm'
    : "install the kernel's module for it and restart tswarmd, or choose another algorithm";
}

/** The limit on nodes that a message lists by name, since they share one line. */
const MAX_NAMED = 5;

/** Groups nodes by what is said about them. @returns each text with the names of its nodes: "h1, h2 and 3 more" */
export function namesByText(nodes: readonly (readonly [name: string, text: string])[]): ReadonlyMap<string, string> {
  const texts = [...new Set(nodes.map(([, text]) => text))].sort();
  return new Map(
    texts.map((text) => {
      const names = nodes.flatMap(([name, own]) => (own === text ? [name] : [])).sort();
      const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : "";
      return [text, names.slice(0, MAX_NAMED).join(", ") + more];
    }),
  );
}

/** Names nodes in one line: "h1, h2 and 3 more". */
export function hostnamesText(nodes: readonly Node[]): string {
  return namesByText(nodes.map(({ id, description }) => [description?.hostname || id, ""])).get("") ?? "";
}
