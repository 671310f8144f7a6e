import type { Command } from "commander";
import type {
  UpdateConfig_FailureAction as FailureAction,
  ResourceRequirements,
  Resources,
  RestartPolicy,
  UpdateConfig,
} from "../../../api/generated/docker/swarmkit/v1/types.js";
import {
  DEFAULT_RESTART,
  DEFAULT_UPDATE,
  RESTART_CONDITIONS,
  ROLLBACK_ACTIONS,
  UPDATE_ACTIONS,
  UPDATE_ORDERS,
} from "../../../model/policy-defaults.js";
import { UsageError } from "../../failure.js";
import type { FlagReader } from "../../flag-reader.js";
import {
  formatCpus,
  formatSize,
  oneOf,
  parseCpus,
  parseMemory,
  parseRatio,
  parseSize,
  parseWhole,
} from "../../values/amount.js";
import { parseDuration } from "../../values/duration.js";
import { addProgressDeadlineFlag } from "./behaviour-labels.js";
import { addGenericResourceFlags, readGenericEdit } from "./generic-resource.js";
import { addPidsLimitFlag, withoutUndefined } from "./runtime.js";

/** Changes one part of a service; undefined stays undefined when no change was requested. */
export type Edit<T> = (current: T | undefined) => T | undefined;

/** Adds to `create` or `update` the flags for what happens when tasks end, and when the service changes. */
export function addPolicyFlags(command: Command): void {
  command
    .optionsGroup("Restart policy:")
    .option(
      "--restart-condition <condition>",
      "Restart when this condition is met (none, on-failure, any; default: any)",
    )
    .option("--restart-delay <duration>", "Delay between restart attempts (default: 5s)")
    .option("--restart-max-attempts <number>", "Maximum number of restarts before giving up (0 for unlimited)")
    .option("--restart-window <duration>", "Window used to count restart attempts");
  for (const [prefix, title, what] of [
    ["update", "Update:", "an update"],
    ["rollback", "Rollback:", "a rollback"],
  ] as const) {
    const actions = prefix === "update" ? "pause, continue, rollback" : "pause, continue";
    command
      .optionsGroup(title)
      .option(
        `--${prefix}-parallelism <number>`,
        `Maximum number of tasks that ${what} replaces simultaneously (0 for all at once)`,
      )
      .option(`--${prefix}-delay <duration>`, `Delay between tasks during ${what}`)
      .option(`--${prefix}-order <order>`, `Order of operations during ${what} (start-first, stop-first)`)
      .option(`--${prefix}-failure-action <action>`, `Action when ${what} fails (${actions})`)
      .option(`--${prefix}-monitor <duration>`, "Time to monitor each new task for failure")
      .option(`--${prefix}-max-failure-ratio <ratio>`, "Failure rate to tolerate (0 to 1)");
    if (prefix === "update") addProgressDeadlineFlag(command);
  }
}

/** Reads --restart-*. @throws UsageError */
export function readRestartEdit(flags: FlagReader): Edit<RestartPolicy> {
  const given = withoutUndefined({
    condition: flags.value("--restart-condition", word(RESTART_CONDITIONS)),
    delay: flags.value("--restart-delay", parseDuration),
    maxAttempts: flags.value("--restart-max-attempts", parseWhole),
    window: flags.value("--restart-window", parseDuration),
  });
  return over(DEFAULT_RESTART, given);
}

/** Reads --update-* or --rollback-*. @throws UsageError */
export function readUpdateEdit(flags: FlagReader, prefix: "update" | "rollback"): Edit<UpdateConfig> {
  const given = withoutUndefined({
    parallelism: flags.value(`--${prefix}-parallelism`, parseWhole),
    delay: flags.value(`--${prefix}-delay`, parseDuration),
    failureAction: flags.value(
      `--${prefix}-failure-action`,
      word<FailureAction>(prefix === "update" ? UPDATE_ACTIONS : ROLLBACK_ACTIONS),
    ),
    monitor: flags.value(`--${prefix}-monitor`, parseDuration),
    maxFailureRatio: flags.value(`--${prefix}-max-failure-ratio`, parseRatio),
    order: flags.value(`--${prefix}-order`, word(UPDATE_ORDERS)),
  });
  return over(DEFAULT_UPDATE, given);
}

