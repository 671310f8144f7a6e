/** Reads a task of the runtime "process" into plain data: what to run, as which user, and within which limits. */
import type { Task } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ProcessSpec } from "../../../api/generated/tswarm/v1/process.js";
import { taskLabel } from "../../../model/labels/task-label.js";
import { withoutLabelEntries } from "../../../model/process/process-labels.js";
import { variableEntries } from "../../../model/secrets/secret-variables.js";
import { type ResourceLimits, resourceLimits, stopGraceMs } from "../../../model/task-limits.js";
import { servedVolumes, type WrittenVolume } from "../../../model/volumes/standalone-containers.js";
import { readWorkload } from "../../../model/workload.js";
import { type HealthSpec, readHealthSpec } from "../../health/health-spec.js";
import { existingVolumes, pinnedDirectories } from "../../volumes/mounted-volume.js";
import { type PayloadFile, TaskError } from "../contract.js";
import { parseSignal, type SignalName } from "../exit-status.js";
import { genericResourceEnv } from "../generic-resource-env.js";
import { readSecretVariables, type SecretVariable } from "../secret-values.js";
import { parseEnvironment } from "./environment.js";
import { readPayloadFiles } from "./payload-files.js";
import { boundingSet, limitOptions } from "./rights.js";
import { readTaskMounts, type TaskMount } from "./task-mounts.js";

export interface ProcessTask {
  readonly id: string;
  /** The name by which messages refer to the task, such as "web.1". */
  readonly label: string;
  readonly command: readonly [string, ...string[]];
  readonly env: ReadonlyMap<string, string>;
  readonly secretVariables?: readonly SecretVariable[];
  readonly dir: string;
  readonly user: string;
  readonly groups: readonly string[];
  readonly stopSignal: SignalName;
  readonly stopGraceMs: number;
  readonly limits: ResourceLimits;
  readonly health?: HealthSpec;
  readonly files: readonly PayloadFile[];
  readonly mounts: readonly TaskMount[];
  /** The names of the volumes that must not be created anew. */
  readonly existingVolumes?: readonly string[];
  /** The names of its volumes that are directories of the host. */
  readonly directories?: readonly string[];
  /** The volumes in which it is a server. */
  readonly served?: readonly WrittenVolume[];
  /** The capability bounding set, see rights.ts. */
  readonly boundingSet: string;
  readonly limitOptions: readonly string[];
}

/** The longest delay that setTimeout supports. */
const MAX_GRACE_MS = 2 ** 31 - 1;

/** Reads and checks a task. @throws TaskError when its specification can never run */
export function readProcessTask(task: Task): ProcessTask {
  const label = taskLabel(task);
  const fail = (reason: string): never => {
    throw new TaskError(`${label}: ${reason}`, true);
  };
  if (!/^[A-Za-z0-9][A-Za-z0-9_-]{0,63}$/.test(task.id)) fail(`invalid task ID ${JSON.stringify(task.id)}`);
  const spec = readProcess(task, fail);
  const [program, ...args] = spec.command;
  if (!program) return fail("the service has no command");
  for (const text of [...spec.command, spec.dir, spec.user]) {
    if (text.includes("\0"))
      fail("the command, working directory or user contains a NUL character; remove that character");
  }
  if (spec.dir && !spec.dir.startsWith("/")) fail(`the working directory ${spec.dir} is not an absolute path`);
  const stopSignal = parseSignal(spec.stopSignal || "SIGTERM") ?? fail(`no such stop signal: ${spec.stopSignal}`);
  const graceMs = Math.ceil(stopGraceMs(task.spec));
  if (graceMs < 0) fail("the stop grace period must not be negative");
  return {
    id: task.id,
    label,
    command: [program, ...args],
    env: parseEnvironment([...variableEntries({}, withoutLabelEntries(spec.env)), ...resourceVariables(task)], fail),
    secretVariables: readSecretVariables(task, fail),
    dir: spec.dir || "/",
    user: spec.user,
    groups: spec.groups,
    stopSignal,
    stopGraceMs: Math.min(graceMs, MAX_GRACE_MS),
    limits: readLimits(task, fail),
    health: readHealthSpec(spec.healthcheck, fail),
    files: readPayloadFiles(spec.secrets, spec.configs, fail),
    mounts: readTaskMounts(spec.mounts, fail),
    existingVolumes: existingVolumes(task),
    directories: pinnedDirectories(task),
    served: servedVolumes(task),
    boundingSet: boundingSet(spec.capabilityAdd, spec.capabilityDrop, fail),
    limitOptions: limitOptions(spec.ulimits, fail),
  };
}

function readProcess(task: Task, fail: (reason: string) => never): ProcessSpec {
  const workload = readWorkload(task.spec);
  if (workload.kind === "process") return workload.spec;
  return fail((workload.kind === "other" && workload.problem) || "not a task of runtime process");
}

function readLimits(task: Task, fail: (reason: string) => never): ResourceLimits {
  const limits = resourceLimits(task.spec);
  if (limits.nanoCpus < 0 || limits.memoryBytes < 0 || limits.pids < 0) fail("resource limits must not be negative");
  return limits;
}

/** Returns the variables for reserved resources. A shell passes on no name with a hyphen or a dot, which a kind may have. */
function resourceVariables({ assignedGenericResources }: Task): readonly string[] {
  return genericResourceEnv(assignedGenericResources).map((text) =>
    text.replace(/^[^=]*/, (name) => name.replace(/\W/g, "_")),
  );
}
