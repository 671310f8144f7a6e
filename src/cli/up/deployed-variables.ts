/** What a full deployment has to check and to record, if the project's variables may be stored in the cluster. */

import type { NoteDeployedVariablesRequest } from "../../api/generated/tswarm/v1/project_variables.js";
import { readWorkload } from "../../model/workload.js";
import type { Connection } from "../../operations/connection.js";
import { type LiveObjects, nameOf, stackOf } from "../../rollout/plan/live-stack.js";
import type { Stack, StackService } from "../../rollout/stack.js";
import { variablesOfImages } from "../../stacks/compose/images-only.js";
import { shortList } from "../../stacks/compose/warnings.js";
import { readVariableNames } from "../../stacks/project/variable-names.js";
import { overriddenNames, type StoredProject } from "./stored-variables.js";

/** Lists the variables that services get from the lines of `.env`, which `up` remembers like those that it fills in. */
export function namesOfDotenv({ local, readers }: StoredProject): readonly string[] {
  return readers.length > 0 ? local.map(({ name }) => name) : [];
}

/**
 * Lists the obstacles of a checkout without `.env`, if services got variables from that file which nobody has stored.
 * @throws ClientError
 */
export async function lostWithDotenv(
  connection: Connection,
  { listed, readers }: StoredProject,
  stack: Stack,
  live: LiveObjects,
): Promise<readonly string[]> {
  const services = stack.services.filter(({ name }) => readers.some((one) => one.isAbsent && one.service === name));
  if (services.length === 0) return [];
  const deployed = live.services.filter((one) => stackOf(one) === stack.name);
  // Until stored variables have been deployed, nothing tells which variables of a service came from the file.
  const remembered = listed.every(({ isPending }) => isPending)
    ? undefined
    : await readVariableNames(connection, stack.name, deployed);
  const isLost = (name: string): boolean =>
    !listed.some((one) => one.name === name) && (remembered?.includes(name) ?? true);
  return services.flatMap((service) => {
    const wanted = environmentNames(service.spec);
    const had = environmentNames(deployed.find((one) => nameOf(one) === nameOf(service))?.spec);
    const lost = had.filter((name) => !wanted.includes(name) && isLost(name));
    if (lost.length === 0) return [];
    return `service ${nameOf(service)} would lose these environment variables: ${shortList(lost)}; this checkout has no .env file, and the cluster does not store their values; to store the values in the cluster, run "tsctl env import" in a checkout that has .env; to deploy without these variables, add --accept-defaults`;
  });
}

/** Says which stored changes no longer wait once a full deployment has succeeded. */
export function deployedVariables(
  { project, version }: StoredProject,
  used: Iterable<string>,
): NoteDeployedVariablesRequest {
  return {
    project: project.name,
    version,
    imageNames: [...variablesOfImages(project)],
    overriddenNames: [...overriddenNames(project, used)],
  };
}

function environmentNames(spec: StackService["spec"] | undefined): readonly string[] {
  return readWorkload(spec?.task).settings.env.map((line) => line.split("=", 1)[0]!);
}
