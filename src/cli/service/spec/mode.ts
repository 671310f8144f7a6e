/** Reads and changes how many tasks a service or a job has. */
import type { Command } from "commander";
import type { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { isJob } from "../../../model/service-spec.js";
import { scaledMode } from "../../../operations/services/service-edits.js";
import { UsageError } from "../../failure.js";
import type { FlagReader } from "../../flag-reader.js";
import { oneOf, parseWhole } from "../../values/amount.js";

type Mode = ServiceSpec["mode"];

/** The flags that say how a service is updated; they do not apply to a job, which is not updated task by task but runs again. */
const CHANGE_FLAGS = (["update", "rollback"] as const).flatMap((prefix) =>
  ["parallelism", "delay", "order", "failure-action", "monitor", "max-failure-ratio"].map(
    (name) => `--${prefix}-${name}`,
  ),
);
const JOB_IS_NOT_UPDATED = "jobs have no rolling updates: every change runs the job again";

/** Adds the flags for the number of tasks. Only `create` has --mode, since the mode of a service cannot change. */
export function addModeFlags(command: Command, of: "create" | "update"): void {
  if (of === "create") {
    command
      .option("--mode <mode>", "Service mode (replicated, global, replicated-job, global-job; default: replicated)")
      .option("--replicas <number>", "Number of tasks, or of completions for a replicated job (default: 1)")
      .option("--max-concurrent <number>", "Number of job tasks to run concurrently (default: same as --replicas)");
  } else {
    command
      .option("--replicas <number>", "Number of tasks, or of completions for a replicated job")
      .option("--max-concurrent <number>", "Number of job tasks to run concurrently");
  }
}

/** Reads --mode, --replicas and --max-concurrent of `service create`. @throws UsageError */
export function readMode(flags: FlagReader): Mode {
  const mode = flags.value("--mode", oneOf("replicated", "global", "replicated-job", "global-job")) ?? "replicated";
  const isGlobal = mode === "global" || mode === "global-job";
  if (isGlobal) {
    flags.refuse(
      ["--replicas", "--replicas-max-per-node"],
      `a ${mode === "global" ? "global service" : "global job"} runs one task on each node; remove the flag, or use --mode ${mode === "global" ? "replicated" : "replicated-job"}`,
    );
  }
  if (mode !== "replicated-job") {
    flags.refuse(
      ["--max-concurrent"],
      "only applies to replicated jobs; remove the flag, or use --mode replicated-job",
    );
  }
  if (mode.endsWith("-job")) {
    flags.refuse([...CHANGE_FLAGS, "--update-progress-deadline"], JOB_IS_NOT_UPDATED);
  }
  const replicas = flags.value("--replicas", parseWhole) ?? 1;
  switch (mode) {
    case "global":
      return { $case: "global", value: {} };
    case "global-job":
      return { $case: "globalJob", value: {} };
    case "replicated-job": {
      const maxConcurrent = flags.value("--max-concurrent", parseConcurrent) ?? replicas;
      return { $case: "replicatedJob", value: { totalCompletions: replicas, maxConcurrent } };
    }
    default:
      return { $case: "replicated", value: { replicas } };
  }
}

/** Reads --replicas and --max-concurrent of `service update`. @returns a function that makes the new mode from the old one @throws UsageError */
export function readModeEdit(flags: FlagReader): (spec: ServiceSpec) => Mode {
  const replicas = flags.value("--replicas", parseWhole);
  const maxConcurrent = flags.value("--max-concurrent", parseConcurrent);
  return (spec) => {
    if (isJob(spec)) flags.refuse([...CHANGE_FLAGS, "--update-progress-deadline"], JOB_IS_NOT_UPDATED);
    const mode = replicas === undefined ? spec.mode : withReplicas(spec, replicas, "--replicas");
    if (maxConcurrent === undefined) return mode;
    if (mode?.$case !== "replicatedJob") {
      throw new UsageError(`--max-concurrent: service ${spec.annotations?.name} is not a replicated job`);
    }
    return { $case: "replicatedJob", value: { ...mode.value, maxConcurrent } };
  };
}

/** Returns the mode with another number of replicas, or of completions of a replicated job. @throws UsageError for any other mode */
export function withReplicas(spec: ServiceSpec, replicas: number, flag: string): Mode {
  const mode = scaledMode(spec, replicas);
  if (mode) return mode;
  throw new UsageError(
    `${flag}: service ${spec.annotations?.name} is not replicated: its mode determines the number of tasks`,
  );
}

function parseConcurrent(text: string, flag: string): number {
  return parseWhole(text, flag, 1);
}
