/** The stage of `tsctl up --images-only` that names what else the files change, and notes it for the release. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { UnappliedSettings } from "../../api/generated/tswarm/v1/releases.js";
import { limitUnapplied, unappliedText } from "../../model/stacks/unapplied.js";
import { readWorkload } from "../../model/workload.js";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import { listConfigs, listNetworks } from "../../operations/objects.js";
import { nameOf } from "../../rollout/plan/live-stack.js";
import { STACK_LABEL, type Stack } from "../../rollout/stack.js";
import { variablesOf } from "../../stacks/checkout/observe-variables.js";
import type { StackRequest } from "../../stacks/compose/request.js";
import { readPartially } from "../../stacks/deploy/partial-checkout.js";
import { type RunningObjects, unappliedSettings } from "../../stacks/deploy/unapplied-settings.js";
import { printWarnings } from "../render/warnings.js";
import type { DeploymentCommand } from "../stack/deploy.js";

/**
 * Changes nothing in the cluster.
 * @param stack the services that get their images
 * @param services those of the project that run
 * @throws ClientError, with --strict also for a difference, so that nothing is built in vain
 */
export async function withUnapplied(
  run: DeploymentCommand,
  connection: Connection,
  request: StackRequest,
  stack: Stack,
  services: readonly Service[],
): Promise<DeploymentCommand> {
  const { terminal, args, flags } = run.invocation;
  const [networks, configs] = await Promise.all([
    listNetworks(connection),
    listConfigs(connection, { labels: { [STACK_LABEL]: stack.name } }),
  ]);
  const chosen = args.length > 0 ? stack.services.map(nameOf) : undefined;
  const found = compare(request, { services, networks, configs }, chosen);
  if (found instanceof ClientError) {
    printWarnings(terminal, [
      `cannot check your files for changes other than images; ${found.message}; this does not prevent the deployment, because --images-only skips such changes anyway`,
    ]);
    return run;
  }
  if (found.length === 0) return run;
  printWarnings(
    terminal,
    found.map(
      (one) => `--images-only deploys only images, so it skips this change in your files: ${unappliedText(one)}`,
    ),
  );
  const removes = found.some(({ fields }) => fields.length === 0) ? " --remove-orphans" : "";
  terminal.writeError(`  To apply all changes, run "tsctl up${removes}" as a client with full access.\n`);
  if (flags.dryRun !== true) run.checkStrict("nothing was changed");
  return { ...run, source: { ...run.source, unapplied: limitUnapplied(found) } };
}

function compare(
  request: StackRequest,
  running: RunningObjects,
  chosen: readonly string[] | undefined,
): readonly UnappliedSettings[] | ClientError {
  const { services } = running;
  const names = services.flatMap(({ spec }) => readWorkload(spec?.task).settings.env.map((one) => one.split("=")[0]!));
  try {
    return unappliedSettings(
      readPartially(request, services.flatMap(variablesOf), [...new Set(names)]),
      running,
      chosen,
    );
  } catch (error) {
    if (error instanceof ClientError) return error;
    throw error;
  }
}
