/** The stage of `tsctl up --images-only` that refuses to leave out what else a full `up` would change. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { UnappliedSettings } from "../../api/generated/tswarm/v1/releases.js";
import { limitUnapplied, unappliedText } from "../../model/stacks/unapplied.js";
import { tsctl } from "../../model/text/shell-quote.js";
import { readWorkload } from "../../model/workload.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { listConfigs, listNetworks } from "../../operations/objects.js";
import { nameOf, withKnownData } from "../../rollout/plan/live-stack.js";
import { STACK_LABEL, type Stack } from "../../rollout/stack.js";
import { variablesOf } from "../../stacks/checkout/observe-variables.js";
import { readPartially, withoutValues } from "../../stacks/deploy/partial-checkout.js";
import { editedSettings, unappliedSettings } from "../../stacks/deploy/unapplied-settings.js";
import { DetailedError } from "../failure.js";
import { printWarnings } from "../render/warnings.js";
import type { DeploymentCommand } from "../stack/deploy.js";
import { asDeployed, type DeployedProject, type EditedFiles, editedLines, findEditedFiles } from "./edited-files.js";
import type { ComposeProject } from "./project.js";

interface OtherChanges {
  readonly files: EditedFiles;
  /** The settings that the Compose files themselves change. */
  readonly settings: readonly UnappliedSettings[];
  /** All settings that differ. The others may be meant to, as a pipeline has its own variables and scales nothing. */
  readonly differences: readonly UnappliedSettings[];
}

/**
 * Changes nothing in the cluster. The release notes the differences that are not refused.
 * @param stack the services that get their images
 * @param services those of the project that run
 * @throws ClientError, with --strict for any difference, so that nothing is built in vain
 */
export async function withUnapplied(
  run: DeploymentCommand,
  connection: Connection,
  project: ComposeProject,
  stack: Stack,
  services: readonly Service[],
): Promise<DeploymentCommand> {
  const { terminal, args, flags } = run.invocation;
  const deployed = await asDeployed(run.invocation, connection, project);
  const chosen = args.length > 0 ? stack.services.map(nameOf) : undefined;
  let changes: OtherChanges;
  try {
    changes = await findOtherChanges(run, connection, deployed, services, chosen);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    printWarnings(terminal, [
      `cannot check your files for changes other than images; ${error.message}; --images-only does not apply such changes`,
    ]);
    return run;
  }
  const { files, settings, differences } = changes;
  if (files.size > 0 || settings.length > 0) {
    throw new DetailedError(
      "nothing was changed: --images-only would leave out other changes of your files",
      [
        ...editedLines(files).map((line) => `The service ${line}.`),
        ...settings.map((one) => `The Compose files change ${unappliedText(one)}.`),
      ],
      [["To apply all changes, as a client with full access", tsctl("up", ...deployed.flags, ...args)]],
    );
  }
  if (differences.length === 0) return run;
  printWarnings(
    terminal,
    differences.map(
      (one) => `--images-only deploys only images, so it skips this change in your files: ${unappliedText(one)}`,
    ),
  );
  const removes = differences.some(({ fields }) => fields.length === 0) ? " --remove-orphans" : "";
  terminal.writeError(`  To apply all changes, run "tsctl up${removes}" as a client with full access.\n`);
  if (flags.dryRun !== true) run.checkStrict("nothing was changed");
  return { ...run, source: { ...run.source, unapplied: limitUnapplied(differences) } };
}

/** @param chosen the full names of the services to compare; undefined for the whole project @throws ClientError */
async function findOtherChanges(
  { invocation }: DeploymentCommand,
  connection: Connection,
  { project, hasSameFiles }: DeployedProject,
  services: readonly Service[],
  chosen: readonly string[] | undefined,
): Promise<OtherChanges> {
  const [networks, configs] = await Promise.all([
    listNetworks(connection),
    listConfigs(connection, { labels: { [STACK_LABEL]: project.name } }),
  ]);
  const names = services.flatMap(({ spec }) => readWorkload(spec?.task).settings.env.map((one) => one.split("=")[0]!));
  const compare = async (request: ComposeProject): Promise<readonly UnappliedSettings[]> => {
    const readings = readPartially(request, services.flatMap(variablesOf), [...new Set(names)]);
    const running = { services, networks, configs: await withKnownData(connection, configs, readings[0]) };
    return unappliedSettings(readings, running, chosen);
  };
  const differences = await compare(project);
  // Another set of Compose files may be the cause of any difference.
  const mayBeEdited = hasSameFiles && differences.length > 0;
  const settings = mayBeEdited ? editedSettings(differences, await compare(withoutValues(project))) : [];
  const compared = services.filter((one) => chosen?.includes(nameOf(one)) ?? true);
  const running = new Map(compared.map((one) => [nameOf(one), one.spec?.task]));
  return { differences, settings, files: await findEditedFiles(invocation, connection, project, running) };
}
