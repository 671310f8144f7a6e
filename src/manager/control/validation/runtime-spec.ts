/** This module checks what a container or a process may ask for. Texts are SwarmKit's where its clients show them. */
import type { GenericRuntimeSpec, TaskSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import type { HealthConfig } from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { ProcessSpec } from "../../../api/generated/tswarm/v1/process.js";
import { capabilityName, isSignal, isVariableName, ULIMITS } from "../../../model/process/process-rules.js";
import { readWorkload } from "../../../model/workload.js";
import { invalidArgument, unimplemented } from "../../../rpc/status-error.js";
import { checkDuration } from "./change-policy.js";
import { checkHealth, checkUlimit } from "./common-settings.js";
import { checkContainer } from "./container-spec.js";
import { checkFileReferences } from "./file-references.js";
import { checkProcessMounts } from "./process-mounts.js";

const RESERVED_KINDS: ReadonlySet<string> = new Set(["container", "attachment"]);
/** The shortest name of a generic runtime that SwarmKit accepts. */
const MIN_KIND_LENGTH = 3;

/**
 * Validates the runtime of a task, and its secret and config references.
 * @throws StatusError: INVALID_ARGUMENT, or UNIMPLEMENTED for what this version cannot run
 */
export function checkRuntime(task: TaskSpec): void {
  const { runtime } = task;
  if (!runtime) throw invalidArgument("TaskSpec: missing runtime");
  if (runtime.$case === "attachment") {
    throw unimplemented("TaskSpec: network attachments are not available in this version of tswarm");
  }
  if (runtime.$case === "generic") checkGeneric(runtime.value);
  const workload = readWorkload(task);
  if (workload.kind === "container") checkContainer(workload.spec, task);
  else if (workload.kind === "process") {
    checkProcess(workload.spec);
    checkMemory(task);
  } else if (workload.problem !== undefined) throw invalidArgument(`Generic runtime: ${workload.problem}`);
  checkFileReferences(task);
}

function checkGeneric({ kind, payload }: GenericRuntimeSpec): void {
  if (RESERVED_KINDS.has(kind)) throw invalidArgument(`Generic runtime: ${kind} is a reserved keyword`);
  if (kind.length < MIN_KIND_LENGTH) throw invalidArgument(`Generic runtime: Invalid name ${JSON.stringify(kind)}`);
  if (!payload) throw invalidArgument("Generic runtime is missing payload");
}

function checkProcess(process: ProcessSpec): void {
  if ((process.command[0] ?? "") === "") throw invalidArgument("ProcessSpec: a command must be provided");
  checkCommand(process);
  checkDuration(process.stopGracePeriod, "stop-grace-period");
  checkHealth(process.healthcheck, "ProcessSpec");
  checkTest(process.healthcheck);
  checkProcessMounts(process.mounts);
  for (const ulimit of process.ulimits) checkUlimit(ulimit, ULIMITS, "ProcessSpec");
  for (const text of [...process.capabilityAdd, ...process.capabilityDrop]) {
    if (!capabilityName(text)) throw invalidArgument(`ProcessSpec: no such capability: ${JSON.stringify(text)}`);
  }
}

/** Refuses a command that no node could start. */
function checkCommand({ command, env, dir, user, stopSignal, pidsLimit }: ProcessSpec): void {
  if ([...command, ...env, dir, user].some((text) => text.includes("\0"))) {
    throw invalidArgument("ProcessSpec: NUL character in the command, environment, working directory or user");
  }
  if (dir !== "" && !dir.startsWith("/")) {
    throw invalidArgument(`ProcessSpec: the working directory ${JSON.stringify(dir)} is not an absolute path`);
  }
  const name = env.map((text) => text.split("=", 1)[0]!).find((one) => !isVariableName(one));
  if (name !== undefined) {
    throw invalidArgument(`ProcessSpec: invalid environment variable name ${JSON.stringify(name)}`);
  }
  if (stopSignal !== "" && !isSignal(stopSignal)) {
    throw invalidArgument(
      `ProcessSpec: ${JSON.stringify(stopSignal)} is not a valid stop signal: use a name such as SIGTERM, or a number from 1 to 31`,
    );
  }
  if (pidsLimit < 0) throw invalidArgument("ProcessSpec: the pids limit cannot be negative");
}

/** Checks the memory settings; swap is added to a memory limit. */
function checkMemory({ resources }: TaskSpec): void {
  const { swapBytes, memorySwappiness, limits } = resources ?? {};
  if (swapBytes !== undefined && swapBytes >= 0 && !limits?.memoryBytes) {
    throw invalidArgument("ProcessSpec: a swap limit needs a memory limit");
  }
  if (memorySwappiness !== undefined && !(memorySwappiness >= -1 && memorySwappiness <= 100)) {
    throw invalidArgument("ProcessSpec: memory swappiness must be between 0 and 100, or -1");
  }
}

/** Checks the test of a health check, which a process must define itself, because it has no image that does. */
function checkTest(health: HealthConfig | undefined): void {
  const [kind, ...words] = health?.test ?? [];
  if (kind === undefined || (kind === "NONE" && words.length === 0)) return;
  const isGood =
    kind === "CMD" ? (words[0] ?? "") !== "" : kind === "CMD-SHELL" && words.length === 1 && words[0] !== "";
  if (!isGood)
    throw invalidArgument("ProcessSpec: the test in HealthConfig must be CMD ARG..., CMD-SHELL COMMAND or NONE");
}
