/**
 * Reads and writes the commands that run inside of a task after its start and before its stop. A container has them in labels. A process has no labels, so
 * it has entries of the same names in its environment. The module is pure.
 */
import type { TaskSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { attempt } from "../../async/attempt.js";
import { containerLabel, type Label } from "../labels/label.js";
import { stopGraceMs } from "../task-limits.js";
import { isMapping } from "../text/decode.js";
import { containerLabelOf } from "../workload.js";
import { readCommand, readEnvironment } from "./pre-start.js";

/** The labels, by their keys in a Compose file. */
export const HOOK_LABEL = { post_start: "com.tswarm.post-start", pre_stop: "com.tswarm.pre-stop" } as const;
export type HookKey = keyof typeof HOOK_LABEL;
export const HOOK_KEYS = Object.keys(HOOK_LABEL) as readonly HookKey[];

const FORM = "a command, or a JSON list of hooks";
export const HOOK_LABELS: readonly Label[] = [
  containerLabel(HOOK_LABEL.post_start, "what runs in each task after its start", FORM),
  containerLabel(HOOK_LABEL.pre_stop, "what runs in each task before it is stopped", FORM),
];

export interface Hook {
  readonly command: readonly string[];
  readonly user?: string;
  readonly working_dir?: string;
  readonly privileged?: boolean;
  /** Variables on top of those of the task. */
  readonly environment?: Readonly<Record<string, string>>;
}

/** A label cannot be read. The message says why, without naming the label. */
export class HookError extends Error {}

type Labels = Readonly<Record<string, string>>;

const MAX_HOOKS = 16;
const KEYS = "command, user, working_dir, privileged and environment";
const POST_START_LIMIT_MS = 300_000;
/** Even a task without a grace period gets the time to start a command. */
const MIN_PRE_STOP_LIMIT_MS = 2000;
/** The longest delay that setTimeout supports. */
const MAX_LIMIT_MS = 2 ** 31 - 1;

/** Returns the value of a task's label, or of the entry that stands for it. */
export function hookText(task: TaskSpec | undefined, key: HookKey): string | undefined {
  return containerLabelOf(task, HOOK_LABEL[key]);
}

export function hooksOf(task: TaskSpec | undefined, key: HookKey): readonly Hook[] {
  return readableHooks(hookText(task, key));
}

export function hasHooks(task: TaskSpec | undefined): boolean {
  return HOOK_KEYS.some((key) => hooksOf(task, key).length > 0);
}

/** @param labels those of a container */
export function hasPrivilegedHook(labels: Labels): boolean {
  return HOOK_KEYS.some((key) => readableHooks(labels[HOOK_LABEL[key]]).some(({ privileged }) => privileged));
}

/** Returns how long the hooks of a key may take together; 0 when the task has none. */
export function hookLimitMs(task: TaskSpec | undefined, key: HookKey): number {
  if (hooksOf(task, key).length === 0) return 0;
  if (key === "post_start") return POST_START_LIMIT_MS;
  return Math.min(Math.max(stopGraceMs(task), MIN_PRE_STOP_LIMIT_MS), MAX_LIMIT_MS);
}

export function isHookLabel(name: string): boolean {
  return name === HOOK_LABEL.post_start || name === HOOK_LABEL.pre_stop;
}

/** Returns the value of a label. It has no "{{", which would begin a template in the environment of a process. */
export function writeHooks(hooks: readonly Partial<Hook>[]): string {
  return JSON.stringify(hooks).replace(/(?<=\{)\{/g, "\\u007b");
}

/** Returns the hooks of a label; none for one that cannot be read. */
export function readableHooks(text: string | undefined): readonly Hook[] {
  return text === undefined ? [] : (attempt(() => readHooks(text), HookError) ?? []);
}

/** Reads the value of a label. An empty value has no hooks. @throws HookError */
export function readHooks(text: string): readonly Hook[] {
  if (text.trim() === "") return [];
  const list: unknown = /^\s*[[{]/.test(text) ? attempt(() => JSON.parse(text), SyntaxError) : [{ command: text }];
  if (!Array.isArray(list))
    throw new HookError('the value is not a JSON list; write a list such as [{"command": "./hand-over"}]');
  if (list.length > MAX_HOOKS)
    throw new HookError(`there are ${list.length} hooks, and at most ${MAX_HOOKS} are allowed`);
  return list.map((value, at) =>
    readHook(value, (reason) => {
      throw new HookError(`hook ${at + 1}: ${reason}`);
    }),
  );
}

function readHook(value: unknown, refuse: (reason: string) => never): Hook {
  if (!isMapping(value)) return refuse(`a hook must be a JSON object with some of the keys ${KEYS}`);
  const { command, user = "", working_dir: dir = "", privileged = false, environment, ...others } = value;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) refuse(`${JSON.stringify(unknown)} is unknown; the keys are ${KEYS}`);
  const words = readCommand(command, refuse);
  if (!words?.[0]) return refuse("it needs a command");
  if (typeof user !== "string") return refuse("user must be a string");
  if (typeof dir !== "string" || !/^(\/|$)/.test(dir)) return refuse("working_dir must be an absolute path");
  if (typeof privileged !== "boolean") return refuse("privileged must be true or false");
  const variables = readEnvironment(environment, refuse);
  if ([...words, user, dir, ...Object.entries(variables ?? {}).flat()].some((text) => text.includes("\0"))) {
    refuse("it contains a NUL character");
  }
  return {
    command: words,
    ...(user !== "" && { user }),
    ...(dir !== "" && { working_dir: dir }),
    ...(privileged && { privileged }),
    ...(variables && { environment: variables }),
  };
}
