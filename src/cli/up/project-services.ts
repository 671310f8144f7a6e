/** Joins a project's deployed services with what its files say about them, for the commands that deploy nothing. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PRE_START_OF_LABEL } from "../../model/hooks/pre-start.js";
import { ownerName } from "../../model/sidecars.js";
import { meaningConflict } from "../../model/stacks/compose-meaning.js";
import type { Connection } from "../../operations/connection.js";
import { unlessFailed } from "../../operations/failure.js";
import { listServices, serviceName } from "../../operations/objects.js";
import { inStartOrder } from "../../rollout/plan/plan.js";
import { type Dependency, STACK_LABEL } from "../../rollout/stack.js";
import type { Field } from "../../stacks/compose/field.js";
import { isWanted } from "../../stacks/compose/load.js";
import { readLinks } from "../../stacks/compose/meaning/aliases.js";
import { StackNames } from "../../stacks/compose/names.js";
import { readStackFiles } from "../../stacks/compose/request.js";
import { readDependencies } from "../../stacks/compose/service.js";
import { ComposeWarnings, shortList } from "../../stacks/compose/warnings.js";
import { readRecord } from "../../stacks/takeover/record.js";
import { refuseOtherRepository } from "../checkout/own-repository.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";
import { readOrRefuse } from "../stack/files.js";
import { type ComposeProject, checkProjectName } from "./project.js";
import { searchProject } from "./project-flags.js";
import { runningUnderCompose } from "./takeover.js";

export const UNFINISHED_TAKEOVER =
  'the takeover from docker compose is unfinished; to continue the takeover, run "tsctl up"; to undo it, run "tsctl down"';

export interface ProjectService {
  /** The name in the files, without the stack's prefix. */
  readonly name: string;
  /** Undefined if it is not deployed. */
  readonly live: Service | undefined;
  /** Undefined if the files do not have it. */
  readonly written: Field | undefined;
  /** Whether a command without names means it: it is in the files, and in an enabled profile if it has any. */
  readonly isActive: boolean;
  readonly dependsOn: readonly Dependency[];
  /** The service whose network a sidecar uses. It is among the dependencies. */
  readonly owner: string | undefined;
}

export interface OpenProject {
  readonly stack: string;
  readonly connection: Connection;
  readonly hasFiles: boolean;
  /** The project, if its files or its folder have given the name, and no flag. */
  readonly unnamed?: ComposeProject | undefined;
  readonly services: readonly ProjectService[];
  /** Those that the arguments name. */
  readonly named: readonly ProjectService[];
}

/**
 * As with Compose, the name of a project is enough where there are no files.
 * @param advice what to use outside of a project
 * @throws ClientError
 */
export async function openProject(invocation: Invocation, advice: string): Promise<OpenProject> {
  const flags = new FlagReader(invocation.flags);
  const { project, section } = await readFiles(invocation, flags);
  const { COMPOSE_PROJECT_NAME: variable } = invocation.terminal.env;
  const stack =
    project?.name ?? flags.value("--project-name", checkProjectName) ?? (variable && checkProjectName(variable));
  if (!stack)
    throw new UsageError(
      `there is no Compose project here; go to the project's folder, or add -p NAME; outside a project, ${advice}`,
    );
  if (!project)
    flags.refuse(
      ["--profile"],
      "this flag needs the project's Compose files, which are not here; go to the project's folder, or use --file",
    );
  const connection = await invocation.connect();
  const inStack = await listServices(connection, { labels: { [STACK_LABEL]: stack } });
  const underCompose = inStack.length === 0 ? await runningUnderCompose(connection, stack) : undefined;
  if (underCompose) throw new CommandError(underCompose);
  if ((await unlessFailed(readRecord(connection, stack)))?.record.isDone === false)
    printWarnings(invocation.terminal, [UNFINISHED_TAKEOVER]);
  const deployed = new Map(
    inStack.filter(({ spec }) => !spec?.annotations?.labels[PRE_START_OF_LABEL]).map((one) => [serviceName(one), one]),
  );
  const services = readOrRefuse(() => {
    const names = new StackNames(stack, "compose");
    const keys = new Map(section?.entries().map(([key]) => [names.fit(names.of(key)), key]));
    const short = (full: string) =>
      keys.get(full) ?? (full.startsWith(`${stack}_`) ? full.slice(stack.length + 1) : full);
    return [...new Set([...keys.keys(), ...deployed.keys()])].map((full): ProjectService => {
      const [live, written] = [deployed.get(full), keys.has(full) ? section!.child(short(full)) : undefined];
      const ownerInFull = ownerName(live?.spec?.task);
      const owner = ownerInFull && short(ownerInFull);
      const isActive = !project || (written !== undefined && isWanted(written, project.profiles));
      return { name: short(full), live, written, isActive, owner, dependsOn: dependenciesOf(written, owner) };
    });
  });
  const named = invocation.args.map((argument) => {
    const found =
      services.find(({ name }) => name === argument) ??
      services.find(({ live }) => live && serviceName(live) === argument);
    if (found) return found;
    const others = services.length > 0 ? `; its services are ${shortList(services.map(({ name }) => name))}` : "";
    throw new UsageError(`the project ${stack} has no service ${argument}${others}`);
  });
  const unnamed = flags.has("--project-name") ? undefined : project;
  return { stack, connection, hasFiles: project !== undefined, unnamed, services, named };
}