/** Adds the flags for limits and reservations to `create` or `update`. */
export function addResourceFlags(command: Command, of: "create" | "update"): void {
  command
    .optionsGroup("Resources:")
    .option("--limit-cpu <cpus>", "Limit CPUs, such as 0.5")
    .option("--limit-memory <size>", "Limit memory, such as 64M or 1g");
  addPidsLimitFlag(command);
  command
    .option(
      "--memory-swap <size>",
      "Swap in addition to the memory limit (default: same as the limit; -1 for unlimited)",
    )
    .option("--memory-swappiness <percent>", "Tune memory swappiness (0 to 100; -1 for the node's setting)")
    .option("--reserve-cpu <cpus>", "Reserve CPUs")
    .option("--reserve-memory <size>", "Reserve memory");
  addGenericResourceFlags(command, of);
}

/** Reads --limit-*, --reserve-* and --generic-resource*. @throws UsageError */
export function readResourceEdit(flags: FlagReader): Edit<ResourceRequirements> {
  const limits = amounts(flags, "limit");
  const reservations = amounts(flags, "reserve");
  const generic = readGenericEdit(flags);
  const swap = withoutUndefined({
    swapBytes: flags.value("--memory-swap", parseSwap),
    memorySwappiness: flags.value("--memory-swappiness", parseSwappiness),
  });
  const asksForGeneric = GENERIC_FLAGS.some((flag) => flags.has(flag));
  return (current) => {
    const asked = [limits, reservations, swap].some((part) => Object.keys(part).length > 0);
    if (!asked && !asksForGeneric) return current;
    const result: ResourceRequirements = {
      swapBytes: undefined,
      memorySwappiness: undefined,
      ...current,
      ...swap,
      limits: { ...NO_RESOURCES, ...current?.limits, ...limits },
      reservations: {
        ...NO_RESOURCES,
        ...current?.reservations,
        ...reservations,
        generic: generic(current?.reservations?.generic ?? []),
      },
    };
    refuseMoreReservedThanAllowed(result.limits!, result.reservations!);
    if (swap.swapBytes !== undefined && result.limits!.memoryBytes === 0) {
      throw new UsageError("--memory-swap requires --limit-memory");
    }
    return result;
  };
}

const GENERIC_FLAGS = ["--generic-resource", "--generic-resource-add", "--generic-resource-rm"];
const NO_RESOURCES: Resources = { nanoCpus: 0, memoryBytes: 0, generic: [] };

function amounts(flags: FlagReader, prefix: "limit" | "reserve"): Partial<Resources> {
  return withoutUndefined({
    nanoCpus: flags.value(`--${prefix}-cpu`, orNone(parseCpus)),
    memoryBytes: flags.value(`--${prefix}-memory`, orNone(parseMemory)),
  });
}

function refuseMoreReservedThanAllowed(limits: Resources, reservations: Resources): void {
  if (limits.memoryBytes > 0 && reservations.memoryBytes > limits.memoryBytes) {
    throw new UsageError(
      `--reserve-memory: ${formatSize(reservations.memoryBytes)} is more than the limit of ${formatSize(limits.memoryBytes)}`,
    );
  }
  if (limits.nanoCpus > 0 && reservations.nanoCpus > limits.nanoCpus) {
    throw new UsageError(
      `--reserve-cpu: ${formatCpus(reservations.nanoCpus)} is more than the limit of ${formatCpus(limits.nanoCpus)}`,
    );
  }
}

function parseSwap(text: string, flag: string): number {
  return text === "-1" ? -1 : parseSize(text, flag);
}

function parseSwappiness(text: string, flag: string): number {
  return text === "-1" ? -1 : parseWhole(text, flag, 0, 100);
}

/** Returns a reader for which 0 removes a limit or reservation. */
function orNone(parse: (text: string, flag: string) => number): (text: string, flag: string) => number {
  return (text, flag) => (text === "0" ? 0 : parse(text, flag));
}

function word<T>(choices: Readonly<Record<string, T>>): (text: string, flag: string) => T {
  return (text, flag) => choices[oneOf(...Object.keys(choices))(text, flag)]!;
}

function over<T extends object>(defaults: T, given: Partial<T>): Edit<T> {
  return (current) => (Object.keys(given).length === 0 ? current : { ...(current ?? defaults), ...given });
}
