/** Reads a project for `tsctl pull` and `tsctl build`. */

import type { Command } from "commander";
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Connection } from "../../operations/connection.js";
import { listServices } from "../../operations/objects.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { STACK_LABEL, type Stack } from "../../rollout/stack.js";
import { missingInImages, variablesOf } from "../../stacks/checkout/observe-variables.js";
import { BUILD } from "../../stacks/checkout/settings.js";
import { loadStack, type StackRequest } from "../../stacks/compose/load.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { checkMeaning } from "../../stacks/deploy/preconditions.js";
import { FlagReader } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { printWarnings } from "../render/warnings.js";
import { readOrRefuse } from "../stack/files.js";
import type { ComposeProject } from "./project.js";
import { addServicesFlags, readProject } from "./project-flags.js";
import { selectServices, withProfilesOf } from "./selection.js";
import { showSourcesOfImages, withStoredVariables } from "./stored-variables.js";

export interface ImageProject {
  readonly connection: Connection;
  /** All services of the enabled profiles. */
  readonly whole: Stack;
  /** The services that the command is about. */
  readonly chosen: Stack;
  readonly live: readonly Service[];
  readonly request: ComposeProject;
}

export function addImageProjectFlags(command: Command): Command {
  return addServicesFlags(command).option("-q, --quiet", "Suppress progress output");
}

/** @throws ClientError */
export async function readImageProject(
  invocation: Invocation,
  { readsBuilds, deps }: { readonly readsBuilds: boolean; readonly deps: boolean },
): Promise<ImageProject> {
  const found = await readProject(invocation);
  const local = { ...readOrRefuse(() => withProfilesOf(invocation.args, found)), readsBuilds };
  const stored = await withStoredVariables(invocation, local, false);
  const request = stored.project;
  const whole = readOrRefuse(() => loadStack(request));
  printWarnings(invocation.terminal, [...found.warnings, ...whole.warnings]);
  const connection = await invocation.connect();
  const live = await listServices(connection, { labels: { [STACK_LABEL]: whole.name } });
  checkMeaning(whole, live);
  const chosen = selectServices(whole, invocation.args, new FlagReader({ deps }));
  printWarnings(invocation.terminal, lostInBuilds(request, chosen, live));
  showSourcesOfImages(invocation, stored);
  return { connection, whole, chosen, live, request };
}

/** A build changes no service, so a variable that has lost its value is only a warning here. */
function lostInBuilds(request: StackRequest, { services }: Stack, live: readonly Service[]): readonly string[] {
  const built = live.filter((one) => services.some((service) => service.build && nameOf(service) === nameOf(one)));
  return missingInImages(request, built.flatMap(variablesOf)).flatMap(({ name, settings }) => {
    const users = built.filter((one) => variablesOf(one).includes(name) && settings?.get(nameOf(one))?.includes(BUILD));
    const builds = shortList(users.map((one) => `the build of service ${nameOf(one)}`));
    return users.length > 0 ? `the variable ${name} is no longer set, which changes ${builds}` : [];
  });
}
