/** Keeps environment values and volume options out of errors: an engine quotes the options of a mount, and a health check may print anything. Pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { HOOK_KEYS, hooksOf } from "../hooks/lifecycle-hooks.js";
import { stepsOf } from "../hooks/pre-start.js";
import { replaceFreeText, type Span } from "../status/own-words.js";
import { stateOf } from "../task-states.js";
import { withoutUrlPasswords } from "../text/url-passwords.js";
import { containerOf, readWorkload } from "../workload.js";

export const HIDDEN = "(hidden)";
/** Shorter values, such as "1" and "yes", are ordinary words of any message. */
const MIN_VALUE_LENGTH = 4;
/** Matches what an engine says about a local volume that it cannot mount: its device and its options, up to the kernel's answer. */
const MOUNT_DETAILS = /(?<=failed to mount local volume: ).*(?=: [^:]*$)/s;

/**
 * Replaces the values of a specification in the free text of a sentence. A connection that hides them gives a
 * specification without them, so the options of a mount are also recognized by their place.
 * @param name of the service; a value that is part of it or of the image's name is no secret
 * @param more other values to replace
 */
export function withoutValues(
  text: string,
  spec: TaskSpec | undefined,
  name = "",
  more: readonly string[] = [],
): string {
  return withoutOptions(text, spec, name, [...more, ...variableValues(spec)]);
}

/** Returns a task's error without values. Until it has a node, only managers write it, and they quote no variable. */
export function errorWithoutValues(task: Task, more: readonly string[] = []): string {
  const { status, spec, serviceAnnotations } = task;
  const hide = stateOf(task) < TaskState.ASSIGNED ? withoutOptions : withoutValues;
  return status?.err ? hide(status.err, spec, serviceAnnotations?.name ?? "", more) : "";
}

function withoutOptions(text: string, spec: TaskSpec | undefined, name: string, more: readonly string[]): string {
  const { mounts } = readWorkload(spec).settings;
  const options = mounts.flatMap(({ volumeOptions }) => Object.values(volumeOptions?.driverConfig?.options ?? {}));
  const known = `${name} ${containerOf(spec)?.image ?? ""} ${HIDDEN}`;
  // An error may quote a value's lines one by one.
  const spans = [...more, ...options, ...valuesOf(options.flatMap((option) => option.split(",")))]
    .flatMap((value) => [value, ...value.split(/\p{Cc}/u).map((line) => line.trim())])
    .filter((value) => value.length >= MIN_VALUE_LENGTH && !known.includes(value))
    .flatMap((value) => placesOf(value, text));
  const details = MOUNT_DETAILS.exec(text);
  if (details) spans.push([details.index, details.index + details[0].length]);
  return withoutUrlPasswords(replaceFreeText(text, spans, HIDDEN));
}

function variableValues(spec: TaskSpec | undefined): readonly string[] {
  const hooks = HOOK_KEYS.flatMap((key) => hooksOf(spec, key));
  const ofHooks = hooks.flatMap((hook) => Object.values(hook.environment ?? {}));
  return [...ofHooks, ...valuesOf(readWorkload(spec).settings.env)];
}

/** @param settings such as "KEY=value" */
function valuesOf(settings: readonly string[]): readonly string[] {
  return settings.flatMap((setting) => /=(.*)/s.exec(setting)?.[1] ?? []);
}

function placesOf(value: string, text: string): readonly Span[] {
  const spans: Span[] = [];
  for (let at = text.indexOf(value); at >= 0; at = text.indexOf(value, at + value.length)) {
    spans.push([at, at + value.length]);
  }
  return spans;
}

/** Returns the environment values of a service's pre-start steps, whose errors the status of its update quotes. */
export function stepValues(spec: ServiceSpec | undefined): readonly string[] {
  return stepsOf(spec).flatMap(({ environment = {} }) => Object.values(environment));
}
