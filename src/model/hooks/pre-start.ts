/** Reads and writes the service label with the steps that run before the tasks of a new version start. This module is pure. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { UpdateStatus_UpdateState as UpdateState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { attempt } from "../../async/attempt.js";
import { imageProblem, parseImage } from "../images/image-reference.js";
import { internalLabel, type Label, serviceLabel } from "../labels/label.js";
import { isJob } from "../service-spec.js";
import { hasFailedAtStep, readUpdate } from "../status/update-report.js";
import { isMapping } from "../text/decode.js";
import { splitWords } from "../text/split-words.js";

export const PRE_START_LABEL = "tswarm.pre-start";
/** The label of the job that runs a service's steps. Its value is the id of that service. */
export const PRE_START_OF_LABEL = "tswarm.pre-start.of";
export const MAX_PRE_START_STEPS = 16;

export const PRE_START_LABELS: readonly Label[] = [
  serviceLabel(PRE_START_LABEL, "what runs before the tasks of a new version", "a command, or a JSON list of steps"),
  internalLabel(PRE_START_OF_LABEL, "service"),
];

export interface PreStartStep {
  /** The arguments of the image's entrypoint; without them, the image's own command runs. */
  readonly command?: readonly string[];
  /** Without an image, the step runs in that of the service. */
  readonly image?: string;
  readonly user?: string;
  readonly working_dir?: string;
  readonly privileged?: boolean;
  /** Variables on top of those of the service. */
  readonly environment?: Readonly<Record<string, string>>;
}

/** The label cannot be read. The message says why, without naming the label. */
export class PreStartError extends Error {}

const KEYS = "command, image, user, working_dir, privileged and environment";

export function preStartLabel(spec: ServiceSpec | undefined): string | undefined {
  return spec?.annotations?.labels[PRE_START_LABEL];
}

/** Returns the steps of a service. A job has none, nor has a label that cannot be read, which an earlier release may have stored. */
export function stepsOf(spec: ServiceSpec | undefined): readonly PreStartStep[] {
  const text = preStartLabel(spec);
  if (text === undefined || isJob(spec)) return [];
  return attempt(() => readPreStart(text), PreStartError) ?? [];
}

/** Returns why {@link stepsOf} skips what a service's label says; undefined when it does not. */
export function whyStepsAreSkipped(spec: ServiceSpec | undefined): string | undefined {
  try {
    const hasSteps = readPreStart(preStartLabel(spec) ?? "").length > 0;
    return hasSteps && isJob(spec) ? `the label ${PRE_START_LABEL} has no effect on a job` : undefined;
  } catch (error) {
    if (error instanceof PreStartError) return `the label ${PRE_START_LABEL} has no effect: ${error.message}`;
    throw error;
  }
}

/** Returns what the status of a service says about the step that its update waits for; undefined when it waits for none. */
export function awaitedStep({ updateStatus }: Service): string | undefined {
  return readUpdate(updateStatus).step === undefined ? undefined : updateStatus!.message;
}

export function isPausedByStep({ updateStatus }: Service): boolean {
  return updateStatus?.state === UpdateState.PAUSED && hasFailedAtStep(readUpdate(updateStatus));
}

/** Returns the value of the label. */
export function writePreStart(steps: readonly PreStartStep[]): string {
  return JSON.stringify(steps);
}

/** Reads the value of the label. An empty value has no steps. @throws PreStartError */
export function readPreStart(text: string): readonly PreStartStep[] {
  if (text.trim() === "") return [];
  if (text.trimStart().startsWith("{")) throw new PreStartError("steps must be a list; put them between [ and ]");
  const list = text.trimStart().startsWith("[") ? parseList(text) : [{ command: text }];
  if (list.length > MAX_PRE_START_STEPS) {
    throw new PreStartError(`there are ${list.length} steps, and at most ${MAX_PRE_START_STEPS} are allowed`);
  }
  return list.map((value, at) => {
    const refuse = (reason: string): never => {
      throw new PreStartError(`step ${at + 1}: ${reason}`);
    };
    return readStep(value, refuse);
  });
}

function parseList(text: string): readonly unknown[] {
  try {
    return JSON.parse(text) as readonly unknown[];
  } catch {
    throw new PreStartError('the value is not valid JSON; write a list such as [{"command": "./manage.py migrate"}]');
  }
}

type Refuse = (reason: string) => never;

function readStep(value: unknown, refuse: Refuse): PreStartStep {
  if (!isMapping(value)) return refuse(`a step must be a JSON object with some of the keys ${KEYS}`);
  const { command, image, user, working_dir, privileged, environment, per_replica, ...others } = value;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) refuse(`${JSON.stringify(unknown)} is unknown; the keys are ${KEYS}`);
  if (per_replica !== undefined && per_replica !== false) {
    refuse(
      "per_replica is not supported, because a step runs once for the service; to run a command in each replica, use the image's entrypoint",
    );
  }
  if (privileged !== undefined && typeof privileged !== "boolean") refuse("privileged must be true or false");
  const text = (key: string, one: unknown): string | undefined =>
    one === undefined || typeof one === "string" ? one : refuse(`${key} must be a string`);
  const step: PreStartStep = {
    command: readCommand(command, refuse),
    image: text("image", image),
    user: text("user", user),
    working_dir: text("working_dir", working_dir),
    privileged: privileged as boolean | undefined,
    environment: readEnvironment(environment, refuse),
  };
  if (step.image !== undefined && !parseImage(step.image)) {
    refuse(`the image ${JSON.stringify(step.image)} ${imageProblem(step.image)}`);
  }
  if (!step.command?.length && step.image === undefined) refuse("it needs a command or an image");
  return Object.fromEntries(Object.entries(step).filter(([, one]) => one !== undefined));
}

export function readCommand(value: unknown, refuse: Refuse): readonly string[] | undefined {
  if (value === undefined) return undefined;
  if (typeof value === "string") {
    return splitWords(value) ?? refuse("the command has an unterminated quote or a trailing backslash");
  }
  const isWords = Array.isArray(value) && value.every((word) => typeof word === "string");
  return isWords ? value : refuse("command must be a string or a list of strings");
}

export function readEnvironment(value: unknown, refuse: Refuse): Readonly<Record<string, string>> | undefined {
  if (value === undefined) return undefined;
  const isGood = ([name, one]: readonly [string, unknown]): boolean => /^[^=]+$/.test(name) && typeof one === "string";
  if (isMapping(value) && Object.entries(value).every(isGood)) return value as Readonly<Record<string, string>>;
  return refuse('environment must be an object of strings, such as {"MODE": "migrate"}');
}