/** As with Compose, a mistake in the files does not keep a project that -p names from being listed or stopped. */
async function readFiles(
  invocation: Invocation,
  flags: FlagReader,
): Promise<{ readonly project?: ComposeProject | undefined; readonly section?: Field | undefined }> {
  try {
    const project = await searchProject(invocation);
    const section = project && readOrRefuse(() => readStackFiles(project, new ComposeWarnings()).root.get("services"));
    return { project, section };
  } catch (error) {
    if (!(error instanceof UsageError) || !flags.has("--project-name") || flags.has("--file")) throw error;
    printWarnings(invocation.terminal, [
      `the Compose files cannot be read, so the command continues without them: ${error.message}`,
    ]);
    return {};
  }
}

/** Opens a project whose services are to be changed, and puts them in the order of their start. @throws ClientError */
export async function openOwnProject(invocation: Invocation, advice: string): Promise<OpenProject> {
  const project = await openProject(invocation, advice);
  const { stack, services, hasFiles } = project;
  const deployed = services.flatMap(({ live }) => live ?? []);
  // A project is named after its folder, so an unrelated stack may have the same name.
  if (meaningConflict(stack, true, deployed))
    throw new CommandError(
      `the stack ${stack} was not made by "tsctl up", so this command does not work on it; for the services of that stack, ${advice} instead`,
    );
  if (project.unnamed) await refuseOtherRepository(project.connection, project.unnamed);
  if (!hasFiles && services.length > 1)
    printWarnings(invocation.terminal, [
      "the project's Compose files are not here, so the services are not handled in the order of depends_on; if the order matters, run the command in the project's folder",
    ]);
  return { ...project, services: inStartOrder(services) };
}

/** Returns the named services, or else the active ones, and recursively those that `isRelated` adds, in their order. */
export function selectWithRelated(
  { services, named }: Pick<OpenProject, "services" | "named">,
  isRelated: (chosen: ProjectService, other: ProjectService) => boolean,
): readonly ProjectService[] {
  const chosen = new Set(named.length > 0 ? named : services.filter(({ isActive }) => isActive));
  for (const one of chosen) for (const other of services) if (isRelated(one, other)) chosen.add(other);
  return services.filter((one) => chosen.has(one));
}

export function notDeployedText(stack: string): string {
  return `the project ${stack} is not deployed in this cluster; to deploy it, run "tsctl up"`;
}

function dependenciesOf(written: Field | undefined, owner: string | undefined): readonly Dependency[] {
  const stated = readDependencies(written?.get("depends_on"));
  const linked = ["links", "volumes_from"].flatMap((key) => readLinks(written?.get(key))).map((one) => one.service);
  const implied = [...new Set([...linked, ...(owner ? [owner] : [])])]
    .filter((service) => !stated.some((one) => one.service === service))
    .map((service): Dependency => ({ service, condition: "started", isOptional: false }));
  return [...stated, ...implied];
}
