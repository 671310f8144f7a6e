/** Implements `tsctl start` and `tsctl restart`. Each is a rollout that makes no release, and deploys no file. */

import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { DeploymentPlan, type PlannedService } from "../../api/generated/tswarm/v1/deployments.js";
import { ResolveImages } from "../../api/generated/tswarm/v1/service_images.js";
import { isScheduled } from "../../model/schedules/labels.js";
import { forced } from "../../model/service-spec.js";
import { isStopped } from "../../model/stacks/handover-stop.js";
import { runsToCompletion } from "../../model/stacks/runs-once.js";
import { isScaledToZero, isStoppedByUser, withoutStop } from "../../model/stacks/user-stop.js";
import { hasEnded, isWanted } from "../../model/task-states.js";
import type { Connection } from "../../operations/connection.js";
import type { ServiceView } from "../../operations/convergence/view.js";
import { ClientError, unlessFailed } from "../../operations/failure.js";
import { isPaused } from "../../operations/jobs/pause-label.js";
import { serviceName } from "../../operations/objects.js";
import { poll } from "../../operations/poll.js";
import { refuseHeld } from "../../operations/recovery.js";
import { failureOf } from "../../rollout/deployment-run.js";
import { isFinished } from "../../rollout/progress/service-progress.js";
import { readStackView } from "../../rollout/progress/stack-view.js";
import { StackRollout } from "../../rollout/rollout.js";
import { readMode } from "../../stacks/compose/deploy.js";
import { shortList } from "../../stacks/compose/warnings.js";
import type { AppliedChange } from "../../stacks/deploy/create-objects.js";
import { addBudgetFlag } from "../budget-flag.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, ExitCode } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { warnOfUpdate } from "../member-warnings.js";
import { printWarnings } from "../render/warnings.js";
import { addWaitFlags } from "../service/progress/wait.js";
import { StackDisplay } from "../stack/display.js";
import { explainFailure } from "../stack/failure/cause.js";
import { readOrRefuse } from "../stack/files.js";
import { readSettings } from "../stack/run-deployment.js";
import { parseWhole } from "../values/amount.js";
import { checkEditedFiles } from "./edited-files.js";
import { failedVersionWarnings } from "./failed-versions.js";
import { refuseLostFiles } from "./image-volumes.js";
import { addServicesFlags } from "./project-flags.js";
import { notDeployedText, openOwnProject, type ProjectService, selectWithRelated } from "./project-services.js";
import { addStopFlags, checkTasksMayEnd } from "./stop-flags.js";

type Verb = "start" | "restart";

/** What becomes of one service: the specification to write, or why it is left out. With neither, it is only awaited. */
interface StartDecision {
  readonly spec?: ServiceSpec;
  readonly reason?: string;
}

const OTHER_COMMANDS: Readonly<Record<Verb, string>> = {
  start: 'use "tsctl service scale SERVICE=REPLICAS"',
  restart: 'use "tsctl service restart SERVICE"',
};

function decide(verb: Verb, one: ProjectService, view: ServiceView | undefined, isNamed: boolean): StartDecision {
  const { name, written } = one;
  if (!view) return { reason: `service ${name} is not deployed; to deploy it, run "tsctl up ${name}"` };
  const spec = view.service.spec!;
  if (isStopped(spec))
    return {
      reason: `service ${name} was stopped, because an unfinished deployment replaces it with another service; to finish that deployment, run "tsctl up"`,
    };
  if (isStoppedByUser(spec)) return { spec: withoutStop(spec) };
  if (isScheduled(view.service)) {
    const job = serviceName(view.service);
    if (isPaused(spec)) return { reason: `job ${name} is paused; to resume it, run "tsctl job resume ${job}"` };
    return verb === "restart" && isNamed
      ? {
          reason: `job ${name} cannot be restarted, because it runs on a schedule; to start a run now, run "tsctl job run ${job}"`,
        }
      : {};
  }
  if (isScaledToZero(spec)) {
    const mode = written && readMode(written).mode;
    const replicas = mode?.$case === "replicated" ? mode.value.replicas : 1;
    if (isNamed) return { spec: { ...spec, mode: { $case: "replicated", value: { replicas: replicas || 1 } } } };
    return replicas === 0
      ? {}
      : {
          reason: `service ${name} was not started, because it was scaled to 0 earlier; such a service starts only if you name it; to start it, run "tsctl start ${name}"`,
        };
  }
  if (isFinished(view) && !isNamed) return {};
  const runs = view.tasks.some((task) => isWanted(task) && !hasEnded(task));
  return verb === "start" && runs ? {} : { spec: forced(spec) };
}

