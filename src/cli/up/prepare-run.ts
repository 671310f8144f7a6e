/** Prepares `tsctl run` for a service of the project's files, by the stages of `up`. No deployed service changes. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import type { HoldInProjectRequest } from "../../api/generated/tswarm/v1/one_off.js";
import type { StackRecord } from "../../api/generated/tswarm/v1/stack_records.js";
import { meaningConflict } from "../../model/stacks/compose-meaning.js";
import { stoppedSpec } from "../../model/stacks/handover-stop.js";
import { volumeName } from "../../model/stacks/project-volumes.js";
import { EMPTY_VOLUMES_FLAG } from "../../model/stacks/releases.js";
import { overlaps } from "../../model/volumes/volume-directories.js";
import { mountsOf } from "../../model/workload.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { listSecrets, listServices, serviceName } from "../../operations/objects.js";
import { deploymentOfFiles } from "../../rollout/plan/deployment-plan.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { routeSecrets, versionsOf } from "../../rollout/plan/payload-versions.js";
import { STACK_LABEL, type Stack, type StackService } from "../../rollout/stack.js";
import { readStackFiles } from "../../stacks/compose/request.js";
import { ComposeWarnings } from "../../stacks/compose/warnings.js";
import { imageOf } from "../../stacks/deploy/built-names.js";
import { createObjects } from "../../stacks/deploy/create-objects.js";
import { checkoutId } from "../../stacks/project/checkout.js";
import { OWNERS_FLAG } from "../../stacks/project/owners.js";
import type { RunImage } from "../../stacks/project/run-images.js";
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
import { startDependencies } from "./run-dependencies.js";
import { findRunImages, runImageText, withRunImage } from "./run-images.js";
import { payloadsOf, selectServices, withJoinedVolumes } from "./selection.js";
import type { Takeover } from "./takeover.js";
import { up } from "./up.js";

/** These flags decide what becomes of a mounted path, and the decision lasts. */
const PATH_FLAGS = ["--follow", "--keep", "--copy-once", "--start-empty", OWNERS_FLAG, EMPTY_VOLUMES_FLAG];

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

