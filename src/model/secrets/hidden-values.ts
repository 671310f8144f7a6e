/** Keeps environment values and volume options out of errors: an engine quotes the options of a mount, and a health check may print anything. Pure. */
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { HOOK_KEYS, hooksOf } from "../hooks/lifecycle-hooks.js";
import { stepsOf } from "../hooks/pre-start.js";
import { withoutUrlPasswords } from "../text/url-passwords.js";
import { containerOf, readWorkload } from "../workload.js";

export const HIDDEN = "(hidden)";
/** Shorter values, such as "1" and "yes", are ordinary words of any message. */
const MIN_VALUE_LENGTH = 4;
/** Matches what an engine says about a local volume that it cannot mount: its device and its options, up to the kernel's answer. */
const MOUNT_DETAILS = /(?<=failed to mount local volume: ).*(?=: [^:]*$)/s;

/**
 * Replaces the values of a specification in a text. A connection that hides them gives a specification without them, so the options of a mount are
 * also recognized by their place.
 * @param name of the service; a value that is part of it or of the image's name is no secret
 * @param more other values to replace
 */
export function withoutValues(
  text: string,
  spec: TaskSpec | undefined,
  name = "",
  more: readonly string[] = [],
): string {
  const { env, mounts } = readWorkload(spec).settings;
  const options = mounts.flatMap(({ volumeOptions }) => Object.values(volumeOptions?.driverConfig?.options ?? {}));
  const settings = [...env, ...options.flatMap((option) => option.split(","))];
  const ofHooks = HOOK_KEYS.flatMap((key) => hooksOf(spec, key)).flatMap((hook) =>
    Object.values(hook.environment ?? {}),
  );
  const values = [...more, ...ofHooks, ...options, ...settings.flatMap((setting) => /=(.*)/s.exec(setting)?.[1] ?? [])];
  const known = `${name} ${containerOf(spec)?.image ?? ""} ${HIDDEN}`;
  // An error may quote a value's lines one by one.
  const cleaned = values
    .flatMap((value) => [value, ...value.split(/\p{Cc}/u).map((line) => line.trim())])
    .filter((value) => value.length >= MIN_VALUE_LENGTH && !known.includes(value))
    .sort((a, b) => b.length - a.length)
    .reduce((rest, value) => rest.replaceAll(value, HIDDEN), text.replace(MOUNT_DETAILS, HIDDEN));
  return withoutUrlPasswords(cleaned);
}

/** Returns the environment values of a service's pre-start steps, whose errors the status of its update quotes. */
export function stepValues(spec: ServiceSpec | undefined): readonly string[] {
  return stepsOf(spec).flatMap(({ environment = {} }) => Object.values(environment));
}