/** Says which other services come with a chosen one. A sidecar starts with its owner, as it has stopped with it. */
function relationOf(verb: Verb, flags: FlagReader): (chosen: ProjectService, other: ProjectService) => boolean {
  return (chosen, other) => {
    if (other.owner === chosen.name && isStoppedByUser(other.live?.spec) && isStoppedByUser(chosen.live?.spec))
      return true;
    if (flags.has("--no-deps")) return false;
    if (verb === "start") return chosen.dependsOn.some(({ service }) => service === other.name);
    const stated = other.live && other.written?.get("depends_on");
    return stated?.isMapping === true && stated.get(chosen.name)?.get("restart")?.flag() === true;
  };
}

async function startServices(invocation: Invocation, verb: Verb): Promise<number> {
  const flags = new FlagReader(invocation.flags);
  if (flags.isSet("--detach")) flags.refuse(["--wait", "--wait-timeout"], "cannot be combined with --detach");
  const settings = readSettings(invocation);
  // To Compose, 0 means no limit.
  const timeoutMs = (flags.value("--wait-timeout", parseWhole) ?? 0) * 1000 || settings.timeoutMs;
  const project = await openOwnProject(invocation, OTHER_COMMANDS[verb]);
  const { stack, connection, named } = project;
  await refuseHeld(connection, (held) => held.stack === stack, "nothing was changed");
  const { services: views } = await readStackView(connection, stack);
  if (views.size === 0) throw new CommandError(notDeployedText(stack));
  const decided = readOrRefuse(() =>
    selectWithRelated(project, relationOf(verb, flags)).map((one) => {
      const view = one.live && views.get(one.live.id);
      const isNamed = named.includes(one);
      return { ...one, live: view?.service, isNamed, ...decide(verb, one, view, isNamed) };
    }),
  );
  const refused = decided.find(({ isNamed, reason }) => isNamed && reason);
  if (refused) throw new CommandError(refused.reason!);
  const starting = decided.flatMap(({ live, spec }) => (spec ? [[serviceName(live!), spec.task] as const] : []));
  await checkEditedFiles(invocation, verb, stack, new Map(starting));
  const reasons = decided.flatMap(({ reason }) => reason ?? []);
  printWarnings(invocation.terminal, reasons);
  const left = project.services.filter(
    ({ name, live }) => isStoppedByUser(live?.spec) && !decided.some((one) => one.name === name),
  );
  if (named.length === 0 && left.length > 0) {
    const names = shortList(left.map(({ name }) => name));
    printWarnings(invocation.terminal, [
      `these services were not started, because their profile is not enabled or they are not in the Compose files: ${names}; to start such a service, run "tsctl start SERVICE"`,
    ]);
  }
  const stopped = decided.filter(({ spec, live }) => spec && isStoppedByUser(live?.spec));
  printWarnings(invocation.terminal, await failedVersionWarnings(project, stopped));
  if (verb === "restart") {
    const replaced = decided.filter(({ spec, live }) => spec && spec.task!.forceUpdate > live!.spec!.task!.forceUpdate);
    checkTasksMayEnd(invocation, replaced);
    await refuseLostFiles(invocation, connection, replaced);
    for (const { live, spec } of replaced) await warnOfUpdate(invocation, connection, live!, spec!, "update");
  }
  const dependencies = project.services.flatMap(({ dependsOn }) => dependsOn);
  const isAwaited = (name: string) => dependencies.some((one) => one.service === name && one.condition === "completed");
  const services = decided.flatMap(({ name, live, spec, reason, dependsOn }): PlannedService | [] => {
    if (reason) return [];
    const runsOnce = runsToCompletion(spec ?? live!.spec!, isAwaited(name));
    const own = { name: serviceName(live!), key: name, before: live, spec, dependsOn, runsOnce };
    const hasReplicas = spec?.mode !== live!.spec!.mode;
    return { ...own, hasReplicas, resolve: ResolveImages.NEVER, isResized: false, isRestart: true };
  });
  return rollOut(invocation, connection, verb, {
    ...DeploymentPlan.fromPartial({ ...settings, timeoutMs, stack }),
    services,
  });
}

