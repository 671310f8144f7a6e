import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type JobRun, JobRun_State as RunState, SchedulesService } from "../../api/generated/tswarm/v1/schedules.js";
import type { Connection } from "../../operations/connection.js";
import { findJob } from "../../operations/jobs/calls.js";
import { type RunView, untilRunEnds } from "../../operations/jobs/until-ended.js";
import { listNodes, nodeName, serviceName } from "../../operations/objects.js";
import { lastLines, taskFailure } from "../../rollout/progress/task-failure.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, ExitCode } from "../failure.js";
import type { Action, Invocation } from "../invocation.js";
import type { NameOf } from "../names.js";
import { printJson } from "../render/list.js";
import { visible } from "../render/table.js";
import { progressDisplay, silentDisplay } from "../service/progress/display.js";
import { durationText, runJson } from "./runs.js";

/** The number of log lines that are shown of a task that has failed. */
const LOG_LINES = 10;

/** Implements `tsctl job run JOB`. */
const runJob: Action = async (invocation) => {
  const { terminal, settings, flags } = invocation;
  const connection = await invocation.connect();
  const { service } = await findJob(connection, invocation.args[0]!);
  // The run's nodes are not known yet, and the wait must not fail for their names once it has begun.
  const nodes = flags.detach === true ? [] : await listNodes(connection);
  const names = new Map(settings.resolveNames ? nodes.map((node) => [node.id, nodeName(node)]) : []);
  const run = await connection.call(SchedulesService.startRun, { serviceId: service.id });
  if (settings.format !== "json") terminal.write(`${run.number}\n`);
  if (flags.detach !== true) return waitForRun(invocation, connection, service, run, (id) => names.get(id) || id);
  if (settings.format === "json") printJson(invocation, runJson(run));
  return undefined;
};

/** Defines `tsctl job run` and its flags. */
export const JOB_RUN_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("-d, --detach", "Exit immediately instead of waiting for the run to end")
      .option("-q, --quiet", "Suppress progress output");
  },
  run: runJob,
};

/** Ctrl-C ends the waiting, not the run. @returns the exit status @throws CommandError unless the run succeeds in time */
async function waitForRun(
  invocation: Invocation,
  connection: Connection,
  service: Service,
  { number }: JobRun,
  nodeOf: NameOf,
): Promise<number> {
  const { terminal, settings, flags } = invocation;
  const name = serviceName(service);
  const what = `run ${number} of job ${name}`;
  const continues = `the run continues in the background; see "tsctl job runs ${name}"`;
  const display = flags.quiet === true ? silentDisplay : progressDisplay(terminal, name, nodeOf);
  const interrupt = new AbortController();
  const restore = terminal.onInterrupt(() => interrupt.abort());
  const { waitTimeoutMs } = settings;
  const options = { now: terminal.now, signal: interrupt.signal, waitTimeoutMs, onProgress: display.show };
  let ended: RunView | undefined;
  try {
    ended = await untilRunEnds(connection, service, number, options);
  } catch (error) {
    if (!interrupt.signal.aborted) throw error;
    terminal.writeError(`stopped waiting for ${what}: ${continues}\n`);
    return ExitCode.interrupted;
  } finally {
    restore();
  }
  if (!ended) throw new CommandError(`${what} did not end within ${waitTimeoutMs! / 1000} s (--timeout): ${continues}`);
  const { run } = ended;
  if (settings.format === "json") printJson(invocation, runJson(run));
  if (run.state === RunState.SUCCEEDED) {
    display.end(`run ${number} succeeded after ${durationText(run, terminal.now())}`);
    return ExitCode.success;
  }
  if (run.state !== RunState.FAILED) throw new CommandError(`${what} did not finish: ${run.reason}`);
  const task = taskFailure(ended);
  const lines = task ? await lastLines(connection, task.id, LOG_LINES, terminal.now) : [];
  if (task && lines.length > 0) {
    terminal.writeError(`the last lines of task ${visible(task.name)} on ${visible(nodeOf(task.nodeId))}:\n`);
    for (const line of lines) terminal.writeError(`  ${visible(line)}\n`);
  }
  throw new CommandError(`${what} failed: ${run.reason}`);
}
