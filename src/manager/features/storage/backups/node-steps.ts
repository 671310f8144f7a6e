/** Has a node run short restic commands for the leader, such as listing a repository. */
import { status } from "@grpc/grpc-js";
import type { Node } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import type { BackupTarget } from "../../../../api/generated/tswarm/v1/backups.js";
import {
  ResticService,
  type ResticStepRequest,
  type ResticStepResponse,
  type Snapshot,
} from "../../../../api/generated/tswarm/v1/restic.js";
import { compareTimes } from "../../../../api/time.js";
import { isOwn, originOf } from "../../../../model/backups/makers.js";
import { isDockerNode } from "../../../../model/labels/node-labels.js";
import { failedPrecondition, StatusError } from "../../../../rpc/status-error.js";
import { newObjectId } from "../../../../store/object-id.js";
import type { StoreReader } from "../../../../store/tables.js";
import { hostnameOf, nodeNameOf } from "../../../calls/names.js";
import type { Dependencies } from "../../../dependencies.js";
import type { MoveDependencies } from "../volumes/move-run.js";
import { CALL_TIMEOUT_MS, nodeError } from "../volumes/operation-driver.js";
import { PINS } from "../volumes/records.js";
import { noteMissing } from "./bad-backups.js";
import { recordOf } from "./records.js";
import { repositoryOf } from "./repositories.js";

export type ResticStep = NonNullable<ResticStepRequest["step"]>;

export type StepDependencies = MoveDependencies & Dependencies<"nodeId" | "clock">;

type RepositoryOnNode = Pick<ResticStepRequest, "nodeId" | "volume" | "repository">;

/** How long the steps take at most for which a client waits. restic tries an unreachable server for about a minute. */
const STEPS_LIMIT_MS = 120_000;

/** Says why a node cannot run restic for the leader; undefined when it can. */
export function backupNodeProblem(node: Node): string | undefined {
  return node.status?.state === NodeState.DOWN ? `node ${hostnameOf(node)} is down` : backupAgentProblem(node);
}

/** Says why a node's agent makes no backups, which no later attempt would change; undefined when it does. */
export function backupAgentProblem(node: Node): string | undefined {
  if (!isDockerNode(node.description)) return undefined;
  return `node ${hostnameOf(node)} runs Docker; run "tsctl migrate host" there first`;
}

/**
 * Reads a repository, on the volume's node if that is ready: it may be the only one that reaches the repository.
 * @param onNodeId another node, which is about to hold the volume
 * @returns the oldest first
 * @throws StatusError
 */
export async function listSnapshots(
  dependencies: StepDependencies,
  target: BackupTarget,
  volume: string,
  onNodeId?: string,
): Promise<readonly Snapshot[]> {
  const { store } = dependencies;
  const nodeId = onNodeId ?? store.view((read) => readyVolumeNode(read, volume)) ?? dependencies.nodeId;
  const repository = store.view((read) => repositoryOf(read, target, volume));
  const subject = { volume, target: target.name };
  const { last, faultyIds } = store.view((read) => recordOf(read, subject));
  const { snapshots } = await runSteps(dependencies, { nodeId, volume, repository }, [{ $case: "list", value: {} }]);
  // After `tswarmd restore`, the last known backup may have expired in favour of later ones. That is no loss.
  const isLater = (one: Snapshot) =>
    one.maker && isOwn(repository.maker!, originOf(one)) && compareTimes(one.time, last?.time) > 0;
  if (last && !snapshots.some((one) => one.id === last.id || isLater(one)))
    await store.update((tx) => noteMissing(tx, subject, last.id));
  return snapshots.filter(({ id }) => !faultyIds.includes(id));
}

export function readyVolumeNode(read: StoreReader, volume: string): string | undefined {
  const node = read.get("node", PINS.get(read, volume)?.nodeId ?? "");
  return node?.status?.state === NodeState.READY && backupNodeProblem(node) === undefined ? node.id : undefined;
}

/**
 * Has a node take short steps. They are not recorded, because a client or the next leader asks again.
 * @returns the answer to the last
 * @throws StatusError (FAILED_PRECONDITION)
 */
export async function runSteps(
  { store, caller, random, log }: StepDependencies,
  place: RepositoryOnNode,
  steps: readonly ResticStep[],
): Promise<ResticStepResponse> {
  const request = { ...place, runId: newObjectId(random), damagedIds: [] as string[] };
  const nodeName = store.view((read) => nodeNameOf(read, place.nodeId));
  const limitMs = store.clock.now() + STEPS_LIMIT_MS;
  const late = `the repository did not answer within ${STEPS_LIMIT_MS / 1000} s; check that the node can connect to the repository`;
  try {
    let answer: ResticStepResponse | undefined;
    for (const step of steps) {
      do {
        if (store.clock.now() > limitMs) throw new StatusError(status.DEADLINE_EXCEEDED, late);
        answer = await caller.ask(ResticService.step, { ...request, step }, CALL_TIMEOUT_MS);
      } while (!answer.isDone);
    }
    return answer!;
  } catch (error) {
    if (!(error instanceof StatusError)) throw error;
    throw failedPrecondition(nodeError(nodeName, error));
  } finally {
    const end = { ...request, repository: undefined, step: { $case: "end", value: {} } } as const;
    caller.ask(ResticService.step, end, CALL_TIMEOUT_MS).catch((error: Error) => log(notEndedText(nodeName, error)));
  }
}

/** Has this manager's node take one short step. @param volume empty for the cluster's state @throws StatusError */
export function runStepHere(dependencies: StepDependencies, target: BackupTarget, volume: string, step: ResticStep) {
  const repository = dependencies.store.view((read) => repositoryOf(read, target, volume));
  return runSteps(dependencies, { nodeId: dependencies.nodeId, volume, repository }, [step]);
}

/** Returns the log's line for a step "end" that has failed. */
export function notEndedText(nodeName: string, error: Error): string {
  return `restic could not be stopped now, and the node will stop it later by itself: ${nodeError(nodeName, error)}`;
}
