/** Implements `tsctl stop`. */

import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ResolveImages } from "../../api/generated/tswarm/v1/service_images.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { isScheduled } from "../../model/schedules/labels.js";
import { isStopped } from "../../model/stacks/handover-stop.js";
import { withStop } from "../../model/stacks/user-stop.js";
import { isWanted } from "../../model/task-states.js";
import { mayRun, stopLimitMs } from "../../operations/convergence/stop-wait.js";
import type { ServiceView } from "../../operations/convergence/view.js";
import { stopRuns } from "../../operations/jobs/stop-runs.js";
import { serviceName, taskName } from "../../operations/objects.js";
import { withFailover } from "../../operations/patient-connection.js";
import { pollOrFail } from "../../operations/poll.js";
import { refuseHeld } from "../../operations/recovery.js";
import { changeService } from "../../operations/services/change-service.js";
import { isFinished } from "../../rollout/progress/service-progress.js";
import { readStackView } from "../../rollout/progress/stack-view.js";
import { shortList } from "../../stacks/compose/warnings.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, ExitCode } from "../failure.js";
import type { Action, Invocation } from "../invocation.js";
import { StackDisplay } from "../stack/display.js";
import { refuseLostFiles } from "./image-volumes.js";
import { addServicesFlags } from "./project-flags.js";
import { type OpenProject, openOwnProject, type ProjectService, selectWithRelated } from "./project-services.js";
import { addStopFlags, checkTasksMayEnd } from "./stop-flags.js";

const stop: Action = async (invocation) => {
  const project = await openOwnProject(invocation, 'use "tsctl service scale SERVICE=0"');
  const { stack, connection, services, named } = project;
  await refuseHeld(connection, (held) => held.stack === stack, "nothing was changed");
  // A sidecar cannot run without its owner.
  const chosen = selectWithRelated(project, (one, other) => other.owner === one.name).filter(({ live }) => live);
  const before = await readStackView(connection, stack);
  const isUp = ({ live }: ProjectService) => {
    const view = live && before.services.get(live.id);
    return view !== undefined && (needsStop(view) || view.tasks.some(mayRun));
  };
  const open = chosen.filter(isUp);
  checkTasksMayEnd(invocation, open);
  await refuseLostFiles(invocation, connection, open);
  const display = new StackDisplay(invocation, invocation.flags.quiet === true);
  const interrupt = new AbortController();
  const restore = invocation.terminal.onInterrupt(() => interrupt.abort());
  try {
    await stopInOrder(invocation, project, open, display, interrupt.signal);
    const left = named.length > 0 ? [] : services.filter((one) => !chosen.includes(one) && isUp(one));
    if (left.length > 0)
      display.warn(
        `these services were not stopped, because their profile is not enabled or they are not in the Compose files: ${shortList(left.map(({ name }) => name))}; to stop such a service, run "tsctl stop SERVICE"`,
      );
    if (open.length === 0)
      display.conclude(`nothing to stop${before.services.size === 0 ? `: there is no stack ${stack}` : ""}`);
    return ExitCode.success;
  } catch (error) {
    if (!interrupt.signal.aborted) throw error;
    display.conclude(
      'interrupted, so some services may still run; "tsctl stop" stops the rest, and "tsctl start" starts the stopped ones again',
    );
    return ExitCode.interrupted;
  } finally {
    restore();
    display.end();
  }
};

/** Stops each service when the tasks of its dependents have ended. @throws ClientError when a task may still run */
async function stopInOrder(
  { terminal: { now }, settings: { waitTimeoutMs } }: Invocation,
  { stack, connection, services }: OpenProject,
  chosen: readonly ProjectService[],
  display: StackDisplay,
  signal: AbortSignal,
): Promise<void> {
  const options = { now, signal, waitTimeoutMs };
  const open = new Set(chosen);
  const sinceMs = new Map<ProjectService, number>();
  const failures: string[] = [];
  const round = async (): Promise<true | undefined> => {
    const views = (await readStackView(withFailover(connection, options), stack)).services;
    for (const one of dueToStop(services, open)) {
      signal.throwIfAborted();
      const view = views.get(one.live!.id);
      if (!view) throw new CommandError(`service ${one.name} was removed meanwhile`);
      const { service } = view;
      const isFirst = !sinceMs.has(one);
      if (isFirst) display.tell(`stopping ${one.name}`);
      const waitedMs = now() - getOrAdd(sinceMs, one, now);
      const left = view.tasks.filter(mayRun);
      if (needsStop(view)) {
        if (!isFirst) throw new CommandError(`service ${one.name} was started again meanwhile`);
        const images = { resolve: ResolveImages.NEVER };
        await changeService(connection, service, (spec) => withStop(spec, isScheduled(service)), images);
      } else if (left.length === 0) {
        open.delete(one);
        display.did({ kind: "service", id: service.id, name: serviceName(service), action: "stopped" });
      } else {
        if (isScheduled(service) && left.some(isWanted)) await stopRuns(connection, service.id, undefined);
        const failure = whyNotEnding(view, left, waitedMs);
        // A service that does not stop is reported at the end, and the others are stopped meanwhile.
        if (failure && open.delete(one)) failures.push(failure);
      }
    }
    return open.size === 0 || undefined;
  };
  const late = (time: string) =>
    `these services have not stopped within ${time}: ${shortList([...open].map(({ name }) => name))}; to see their tasks, run "tsctl stack ps ${stack}"`;
  await pollOrFail(options, round, late);
  if (failures.length > 0) throw new CommandError(failures.join("; "));
}

/** Returns the open services on which no open one depends, also not through others. @param services in start order */
function dueToStop(services: readonly ProjectService[], open: ReadonlySet<ProjectService>): readonly ProjectService[] {
  const needed = new Set<string>();
  for (const one of services.toReversed()) {
    if (open.has(one) || needed.has(one.name)) for (const { service } of one.dependsOn) needed.add(service);
  }
  return [...open].filter(({ name }) => !needed.has(name));
}

/** A service that has finished stays as it is, since its start would run it again. */
function needsStop(view: ServiceView): boolean {
  const { spec } = view.service;
  return withStop(spec!, isScheduled(view.service)) !== spec && !isStopped(spec) && !isFinished(view);
}

function whyNotEnding(
  { service, downNodes }: ServiceView,
  left: readonly Task[],
  waitedMs: number,
): string | undefined {
  const heard = left.filter(({ nodeId }) => !downNodes?.has(nodeId));
  if (heard.length === 0)
    return `task ${taskName(left[0]!)} could not be stopped and may still run, because its node is down; the task stops by itself when the node is back, so you need not repeat this command`;
  if (heard.some((task) => waitedMs < stopLimitMs(task, service))) return undefined;
  return `task ${taskName(heard[0]!)} has not stopped in time; to see its state, run "tsctl service ps ${serviceName(service)}"`;
}

/** Defines `tsctl stop` and its flags. */
export const STOP_COMMAND: CommandDefinition = {
  configure: (command) => addStopFlags(addServicesFlags(command)).option("-q, --quiet", "Suppress progress output"),
  helpText: "\nExamples:\n  tsctl stop\n  tsctl stop worker",
  run: stop,
};
