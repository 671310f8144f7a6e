/** Starts the services that `tsctl run` depends on, and waits for their conditions. It repeats none that is deployed. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type DeploymentPlan, PlannedService } from "../../api/generated/tswarm/v1/deployments.js";
import { ResolveImages } from "../../api/generated/tswarm/v1/service_images.js";
import { hasSchedule } from "../../model/schedules/labels.js";
import { isStopped } from "../../model/stacks/handover-stop.js";
import { runsToCompletion } from "../../model/stacks/runs-once.js";
import { isScaledToZero, isStoppedByUser, withCount, withoutStop } from "../../model/stacks/user-stop.js";
import { tasksAtOnce } from "../../model/volumes/volume-use.js";
import type { Connection } from "../../operations/connection.js";
import type { ServiceView } from "../../operations/convergence/view.js";
import { serviceName } from "../../operations/objects.js";
import { pollOrFail } from "../../operations/poll.js";
import { AppliedServices } from "../../rollout/applied-services.js";
import { failureOf } from "../../rollout/deployment-run.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { readStackView, type StackView } from "../../rollout/progress/stack-view.js";
import type { StackService } from "../../rollout/stack.js";
import { RolloutError } from "../../rollout/steps.js";
import { CommandError, ExitCode } from "../failure.js";
import type { Invocation } from "../invocation.js";
import type { StackDisplay } from "../stack/display.js";
import { explainFailure } from "../stack/failure/cause.js";
import { carryOut, type DeploymentOutcome } from "../stack/run-deployment.js";
import { rollOut } from "./start.js";

function findView({ services }: StackView, name: string): ServiceView | undefined {
  return [...services.values()].find(({ service }) => serviceName(service) === name);
}

/**
 * @param planned has the one-off task's service, and those of its dependencies that are not deployed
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
  const dependencies = needed.flatMap(({ dependsOn }) => dependsOn);
  const all = needed.map((one): PlannedService => {
    const { dependsOn } = one;
    const name = nameOf(one);
    const own = planned.services.find((other) => other.name === name);
    if (own) return { ...own, dependsOn };
    const before = findView(view, name)?.service;
    if (!before) throw new CommandError(`service ${name} was removed meanwhile; run the command again`);
    const isAwaited = dependencies.some(({ service, condition }) => service === one.name && condition === "completed");
    const spec = startedSpec(one, before.spec!, isAwaited);
    const started = spec && { spec, dependsOn, hasReplicas: true, resolve: ResolveImages.NEVER };
    return { ...PlannedService.fromPartial({ name, key: one.name }), before, ...started };
  });
  // Without `detach` the rollout would wait until all have converged, which is more than a condition asks for.
  const plan = { ...planned, detach: true, obsolete: [], services: all.filter((one) => one.key !== key) };
  let outcome: DeploymentOutcome = ExitCode.success;
  if (plan.services.some(({ before }) => !before)) outcome = await carryOut(invocation, connection, plan, display);
  else if (plan.services.some(({ spec }) => spec)) outcome = await rollOut(invocation, connection, "start", plan);
  if (outcome !== ExitCode.success) return outcome;
  try {
    await untilConditionsHold(invocation, connection, display, { ...plan, services: all }, key);
  } catch (error) {
    if (!(error instanceof RolloutError)) throw error;
    const reason = await explainFailure(invocation, connection, failureOf(error));
    const failed = all.find(({ name }) => name === error.service)?.key ?? error.service;
    throw new CommandError(
      `${reason}; your command was not run, because service ${key} depends on ${error.service}; to try ${failed} again, run "tsctl up ${failed}"; to run the command without waiting for ${error.service}, add --no-deps`,
    );
  }
  return outcome;
}

/**
 * Starts a stopped service as it is deployed, as Compose would start it. What has failed or finished stays as it is.
 * @param isAwaited whether a service waits for it to complete
 * @returns undefined if the service is not stopped
 * @throws CommandError if a start would repeat its work
 */
function startedSpec(wanted: StackService, spec: ServiceSpec, isAwaited: boolean): ServiceSpec | undefined {
  const { name } = wanted;
  const refusal = (fact: string, command: string): CommandError =>
    new CommandError(
      `your command was not run, because the service ${name} ${fact}; to start ${name}, run "${command}"; to run the command without it, add --no-deps`,
    );
  if (isStopped(spec)) throw refusal("was stopped by an unfinished deployment", "tsctl up");
  if (hasSchedule(spec) || !(isStoppedByUser(spec) || isScaledToZero(spec))) return undefined;
  const replicas = tasksAtOnce(wanted.spec) ?? 1;
  if (isScaledToZero(spec) && replicas === 0) return undefined;
  if (runsToCompletion(spec, isAwaited)) throw refusal("is stopped, and runs only once", `tsctl start ${name}`);
  return isScaledToZero(spec) ? withCount(spec, replicas) : withoutStop(spec);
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
