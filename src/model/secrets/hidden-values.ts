/** Keeps environment values, arguments and options out of errors: an engine quotes commands and mounts, and a health check may print anything. Pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { HOOK_KEYS, hooksOf } from "../hooks/lifecycle-hooks.js";
import { stepsOf } from "../hooks/pre-start.js";
import { PRIMARY_CHECK_LABEL } from "../readiness/readiness-checks.js";
import { replaceFreeText, type Span } from "../status/own-words.js";
import { stateOf } from "../task-states.js";
import { withoutUrlPasswords } from "../text/url-passwords.js";
import { containerLabelOf, containerOf, readWorkload } from "../workload.js";
import { argumentsOf, HIDDEN } from "./hidden-arguments.js";

export { HIDDEN };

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
  return withoutOptions(text, spec, name, [...more, ...variableValues(spec), ...argumentValues(spec)]);
}

/** Returns a task's error without values. Until it has a node, only managers write it, and they quote no variable. */
export function errorWithoutValues(task: Task): string {
  const { status, spec, serviceAnnotations, logDriver } = task;
  // The cluster's default log driver is in the task, but not in its specification.
  const more = Object.values(logDriver?.options ?? {});
  const hide = stateOf(task) < TaskState.ASSIGNED ? withoutOptions : withoutValues;
  return status?.err ? hide(status.err, spec, serviceAnnotations?.name ?? "", more) : "";
}

/** As {@link errorWithoutValues}, but keeps the options that the task's own specification has, such as the path of a mount. */
export function errorWithOptions(task: Task): string {
  const { status, spec, serviceAnnotations, logDriver } = task;
  const error = status?.err ?? "";
  if (error === "" || stateOf(task) < TaskState.ASSIGNED) return error;
  const ofCluster = spec?.logDriver ? [] : Object.values(logDriver?.options ?? {});
  const values = [...ofCluster, ...variableValues(spec), ...argumentValues(spec)];
  return replaceFreeText(error, spansOf(values, error, spec, serviceAnnotations?.name), HIDDEN);
}

function withoutOptions(text: string, spec: TaskSpec | undefined, name: string, more: readonly string[]): string {
  const { mounts } = readWorkload(spec).settings;
  const options = mounts.flatMap(({ volumeOptions }) => Object.values(volumeOptions?.driverConfig?.options ?? {}));
  const ofLogDriver = Object.values(spec?.logDriver?.options ?? {});
  const values = [...more, ...ofLogDriver, ...options, ...valuesOf(options.flatMap((option) => option.split(",")))];
  const spans = spansOf(values, text, spec, name);
  const details = MOUNT_DETAILS.exec(text);
  if (details) spans.push([details.index, details.index + details[0].length]);
  return withoutUrlPasswords(replaceFreeText(text, spans, HIDDEN));
}

function spansOf(values: readonly string[], text: string, spec: TaskSpec | undefined, name = ""): Span[] {
  const known = `${name} ${containerOf(spec)?.image ?? ""} ${HIDDEN}`;
  // An error may quote a value's lines one by one.
  return values
    .flatMap((value) => [value, ...value.split(/\p{Cc}/u).map((line) => line.trim())])
    .filter((value) => value.length >= MIN_VALUE_LENGTH && !known.includes(value))
    .flatMap((value) => placesOf(value, text));
}

function variableValues(spec: TaskSpec | undefined): readonly string[] {
  const hooks = HOOK_KEYS.flatMap((key) => hooksOf(spec, key));
  const ofHooks = hooks.flatMap((hook) => Object.values(hook.environment ?? {}));
  return [...ofHooks, ...valuesOf(readWorkload(spec).settings.env)];
}

function argumentValues(spec: TaskSpec | undefined): readonly string[] {
  const workload = readWorkload(spec);
  if (workload.kind === "other") return [];
  const commands = [
    [...workload.spec.command, ...(containerOf(spec)?.args ?? [])],
    workload.spec.healthcheck?.test.slice(1) ?? [],
    [containerLabelOf(spec, PRIMARY_CHECK_LABEL) ?? ""],
    ...HOOK_KEYS.flatMap((key) => hooksOf(spec, key)).map(({ command }) => command),
  ];
  return commands.flatMap(argumentsWithValues);
}

/**
 * An error may quote only the value of --password=VALUE, or one word of a script. Most words of a script are also those
 * of its messages, so only the ones that mix letters and digits count.
 */
function argumentsWithValues(command: readonly string[]): readonly string[] {
  const words = argumentsOf(command);
  const parts = words.flatMap((word) => word.split(/[\s"';|&()=]+/));
  return [
    ...words,
    ...words.flatMap((word) => /^[\w.-]+=(\S+)/.exec(word)?.[1] ?? []),
    ...parts.filter((part) => /\d/.test(part) && /[a-z]/i.test(part)),
  ];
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

/** Returns the environment values and arguments of a service's pre-start steps, whose errors the status of its update quotes. */
export function stepValues(spec: ServiceSpec | undefined): readonly string[] {
  return stepsOf(spec).flatMap(({ environment = {}, command = [] }) => [
    ...Object.values(environment),
    ...argumentsWithValues(command),
  ]);
}
