/** Handles the specifications that come back from clients which have seen them with hidden values. The module is pure. */

import { isDeepStrictEqual } from "node:util";
import { type ContainerSpec, ServiceSpec, type TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { processRuntime, readWorkload } from "../workload.js";
import { HIDDEN } from "./hidden-values.js";
import { variableName } from "./variable-name.js";
import { viewerSpec } from "./viewer-forms.js";

/** Returns what a place is to have. Places are the parts of a specification in which `viewerSpec` may hide something. */
type Change = <Value>(place: string, value: Value) => Value;

/** COMPAT(0.7.0): its `up --images-only` reports a difference for each field that has neither the file's value nor this one. */
const NOT_COMPARED = "present";

/**
 * Puts the stored values into the places that a client has sent back as it saw them. Any other value is hidden, so it
 * differs from the stored one, and no answer can confirm a guess.
 */
export function withStoredValues(sent: ServiceSpec, stored: ServiceSpec | undefined): ServiceSpec {
  const real = placesOf(stored);
  const seen = stored ? [viewerSpec(stored), previousReleaseSpec(stored)].map(placesOf) : [];
  const hidden = placesOf(viewerSpec(sent));
  return mapPlaces(sent, (place, value) => {
    const isAsSeen = seen.some((places) => isDeepStrictEqual(places.get(place), value));
    return (isAsSeen ? real : hidden).get(place) as typeof value;
  });
}

/** Names the places that a change would fill with the word for hidden values. */
export function newlyHiddenPlaces(spec: ServiceSpec, stored: ServiceSpec | undefined): readonly string[] {
  const hiddenIn = (one: ServiceSpec | undefined): readonly string[] =>
    [...placesOf(one)].flatMap(([place, value]) => (hasHiddenWord(value) ? place : []));
  const places = hiddenIn(spec);
  return places.length === 0 ? [] : [...new Set(places).difference(new Set(hiddenIn(stored)))];
}

/** COMPAT(0.7.0): returns `viewerSpec` with the word that its tsctl compares with nothing. */
export function previousReleaseSpec(spec: ServiceSpec): ServiceSpec {
  return mapPlaces(viewerSpec(spec), (place, value) => {
    if (!hasHiddenWord(value)) return value;
    if (Array.isArray(value)) return [NOT_COMPARED] as typeof value;
    if (typeof value === "string" && place.startsWith("container label ")) return NOT_COMPARED as typeof value;
    return JSON.parse(JSON.stringify(value).replaceAll(HIDDEN, NOT_COMPARED)) as typeof value;
  });
}

/** The word ends a value, also one that is a part of a label's JSON. */
function hasHiddenWord(value: unknown): boolean {
  const text = JSON.stringify(value) ?? "";
  return text.includes(`${HIDDEN}"`) || text.includes(`${HIDDEN}\\"`);
}

function placesOf(spec: ServiceSpec | undefined): ReadonlyMap<string, unknown> {
  const places = new Map<string, unknown>();
  if (!spec) return places;
  // A copy has the same form for the same content, whoever has made the object.
  mapPlaces(ServiceSpec.decode(ServiceSpec.encode(spec).finish()), (place, value) => {
    places.set(place, value);
    return value;
  });
  return places;
}

function mapPlaces(spec: ServiceSpec, change: Change): ServiceSpec {
  const { annotations, task } = spec;
  const logDriver = task?.logDriver && { ...task.logDriver, options: change("log driver", task.logDriver.options) };
  return {
    ...spec,
    annotations: annotations && { ...annotations, labels: mapLabels("label", annotations.labels, change) },
    task: task && { ...task, runtime: mapRuntime(task, change), logDriver },
  };
}

function mapRuntime(task: TaskSpec, change: Change): TaskSpec["runtime"] {
  const workload = readWorkload(task);
  if (workload.kind === "other") return task.runtime;
  if (workload.kind === "process") return processRuntime(mapSettings(workload.spec, change));
  const args = change("args", workload.spec.args);
  const labels = mapLabels("container label", workload.spec.labels, change);
  return { $case: "container", value: { ...mapSettings(workload.spec, change), args, labels } };
}

function mapSettings<Spec extends Pick<ContainerSpec, "command" | "env" | "healthcheck" | "mounts">>(
  spec: Spec,
  change: Change,
): Spec {
  const counts = new Map<string, number>();
  const env = spec.env.map((entry) => {
    // A variable may be set several times.
    const name = variableName(entry);
    const count = (counts.get(name) ?? 0) + 1;
    counts.set(name, count);
    return change(count === 1 ? `env ${name}` : `env ${name} (${count})`, entry);
  });
  return {
    ...spec,
    env,
    command: change("command", spec.command),
    healthcheck: spec.healthcheck && { ...spec.healthcheck, test: change("healthcheck test", spec.healthcheck.test) },
    mounts: spec.mounts.map((one) => ({ ...one, volumeOptions: change(`mount ${one.target}`, one.volumeOptions) })),
  };
}

function mapLabels(kind: string, labels: Readonly<Record<string, string>>, change: Change): Record<string, string> {
  return Object.fromEntries(Object.entries(labels).map(([name, text]) => [name, change(`${kind} ${name}`, text)]));
}
