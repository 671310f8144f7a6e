/** The set-up of the executor's tests: a network namespace, a state folder and tasks. All of it is removed afterwards. */

import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import type { Payloads, TaskExit, TaskSandbox } from "../../../src/agent/runtime/contract.js";
import type { ProcessController } from "../../../src/agent/runtime/process/process-controller.js";
import { ProcessExecutor } from "../../../src/agent/runtime/process/process-executor.js";
import { readStat } from "../../../src/agent/runtime/process/process-identity.js";
import { innerCgroups, readHierarchies } from "../../../src/agent/runtime/process/task-cgroup.js";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import type { ResourceRequirements } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { ProcessSpec } from "../../../src/api/generated/tswarm/v1/process.js";
import { unlessMissing } from "../../../src/host/missing-file.js";
import { processRuntime } from "../../../src/model/workload.js";

let count = 0;

type Resources = Parameters<typeof ResourceRequirements.fromPartial>[0];
type Spec = Parameters<typeof ProcessSpec.fromPartial>[0];

export function processTask(id: string, command: readonly string[], spec: Spec = {}, resources?: Resources): Task {
  return Task.fromPartial({
    id,
    slot: 1,
    nodeId: "node",
    serviceId: "service",
    serviceAnnotations: { name: "web" },
    spec: { runtime: processRuntime(ProcessSpec.fromPartial({ ...spec, command: [...command] })), resources },
  });
}

export interface TaskBed {
  /** The node's secrets and configs, by id. Some may still be missing while `isComplete` is false. */
  readonly payloads: {
    readonly secrets: Map<string, Buffer>;
    readonly configs: Map<string, Buffer>;
    isComplete: boolean;
  };
  readonly stateDir: string;
  readonly nodeId: string;
  readonly executor: ProcessExecutor;
  readonly sandbox: TaskSandbox;
  /** A controller of a new task that runs `command` in the sandbox; the task is removed with the bed. */
  controller(
    command: readonly string[],
    spec?: Spec,
    resources?: Resources,
  ): ProcessController & { readonly id: string };
  /** Like `controller`, but also prepares and starts the task. */
  started(
    command: readonly string[],
    spec?: Spec,
    resources?: Resources,
  ): Promise<ProcessController & { readonly id: string }>;
  /** Runs a shell command as a task to its end. */
  shell(script: string, spec?: Spec, resources?: Resources): Promise<Output>;
  output(taskId: string): { readonly stdout: string; readonly stderr: string };
  /** Resolves once the task's standard output holds the text. */
  said(taskId: string, text: string): Promise<void>;
  /** Host pids of the task, over all cgroup hierarchies. */
  pids(taskId: string): readonly number[];
}

export interface Output {
  readonly stdout: string;
  readonly stderr: string;
  readonly exit: TaskExit;
}

export function makeTaskBed(t: ExecutionContext, runDir?: string): TaskBed {
  const name = `tsw-x${process.pid}-${++count}`;
  execFileSync("ip", ["netns", "add", name]);
  const stateDir = mkdtempSync(join(tmpdir(), "tswarm-executor-"));
  const nodeId = randomBytes(8).toString("hex");
  const executor = new ProcessExecutor({ stateDir, runDir, nodeId, log: (line) => t.log(line) });
  t.teardown(async () => {
    for (const id of await executor.list()) await executor.purge(id);
    await executor.stop();
    execFileSync("ip", ["netns", "delete", name]);
    rmSync(stateDir, { recursive: true, force: true });
  });
  let tasks = 0;
  const payloads: TaskBed["payloads"] = { secrets: new Map(), configs: new Map(), isComplete: true };
  const given: Payloads = {
    secret: (id) => payloads.secrets.get(id),
    config: (id) => payloads.configs.get(id),
    isComplete: () => payloads.isComplete,
  };
  const bed: TaskBed = {
    payloads,
    stateDir,
    nodeId,
    executor,
    sandbox: {
      namespacePath: `/run/netns/${name}`,
      hostname: "web-one",
      resolvConf: "nameserver 127.0.0.11\n",
      hosts: "127.0.0.1 localhost\n10.9.8.7 web-one\n",
    },
    controller(command, spec, resources) {
      const id = `task${++tasks}x${nodeId}`;
      return Object.assign(executor.controller(processTask(id, command, spec, resources), given), { id });
    },
    async started(command, spec, resources) {
      const task = bed.controller(command, spec, resources);
      await task.prepare();
      await task.start(bed.sandbox);
      return task;
    },
    async shell(script, spec, resources) {
      const task = await bed.started(["sh", "-c", script], spec, resources);
      const exit = await task.wait();
      return { exit, ...bed.output(task.id) };
    },
    output(taskId) {
      const paths = executor.outputPaths(taskId);
      return { stdout: readFileSync(paths.stdout, "utf8"), stderr: readFileSync(paths.stderr, "utf8") };
    },
    async said(taskId, text) {
      await until(() => bed.output(taskId).stdout.includes(text));
    },
    pids(taskId) {
      return cgroupPids(nodeId, taskId);
    },
  };
  return bed;
}

export function cgroupPids(nodeId: string, taskId: string): readonly number[] {
  const folders = cgroupFolders(nodeId, taskId).flatMap((folder) => [folder, ...innerCgroups(folder)]);
  const files = folders.map((folder) => join(folder, "cgroup.procs"));
  return [...new Set(files.flatMap(linesOf).map(Number))];
}

/** Returns a task's cgroup folder in each hierarchy: next to the agent's or, under systemd, in the task's own unit. */
export function cgroupFolders(nodeId: string, taskId: string): readonly string[] {
  const node = nodeId.slice(0, 8);
  const places = [join("tswarm", node, taskId), join("tswarm.slice", `tswarm-${node}-${taskId}.service`, "task")];
  return readHierarchies().flatMap(({ mountPoint }) =>
    places.map((place) => join(mountPoint, place)).filter(existsSync),
  );
}

/** Whether the process exists and is not a zombie. */
export function runs(pid: number): boolean {
  const stat = readStat(pid);
  return stat !== undefined && stat.state !== "Z";
}

function linesOf(file: string): readonly string[] {
  return unlessMissing(() => readFileSync(file, "utf8").split("\n").filter(Boolean)) ?? [];
}
