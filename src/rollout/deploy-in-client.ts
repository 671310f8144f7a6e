/**
 * Runs a deployment in the client: beside Docker's managers, with a certificate that is limited to single services, or
 * if the plan is too large to send. Such a deployment ends with the client.
 */

import type { Service } from "../api/generated/docker/swarmkit/v1/objects.js";
import { Deployment, type DeploymentPlan, Deployment_State as State } from "../api/generated/tswarm/v1/deployments.js";
import { ReleasesService } from "../api/generated/tswarm/v1/releases.js";
import { STACK_LABEL } from "../model/labels/stack-labels.js";
import { changesServices, isOver, releaseState } from "../model/stacks/deployments.js";
import { recordAtEnd, withDeployedVolumes } from "../model/stacks/stack-record.js";
import { type Connection, hasStatus } from "../operations/connection.js";
import { ClientError } from "../operations/failure.js";
import { lacksReleases, NO_RELEASES } from "../operations/history/releases.js";
import { listServices } from "../operations/objects.js";
import { poll } from "../operations/poll.js";
import { noteDeployedVariables } from "../operations/project-variables.js";
import { Status } from "../operations/rpc-status.js";
import { changeStackRecord, replaceStackRecord } from "../operations/stack-record.js";
import { DeploymentRun } from "./deployment-run.js";
import type { DeploymentWatcher } from "./submit.js";

/** @returns the deployment at its end @throws ClientError when it cannot begin */
export async function deployInClient(
  connection: Connection,
  plan: DeploymentPlan,
  watcher: DeploymentWatcher,
): Promise<Deployment> {
  if (!(await recordBeginning(connection, plan)))
    return Deployment.fromPartial({ stack: plan.stack, state: State.OUTDATED });
  const release = await beginRelease(connection, plan, watcher);
  const run = new DeploymentRun(
    connection,
    plan,
    Deployment.fromPartial({ stack: plan.stack, release, state: State.RUNNING }),
    watcher,
  );
  const outcome = await untilNextState(run, watcher);
  await finishRelease(connection, plan, outcome, watcher);
  if (outcome.failure) await watcher.failed(outcome);
  const ended = isOver(outcome) ? outcome : await untilNextState(run, watcher);
  await recordEnd(connection, plan, ended, watcher);
  return ended;
}

/** @returns false if the record has changed since the plan was made */
async function recordBeginning(connection: Connection, { stack, record: planned }: DeploymentPlan): Promise<boolean> {
  if (!planned?.begun) return true;
  const record = withDeployedVolumes(planned.begun, await servicesOf(connection, stack));
  try {
    return (await replaceStackRecord(connection, stack, { record, version: planned.version })) !== undefined;
  } catch (error) {
    // A limited certificate may not write the record.
    if (hasStatus(error, Status.PERMISSION_DENIED)) return true;
    throw error;
  }
}

/** The services have changed in any case, so a failure is only a warning. */
async function recordEnd(
  connection: Connection,
  plan: DeploymentPlan,
  ended: Deployment,
  { warn }: DeploymentWatcher,
): Promise<void> {
  const { stack, record: planned, deployedVariables } = plan;
  try {
    const services = await servicesOf(connection, stack);
    await changeStackRecord(connection, stack, (record) => recordAtEnd(record, planned, ended, services));
    if (ended.state === State.SUCCEEDED && deployedVariables)
      await noteDeployedVariables(connection, deployedVariables);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (hasStatus(error, Status.PERMISSION_DENIED)) return;
    warn(
      `the record of ${stack} could not be updated: ${error.message}; the services are not affected, and the next deployment updates the record`,
    );
  }
}

function servicesOf(connection: Connection, stack: string): Promise<readonly Service[]> {
  return listServices(connection, { labels: { [STACK_LABEL]: stack } });
}

async function untilNextState(
  run: DeploymentRun,
  { now, signal, cancellation }: DeploymentWatcher,
): Promise<Deployment> {
  const { state } = run.deployment;
  const untilCancelled = cancellation ? AbortSignal.any([signal, cancellation]) : signal;
  let dueMs = 0;
  const attempt = async (): Promise<Deployment | undefined> => {
    if (cancellation?.aborted) run.cancel();
    ({ dueMs } = await run.advance(cancellation?.aborted ? signal : untilCancelled));
    return run.deployment.state === state ? undefined : run.deployment;
  };
  try {
    return (await poll({ now, signal }, attempt, () => dueMs))!;
  } catch (error) {
    if (!signal.aborted) throw error;
    return { ...run.deployment, state: State.INTERRUPTED };
  }
}

/** Returns the number of the new release, or 0 where the cluster keeps none. Only a rollback needs one. */
async function beginRelease(
  connection: Connection,
  plan: DeploymentPlan,
  { warn }: DeploymentWatcher,
): Promise<number> {
  const { stack, origin } = plan;
  try {
    return (await connection.call(ReleasesService.begin, { stack, origin, changesServices: changesServices(plan) }))
      .number;
  } catch (error) {
    if (origin?.restores || !lacksReleases(error)) throw error;
    const reason = hasStatus(error, Status.UNIMPLEMENTED) ? NO_RELEASES : (error as Error).message;
    if (origin?.message && changesServices(plan)) warn(`--message has no effect: ${reason}`);
    return 0;
  }
}

/** Records the outcome in the release. The services have changed in any case, so a failure is only a warning. */
async function finishRelease(
  connection: Connection,
  plan: DeploymentPlan,
  outcome: Deployment,
  { warn }: DeploymentWatcher,
): Promise<void> {
  const { stack, release: number } = outcome;
  const state = releaseState(plan, outcome);
  try {
    if (state !== undefined) await connection.call(ReleasesService.finish, { stack, number, state });
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    warn(
      `the result of release ${number} of ${stack} could not be recorded: ${error.message}; the services are not affected, but the history shows the release as unfinished`,
    );
  }
}
