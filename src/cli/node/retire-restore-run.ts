/** Carries out the plan of `tsctl node retire --restore`. Each step can be repeated. */

import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { RecordedPath } from "../../api/generated/tswarm/v1/stack_records.js";
import { VolumePinsService } from "../../api/generated/tswarm/v1/volume_pins.js";
import { isDown } from "../../model/nodes/node-state.js";
import { withoutTie } from "../../model/nodes/node-ties.js";
import { withEachPath } from "../../model/stacks/stack-record.js";
import { serverMounts } from "../../model/volumes/server-mounts.js";
import { withSideFiles } from "../../model/volumes/side-files.js";
import { directoryVolumeName } from "../../model/volumes/volume-directories.js";
import { atMostOneSetting } from "../../model/volumes/volume-use.js";
import type { Connection } from "../../operations/connection.js";
import { untilConverged } from "../../operations/convergence/until-converged.js";
import { ClientError } from "../../operations/failure.js";
import { findNode, nodeName, serviceName } from "../../operations/objects.js";
import type { PollOptions } from "../../operations/poll.js";
import { changeService } from "../../operations/services/change-service.js";
import { changeStackRecord } from "../../operations/stack-record.js";
import { CommandError, ExitCode } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { followOperation, tell } from "../volume/follow-operation.js";
import { restoreText, waitForRestore } from "../volume/restore-wait.js";
import { askRestore } from "./retire-backups.js";
import { type NodeFacts, writtenOn } from "./retire-data.js";
import { isManager } from "./retire-plan.js";
import type { BackupAnswer, PlannedData, PlannedService, RecoveryPlan } from "./retire-restore-plan.js";
import { afterRemoval, demote, STEP_TIMEOUT_MS } from "./retire-steps.js";

/** How long services get to start without --timeout. Their new node may have to pull their images. */
const START_TIMEOUT_MS = 300_000;
const VERIFY_MS = 1000;

/**
 * @param planWith returns the plan, with other answers for the volumes whose restores have failed
 * @returns the plan as it was carried out, and why services do not run that should
 */
export async function runRecovery(
  invocation: Invocation,
  connection: Connection,
  { node, nodes, pins }: NodeFacts,
  planWith: (failed: ReadonlyMap<string, BackupAnswer>) => RecoveryPlan,
): Promise<{ readonly plan: RecoveryPlan; readonly failures: readonly string[] }> {
  const name = nodeName(node) || node.id;
  const failed = new Map<string, BackupAnswer>();
  for (const data of planWith(failed).data.filter(({ fate }) => fate === "restored")) {
    const problem = await restore(invocation, connection, node, data);
    if (problem !== undefined) failed.set(data.volume!, { problem });
  }
  const plan = planWith(failed);
  const givenUp = plan.data.filter(({ fate }) => fate === "given-up");
  let outcome = "to continue, run the same command again";
  const work = async (reader: Connection, options: PollOptions): Promise<readonly string[]> => {
    await checkStillDown(reader, node);
    // A project's folder keeps its pin, or its services would take any folder at the same path on another node.
    for (const { volume, project } of givenUp) {
      if (project || !pins.pins.some((pin) => pin.name === volume && pin.nodeId === node.id)) continue;
      await connection.call(VolumePinsService.release, { name: volume! }, invocation.settings.longTimeoutMs);
    }
    for (const path of new Set(writtenOn(node.id, pins).map((one) => one.path))) {
      if (!givenUp.some((one) => one.name === path)) continue;
      const request = { name: directoryVolumeName(path) };
      await connection.call(VolumePinsService.release, request, invocation.settings.longTimeoutMs);
    }
    // Lifting a tie is an update, which fails if the new task crashes for want of its database.
    const first = plan.services.filter((one) => isAwaited(one, false) && isRestoredServer(one.service, plan));
    const rest = plan.services.filter((one) => !first.includes(one));
    await lift(connection, node, first);
    const early = await untilStarted(invocation, reader, first, options);
    await checkStillDown(reader, node);
    await lift(connection, node, rest);
    if (plan.removesNode) {
      for (const data of givenUp) await recordLoss(connection, data);
      const step = { ...options, waitTimeoutMs: options.waitTimeoutMs ?? STEP_TIMEOUT_MS };
      if (isManager(node)) await demote(invocation, connection, reader, node, step);
      await connection.call(ControlService.removeNode, { nodeId: node.id, force: false });
      outcome = `${name} was removed, and its services are starting`;
      tell(invocation, `${name} was removed; nothing was deleted from its disk`);
      afterRemoval(invocation, node, nodes);
    }
    const awaited = rest.filter((one) => isAwaited(one, plan.removesNode));
    return [...early, ...(await untilStarted(invocation, reader, awaited, options))];
  };
  return { plan, failures: await followOperation(invocation, connection, () => outcome, work) };
}