/** Creates what the task needs, and starts its dependencies. @returns undefined after Ctrl-C @throws ClientError */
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
  #images: ReadonlyMap<string, RunImage> = new Map();

  constructor(
    private readonly key: string,
    private readonly flags: FlagReader,
  ) {}

  /** Keeps the service, and those of its dependencies that are not deployed. @throws ClientError */
  async select(connection: Connection, whole: Stack, { plan }: Takeover, directory: string): Promise<Stack> {
    if (plan?.isBegun) throw new CommandError(`nothing was changed: ${UNFINISHED_TAKEOVER}`);
    if (plan) {
      throw new CommandError(
        `nothing was changed: the project ${whole.name} still runs under docker compose on node ${plan.node}; use "docker compose run" on that node, or first move the project to tswarm with "tsctl up"`,
      );
    }
    const needed = selectServices(whole, [this.key], this.flags);
    this.#needed = needed.services;
    const deployed = await listServices(connection, { labels: { [STACK_LABEL]: whole.name } });
    const choice = { checkoutId: checkoutId(directory), rebuilds: this.flags.isSet("--build") };
    this.#images = await findRunImages(connection, whole, deployed, choice);
    const missing = needed.services.filter((one) => !deployed.some((other) => nameOf(other) === nameOf(one)));
    const names = [this.key, ...missing.map(({ name }) => name)];
    const stack = this.#withImages(selectServices(needed, names, new FlagReader({ deps: false })));
    const services = stack.services.map((one) => (one.name === this.key ? withoutPorts(one) : one));
    const secrets = await withSecretsOfRoutes(connection, stack, deployed);
    return { ...stack, secrets, services: withJoinedVolumes(services, whole) };
  }

  readonly deploy = async (
    { invocation, settings, source, earlierBuilds }: DeploymentCommand,
    connection: Connection,
    loaded: LoadedStack,
    { builds, beforeChanges, basis, checkout, edits = [] }: DeploymentStages,
  ): Promise<number> => {
    const { key, flags } = this;
    const stack = this.#withImages(loaded);
    const build = builds ? await import("../stack/build.js") : undefined;
    const built = await build?.buildStack(invocation, connection, stack, earlierBuilds);
    const display = new StackDisplay(invocation, flags.isSet("--quiet"));
    return withCurrentPlan(stack.name, display, async () => {
      await basis.check();
      const { plan, live } = await planStack(invocation, connection, { ...stack, keepsNetworks: true }, built);
      const own = plan.services.find(({ wanted }) => wanted.name === key)!;
      const written = { ...plan, services: plan.services.filter((one) => one !== own) };
      // A dependency that another client has deployed meanwhile is no longer this command's to write.
      if (written.services.some((one) => one.live))
        throw new CommandError(`another command has just deployed ${stack.name}; run this command again`);
      await checkout.confirm(live);
      const begun = basis.planWith([checkout.edits, ...edits]).record!.begun!;
      const deploys = written.services.length > 0;
      const placesData =
        mountsNewPath(stack.name, own.wanted.spec, basis.record, begun) ||
        Object.keys(stack.pins?.nodeIds ?? {}).length > 0 ||
        PATH_FLAGS.some((flag) => flags.has(flag));
      if (deploys || placesData) {
        if (!display.hasBegun) await beforeChanges?.(written);
        await basis.storeNow((record) => (deploys ? begun : { ...record, paths: begun.paths }));
      }
      display.hasBegun = true;
      const used = plan.services.flatMap(({ wanted }) => payloadsOf(wanted));
      const payloads = plan.payloads.filter(
        ({ action, fileName, earlier }) => action === "create" && (used.includes(fileName) || earlier.length === 0),
      );
      await createObjects(connection, { ...plan, attachable: [], payloads }, (change) => display.did(change));
      const origin = originOf(written, source, built !== undefined);
      const files = deploymentOfFiles(plan, live, [...display.changes], { ...settings, origin });
      const { name, before, spec = before!.spec, resolve } = files.services.find((one) => one.key === key)!;
      this.target = { serviceId: before?.id ?? "", spec, resolve };
      if (imageOf({ spec })) display.tell(runImageText(own.wanted, imageOf({ spec }), this.#images.get(key)));
      const planned = { ...files, skipped: [...(stack.inactive ?? []), name] };
      return startDependencies(invocation, connection, display, { planned, needed: this.#needed, key });
    });
  };

  #withImages<Given extends Stack>(stack: Given): Given {
    return { ...stack, services: stack.services.map((one) => withRunImage(one, this.#images.get(one.name))) };
  }
}

/**
 * Keeps the deployed content of the secrets that a route names, since the route would use a new version at once. A
 * specification without data stands for that content.
 */
async function withSecretsOfRoutes(
  connection: Connection,
  stack: Stack,
  deployed: readonly Service[],
): Promise<Stack["secrets"]> {
  const names = deployed.flatMap(({ spec }) => routeSecrets(stack.name, spec!));
  const live = names.length > 0 ? await listSecrets(connection) : [];
  return stack.secrets.map((spec) => {
    const newest = names.includes(nameOf({ spec })) && versionsOf(spec, live, stack.name).at(-1)?.spec;
    return newest ? { ...spec, templating: newest.templating, data: Buffer.alloc(0) } : spec;
  });
}

/** Whether the task is the first to keep data at a path of the project. The next `up` must find that data. */
function mountsNewPath(stack: string, spec: ServiceSpec, before: StackRecord, after: StackRecord): boolean {
  const added = after.paths?.paths.filter(({ name }) => !before.paths?.paths.some((one) => one.name === name)) ?? [];
  return added.some(({ name, inPlace }) =>
    mountsOf(spec).some(({ source }) =>
      inPlace ? overlaps(source, inPlace.source) : source === volumeName(stack, name),
    ),
  );
}

/** A one-off task publishes nothing, so a port that is taken is no obstacle. */
function withoutPorts(service: StackService): StackService {
  const { annotations, endpoint } = stoppedSpec(service.spec);
  return { ...service, spec: { ...service.spec, annotations, endpoint } };
}
