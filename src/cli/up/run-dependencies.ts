/** Starts the services that `tsctl run` depends on, and waits for their conditions. Running services stay unchanged. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type DeploymentPlan, PlannedService } from "../../api/generated/tswarm/v1/deployments.js";
import { hasEnded, isWanted, stateOf } from "../../model/task-states.js";
import type { Connection } from "../../operations/connection.js";
import type { ServiceView } from "../../operations/convergence/view.js";
import { serviceName } from "../../operations/objects.js";
import { pollOrFail } from "../../operations/poll.js";
import { AppliedServices } from "../../rollout/applied-services.js";
import { failureOf } from "../../rollout/deployment-run.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { retrySpec } from "../../rollout/planner.js";
import { readStackView, type StackView } from "../../rollout/progress/stack-view.js";
import type { StackService } from "../../rollout/stack.js";
import { RolloutError } from "../../rollout/steps.js";
import { CommandError, ExitCode } from "../failure.js";
import type { Invocation } from "../invocation.js";
import type { StackDisplay } from "../stack/display.js";
import { explainFailure } from "../stack/failure/cause.js";
import { carryOut, type DeploymentOutcome } from "../stack/run-deployment.js";

export function findView({ services }: StackView, name: string): ServiceView | undefined {
  return [...services.values()].find(({ service }) => serviceName(service) === name);
}

/** Whether a task of the service has begun, or is about to on its node. One that waits for a node has not. */
export function isRunning(view: ServiceView | undefined): boolean {
  return view?.tasks.some((task) => isWanted(task) && stateOf(task) >= TaskState.ASSIGNED && !hasEnded(task)) ?? false;
}

/**
 * @param planned has the one-off task's service, and those of its dependencies that do not run
 * @param needed all of them, with the service whose key is `key`
 * @throws ClientError
 */
export async function startDependencies(
  invocation: Invocation,
  connection: Connection,
  display: StackDisplay,
  { planned, needed, key }: { planned: DeploymentPlan; needed: readonly StackService[]; key: string },
): Promise<DeploymentOutcome> {
  if (needed.length === 1) return ExitCode.success;
  const view = await readStackView(connection, planned.stack);
  const all = needed.map((one): PlannedService => {
    const [name, present] = [nameOf(one), findView(view, nameOf(one))];
    const idle = planned.services.find((other) => other.name === name);
    const { dependsOn } = one;
    if (idle) return { ...idle, dependsOn, spec: idle.spec ?? (present && retrySpec(present, idle)) };
    if (!present) throw new CommandError(`service ${name} was removed meanwhile; run the command again`);
    return { ...PlannedService.fromPartial({ name, key: one.name }), before: present.service };
  });
  // Without `detach` the rollout would wait until all have converged, which is more than a condition asks for.
  const plan = { ...planned, detach: true, obsolete: [], services: all.filter((one) => one.key !== key) };
  const outcome = plan.services.some(({ spec }) => spec) ? await carryOut(invocation, connection, plan, display) : 0;
  if (outcome !== ExitCode.success) return outcome;
  try {
    await untilConditionsHold(invocation, connection, display, { ...plan, services: all }, key);
  } catch (error) {
    if (!(error instanceof RolloutError)) throw error;
    const reason = await explainFailure(invocation, connection, failureOf(error));
    throw new CommandError(
      `${reason}; your command was not run, because service ${key} depends on ${error.service}; to run the command without waiting for ${error.service}, add --no-deps`,
    );
  }
  return outcome;
}

async function untilConditionsHold(
  { terminal, settings }: Invocation,
  connection: Connection,
  display: StackDisplay,
  plan: DeploymentPlan,
  key: string,
): Promise<void> {
  const applied = new AppliedServices(plan);
  let awaited: readonly string[] = [];
  await pollOrFail(
    { now: terminal.now, signal: new AbortController().signal, waitTimeoutMs: settings.waitTimeoutMs },
    async () => {
      const view = await readStackView(connection, plan.stack);
      for (const one of plan.services) {
        const service: Service | undefined = findView(view, one.name)?.service;
        if (service && one.key !== key && !applied.has(one)) applied.add(one, service);
      }
      const states = applied.assess(view, terminal.now());
      const hasWaited = awaited.length > 0;
      awaited = states.find(({ name }) => name === key)!.waitsFor;
      const shown = states.filter(({ name }) => name !== key || awaited.length > 0);
      if (hasWaited || awaited.length > 0) display.progress(shown);
      return awaited.length === 0 || undefined;
    },
    (time) => `the command was not run; tsctl has waited ${time} for ${awaited.join(" and ")}`,
  );
  for (const reason of applied.toleratedFailures.values()) display.warn(reason);
}