/** Restores the backup of the plan on the node of the plan. @returns why it has failed, which stops no other one */
async function restore(
  invocation: Invocation,
  connection: Connection,
  node: Node,
  { restore: planned }: PlannedData,
): Promise<string | undefined> {
  const { id, volume, target, snapshot, nodeId } = planned!;
  try {
    const order = { volume, target, nodeId, snapshotId: snapshot!.id, isConfirmed: true };
    const begun = id ? planned! : (await askRestore(connection, node.id, order)).restore!;
    tell(invocation, restoreText(begun));
    await waitForRestore(invocation, connection, begun);
    return undefined;
  } catch (error) {
    const isInterrupted = error instanceof CommandError && error.exitCode === ExitCode.interrupted;
    if (!(error instanceof ClientError) || isInterrupted) throw error;
    return error.message;
  }
}

async function checkStillDown(connection: Connection, node: Node): Promise<void> {
  if (isDown(await findNode(connection, node.id))) return;
  throw new ClientError(
    `${nodeName(node)} is online again, so its data is not restored from backups; to keep the data on the node, retire the node without --restore; to use the backups anyway, switch the host off and try again`,
  );
}

function isRestoredServer(service: Service, { data }: RecoveryPlan): boolean {
  const isRestored = data.some(({ fate, services }) => fate === "restored" && services.includes(serviceName(service)));
  return isRestored && serverMounts(service.spec?.task, service.spec?.annotations).length > 0;
}

/** A service with at most one task may wait for the removal of the node. */
function isAwaited({ service, staysDown }: PlannedService, isNodeRemoved: boolean): boolean {
  return !staysDown && (isNodeRemoved || atMostOneSetting(service.spec) !== true);
}

async function lift(connection: Connection, node: Node, services: readonly PlannedService[]): Promise<void> {
  for (const { service, isFreed, home } of services) {
    if (isFreed) await changeService(connection, service, (spec) => withoutTie(spec, node.id, home?.id));
  }
}

/** Lets the next `tsctl up` of a project offer its checkout in place of a path. */
async function recordLoss(connection: Connection, { project, name }: PlannedData): Promise<void> {
  if (!project) return;
  const givenUp = (path: RecordedPath): RecordedPath =>
    path.inPlace && withSideFiles(name).includes(path.inPlace.source)
      ? { ...path, inPlace: { ...path.inPlace, isGivenUp: true } }
      : path;
  await changeStackRecord(connection, project, (record) => withEachPath(record, givenUp));
}

/** @returns a line for each service that does not run */
async function untilStarted(
  invocation: Invocation,
  connection: Connection,
  services: readonly PlannedService[],
  options: PollOptions,
): Promise<readonly string[]> {
  const limitMs = options.waitTimeoutMs ?? START_TIMEOUT_MS;
  const endMs = options.now() + limitMs;
  const failures: string[] = [];
  for (const { service } of services) {
    const name = serviceName(service);
    tell(invocation, `waiting for ${name} to start`);
    let reason: string | undefined;
    try {
      const progress = await untilConverged(
        connection,
        { id: service.id, name },
        {
          ...options,
          waitTimeoutMs: Math.max(2 * VERIFY_MS, endMs - options.now()),
          verifyMs: VERIFY_MS,
          onProgress({ slots }) {
            reason = slots.find((slot) => slot.reason)?.reason;
          },
        },
      );
      if (!progress) failures.push(`${name} has not started within ${limitMs / 1000} s${reason ? `: ${reason}` : ""}`);
    } catch (error) {
      if (!(error instanceof ClientError) || options.signal.aborted) throw error;
      failures.push(error.message);
    }
  }
  return failures;
}
