/** Reads the labels that decide which running tasks of a service get its traffic. The module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec, TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { attempt } from "../../async/attempt.js";
import { containerLabel, type Label, oneOf } from "../labels/label.js";
import { isJob } from "../service-spec.js";
import { ownerName } from "../sidecars.js";
import { hasComposeMeaning } from "../stacks/compose-meaning.js";
import { readDuration } from "../text/duration.js";
import { containerLabelOf, readWorkload } from "../workload.js";

export const ON_UNHEALTHY_LABEL = "com.tswarm.on-unhealthy";
export const PRIMARY_CHECK_LABEL = "com.tswarm.primary-check";
export const SINGLE_PRIMARY_LABEL = `${PRIMARY_CHECK_LABEL}.single`;
const INTERVAL_LABEL = `${PRIMARY_CHECK_LABEL}.interval`;
const TIMEOUT_LABEL = `${PRIMARY_CHECK_LABEL}.timeout`;
const RETRIES_LABEL = `${PRIMARY_CHECK_LABEL}.retries`;

export interface PrimaryCheck {
  readonly command: readonly string[];
  /** The pause between the end of a check and the next one. */
  readonly intervalMs: number;
  readonly timeoutMs: number;
  /** The number of failures in a row that make a primary a standby. */
  readonly retries: number;
}

const DEFAULTS = { intervalMs: 1000, timeoutMs: 3000, retries: 3 } as const;
const MIN_MS = 100;
const MAX_MS = 3_600_000;
const DURATION = { form: "a duration from 100ms to 1h", parse: (text: string) => readMs(text) !== undefined };

export const READINESS_LABELS: readonly Label[] = [
  containerLabel(
    ON_UNHEALTHY_LABEL,
    "whether an unhealthy task is replaced, which is the default outside of projects, or only gets no traffic",
    oneOf("restart", "no-traffic"),
  ),
  containerLabel(PRIMARY_CHECK_LABEL, "the check that a task must pass to get the service's traffic", {
    form: "a shell line, or a JSON list of words",
    parse: (text) => {
      const command = readCommand(text);
      return typeof command === "string" ? command : true;
    },
  }),
  containerLabel(INTERVAL_LABEL, "the pause between two primary checks; 1s by default", DURATION),
  containerLabel(TIMEOUT_LABEL, "how long a primary check may take; 3s by default", DURATION),
  containerLabel(RETRIES_LABEL, "how many failures in a row make a primary a standby; 3 by default", {
    form: "a number from 1 to 999",
    parse: (text) => readRetries(text) !== undefined,
  }),
  containerLabel(
    SINGLE_PRIMARY_LABEL,
    "whether only the newest of the tasks that pass the primary check gets traffic; false by default",
    oneOf("true", "false"),
  ),
];

export function isReadinessLabel(name: string): boolean {
  return READINESS_LABELS.some((label) => label.name === name);
}

/** Whether a task that fails its health check is left running. */
export function keepsUnhealthy(task: TaskSpec | undefined): boolean {
  return containerLabelOf(task, ON_UNHEALTHY_LABEL) === "no-traffic";
}

export type CheckedTask = Partial<Pick<Task, "spec" | "serviceAnnotations">>;

/** Says what becomes of a task that fails its health check. Under Compose nothing does: it is only reported. */
export function whenUnhealthy({ spec, serviceAnnotations }: CheckedTask): "restart" | "no-traffic" | "report" {
  if (keepsUnhealthy(spec)) return "no-traffic";
  if (!hasComposeMeaning(serviceAnnotations?.labels) || containerLabelOf(spec, ON_UNHEALTHY_LABEL)) return "restart";
  return primaryCheckOf(spec) ? "no-traffic" : "report";
}

