/** Prepares `tsctl run` for a service of the project's files, by the stages of `up`. The service itself is not written. */
import type { HoldInProjectRequest } from "../../api/generated/tswarm/v1/one_off.js";
import { meaningConflict } from "../../model/stacks/compose-meaning.js";
import { modeBeforeStop, stoppedSpec } from "../../model/stacks/handover-stop.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { listServices, serviceName } from "../../operations/objects.js";
import { deploymentOfFiles } from "../../rollout/plan/deployment-plan.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { versionsOf } from "../../rollout/plan/payload-versions.js";
import { readStackView } from "../../rollout/progress/stack-view.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { readStackFiles } from "../../stacks/compose/request.js";
import { ComposeWarnings } from "../../stacks/compose/warnings.js";
import { createObjects } from "../../stacks/deploy/create-objects.js";
import { CommandError, ExitCode } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import type { DeploymentCommand, DeploymentStages } from "../stack/deploy.js";
import { StackDisplay } from "../stack/display.js";
import { type LoadedStack, planStack } from "../stack/load.js";
import { originOf } from "../stack/release-origin.js";
import { withCurrentPlan } from "../stack/run-deployment.js";
import { findProject } from "./project.js";
import { UNFINISHED_TAKEOVER } from "./project-services.js";
import { findView, isRunning, startDependencies } from "./run-dependencies.js";
import { payloadsOf, selectServices, withJoinedVolumes } from "./selection.js";
import type { Takeover } from "./takeover.js";
import { up } from "./up.js";

/** The settings of a one-off task. */
export type RunTarget = Pick<HoldInProjectRequest, "serviceId" | "spec" | "resolve">;

/**
 * Whether a name means a service of this folder's files. A service of exactly that name comes first, and a stack of
 * `stack deploy` is no project.
 */
export async function isInProject({ connect, terminal }: Invocation, name: string): Promise<boolean> {
  let stack: string;
  try {
    const project = findProject({ directory: process.cwd(), env: terminal.env });
    if (!project || !readStackFiles(project, new ComposeWarnings()).root.get("services")?.get(name)) return false;
    stack = project.name;
  } catch (error) {
    // The error is reported later, when the name is resolved as a short name.
    if (error instanceof ClientError) return false;
    throw error;
  }
  const services = await listServices(await connect());
  return !services.some((one) => serviceName(one) === name) && !meaningConflict(stack, true, services);
}

/** Builds, creates what the task needs, and starts its dependencies. @returns undefined after Ctrl-C @throws ClientError */
export async function prepareRun(given: Invocation, key: string): Promise<RunTarget | undefined> {
  const run = new OneOffRun(key, new FlagReader(given.flags));
  // Standard output is the command's alone.
  const terminal = { ...given.terminal, write: given.terminal.writeError };
  const settings = { ...given.settings, format: "table" as const };
  const status = await up({ ...given, terminal, settings, args: [key] }, run);
  return status === ExitCode.success ? run.target : undefined;
}

class OneOffRun {
  target: RunTarget | undefined;
  /** The service and all that it depends on. */
  #needed: readonly StackService[] = [];

  constructor(
    private readonly key: string,
    private readonly flags: FlagReader,
  ) {}

  /** Keeps the service, and those of its dependencies that do not run. @throws CommandError */
  async select(connection: Connection, whole: Stack, { plan }: Takeover): Promise<Stack> {
    if (plan?.isBegun) throw new CommandError(`nothing was changed: ${UNFINISHED_TAKEOVER}`);
    if (plan) {
      throw new CommandError(
        `nothing was changed: the project ${whole.name} still runs under docker compose on node ${plan.node}; use "docker compose run" on that node, or first move the project to tswarm with "tsctl up"`,
      );
    }
    const needed = selectServices(whole, [this.key], this.flags);
    this.#needed = needed.services;
    const view = await readStackView(connection, whole.name);
    const viewOf = (one: StackService) => findView(view, nameOf(one));
    const idle = needed.services.filter((one) => one.name === this.key || !isRunning(viewOf(one)));
    const names = idle.map(({ name }) => name);
    const stack = selectServices(needed, names, new FlagReader({ deps: false }));
    const adjusted = (one: StackService): StackService => {
      if (one.name === this.key) return withoutPorts(one);
      const spec = viewOf(one)?.service.spec;
      const mode = spec && modeBeforeStop(spec);
      return mode?.$case === "replicated" && mode.value.replicas === 0 ? { ...one, hasReplicas: true } : one;
    };
    return { ...stack, services: withJoinedVolumes(stack.services.map(adjusted), whole) };
  }

  readonly deploy = async (
    { given, invocation, settings, source, earlierBuilds }: DeploymentCommand,
    connection: Connection,
    stack: LoadedStack,
    { builds, beforeChanges, basis, checkout, edits = [] }: DeploymentStages,
  ): Promise<number> => {
    const { key } = this;
    const built = builds
      ? await (await import("../stack/build.js")).buildStack(
          invocation,
          connection,
          stack,
          given.terminal,
          earlierBuilds,
        )
      : undefined;
    const display = new StackDisplay(invocation, this.flags.isSet("--quiet"));
    return withCurrentPlan(stack.name, display, async () => {
      await basis.check();
      const { plan, live } = await planStack(invocation, connection, stack, built);
      const written = { ...plan, services: plan.services.filter(({ wanted }) => wanted.name !== key) };
      await checkout.confirm(live);
      if (!display.hasBegun) await beforeChanges?.(written);
      // The task mounts its paths also if no deployment is submitted.
      await basis.storeNow(() => basis.planWith([checkout.edits, ...edits]).record!.begun!);
      display.hasBegun = true;
      const used = plan.services.flatMap(({ wanted }) => payloadsOf(wanted));
      // A new version of a secret that only a route names would take effect at once.
      const payloads = plan.payloads.filter(
        ({ fileName, spec }) => used.includes(fileName) || versionsOf(spec, live.secrets, stack.name).length === 0,
      );
      await createObjects(connection, { ...plan, payloads }, (change) => display.did(change));
      const origin = originOf(written, source, built !== undefined);
      const files = deploymentOfFiles(plan, live, [...display.changes], { ...settings, origin });
      const { name, before, spec, resolve } = files.services.find((one) => one.key === key)!;
      this.target = { serviceId: before?.id ?? "", spec: spec ?? before!.spec, resolve };
      const planned = { ...files, skipped: [...(stack.inactive ?? []), name] };
      return startDependencies(invocation, connection, display, { planned, needed: this.#needed, key });
    });
  };
}

/** A one-off task publishes nothing, so a port that is taken is no obstacle. */
function withoutPorts(service: StackService): StackService {
  const { annotations, endpoint } = stoppedSpec(service.spec);
  return { ...service, spec: { ...service.spec, annotations, endpoint } };
}