/** Writes the services in the order of their dependencies, and makes no release. @throws ClientError */
export async function rollOut(
  invocation: Invocation,
  connection: Connection,
  verb: Verb,
  plan: DeploymentPlan,
): Promise<typeof ExitCode.success> {
  const { now, onInterrupt } = invocation.terminal;
  const display = new StackDisplay(invocation, invocation.flags.quiet === true);
  const did = (change: object) => display.did({ ...(change as AppliedChange), action: `${verb}ed` });
  const rollout = new StackRollout(connection, plan, { ...display.reports(), did, now });
  const interrupt = new AbortController();
  const restore = onInterrupt(() => interrupt.abort());
  const left = () => {
    const names = plan.services.filter(({ name, spec }) => spec && !display.changes.some((one) => one.name === name));
    return names.length > 0 ? `; these services were not ${verb}ed: ${names.map(({ key }) => key).join(", ")}` : "";
  };
  let dueMs = 0;
  const round = async (): Promise<true | undefined> => {
    const advance = await rollout.advance(interrupt.signal);
    dueMs = advance.dueMs;
    return advance.isOver || undefined;
  };
  try {
    await poll({ now, signal: interrupt.signal }, round, () => dueMs);
    if (display.changes.length === 0) display.conclude(`nothing to ${verb}`);
    return ExitCode.success;
  } catch (error) {
    if (interrupt.signal.aborted) throw new CommandError(`stopped waiting${left()}`, ExitCode.interrupted);
    if (!(error instanceof ClientError)) throw error;
    const reason = await unlessFailed(explainFailure(invocation, connection, failureOf(error)));
    throw new CommandError(`${reason ?? error.message}${left()}`);
  } finally {
    restore();
    display.end();
  }
}

/** Defines `tsctl start` and its flags. */
export const START_COMMAND: CommandDefinition = {
  configure(command) {
    addServicesFlags(command).option("--no-deps", "Do not start dependencies of the named services");
    addWaitFlags(command, "Do not wait for the last service to finish starting")
      .option("--wait", "Wait until the services are running and healthy (the default)")
      .option("--wait-timeout <seconds>", "Fail if the services are not running and healthy within this time");
  },
  helpText: "\nExamples:\n  tsctl start\n  tsctl start --wait-timeout 60 worker",
  run: (invocation) => startServices(invocation, "start"),
};

/** Defines `tsctl restart` and its flags. */
export const RESTART_COMMAND: CommandDefinition = {
  configure(command) {
    addServicesFlags(command).option(
      "--no-deps",
      "Do not restart dependent services, even if their depends_on has restart: true",
    );
    addWaitFlags(addBudgetFlag(addStopFlags(command)), "Do not wait for the last service to finish restarting");
  },
  helpText: "\nExamples:\n  tsctl restart web\n  tsctl restart --no-deps db",
  run: (invocation) => startServices(invocation, "restart"),
};