/** Returns undefined for a task without a primary check, or with one that cannot be read. */
export function primaryCheckOf(task: TaskSpec | undefined): PrimaryCheck | undefined {
  const text = containerLabelOf(task, PRIMARY_CHECK_LABEL);
  if (text === undefined) return undefined;
  const command = readCommand(text);
  if (typeof command === "string") return undefined;
  return {
    command,
    intervalMs: readMs(containerLabelOf(task, INTERVAL_LABEL)) ?? DEFAULTS.intervalMs,
    timeoutMs: readMs(containerLabelOf(task, TIMEOUT_LABEL)) ?? DEFAULTS.timeoutMs,
    retries: readRetries(containerLabelOf(task, RETRIES_LABEL)) ?? DEFAULTS.retries,
  };
}

export function hasSinglePrimary(task: TaskSpec | undefined): boolean {
  return containerLabelOf(task, SINGLE_PRIMARY_LABEL) === "true" && primaryCheckOf(task) !== undefined;
}

/** Whether a task may run without getting traffic. */
export function usesReadiness(task: TaskSpec | undefined): boolean {
  return keepsUnhealthy(task) || primaryCheckOf(task) !== undefined;
}

/** Lists the labels of this module that a service has in vain, each in one line. */
export function* readinessWithoutEffect(spec: ServiceSpec): Iterable<string> {
  const { task } = spec;
  const { kind, settings } = readWorkload(task);
  // A container without a check of its own may have that of its image.
  const [test = kind === "container" ? "" : "NONE"] = settings.healthcheck?.test ?? [];
  if (keepsUnhealthy(task) && test === "NONE") {
    yield `label ${ON_UNHEALTHY_LABEL} has no effect without a health check`;
  } else if (keepsUnhealthy(task) && isJob(spec)) {
    yield `label ${ON_UNHEALTHY_LABEL} is of no use for a job, where its only effect is that unhealthy tasks are not retried; remove the label`;
  }
  if (containerLabelOf(task, PRIMARY_CHECK_LABEL) === undefined) {
    for (const name of [INTERVAL_LABEL, TIMEOUT_LABEL, RETRIES_LABEL, SINGLE_PRIMARY_LABEL]) {
      if (containerLabelOf(task, name) === undefined) continue;
      yield `label ${name} has no effect without the label ${PRIMARY_CHECK_LABEL}`;
    }
  } else if (isJob(spec)) {
    yield `label ${PRIMARY_CHECK_LABEL} is of no use for a job, because the label chooses the tasks that get a service's traffic`;
  } else if (ownerName(task) !== undefined) {
    yield `label ${PRIMARY_CHECK_LABEL} has no effect on a service that shares the network namespace of another service; set the label on ${ownerName(task)}`;
  }
}

/** Returns the words of a check, or why it has none. */
function readCommand(text: string): readonly string[] | string {
  const example = 'write a shell line, or a JSON list such as ["test", "-e", "/run/primary"]';
  const list: unknown = attempt(() => JSON.parse(text), SyntaxError);
  // A shell line may begin with the program "[", which a space follows.
  if (!Array.isArray(list) && /^\s*\[([^\s[]|\s*"[^"]*"\s*,)/.test(text)) {
    return `the value is not valid JSON; ${example}`;
  }
  const words: readonly unknown[] = Array.isArray(list) ? list : ["/bin/sh", "-c", text];
  if (!words.every((word) => typeof word === "string")) return `the list must have only strings; ${example}`;
  if (text.trim() === "" || !words[0]) return `the value has no command; ${example}`;
  if (/^(CMD|CMD-SHELL|NONE)$/.test(words[0])) return `the command must not begin with ${words[0]}; ${example}`;
  return words.some((word) => word.includes("\0")) ? "it contains a NUL character" : words;
}

function readMs(text = ""): number | undefined {
  const duration = readDuration(text);
  const ms = duration ? duration.seconds * 1000 + Math.ceil(duration.nanos / 1e6) : 0;
  return ms >= MIN_MS && ms <= MAX_MS ? ms : undefined;
}

function readRetries(text = ""): number | undefined {
  return /^[1-9]\d{0,2}$/.test(text) ? Number(text) : undefined;
}
