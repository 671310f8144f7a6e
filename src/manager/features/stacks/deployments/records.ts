/** Stores deployments, and the plans of those that are not over. */
import {
  Deployment,
  DeploymentPlan,
  DeploymentPlanPart,
  Deployment_State as State,
} from "../../../../api/generated/tswarm/v1/deployments.js";
import { compareTimes, timestampMs } from "../../../../api/time.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { isOver, releaseState } from "../../../../model/stacks/deployments.js";
import { hasLeftPrevious } from "../../../../model/updates/last-converged.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { Records } from "../../../resource-records.js";
import { recordCodec } from "../../monitoring/history/record-codec.js";
import { releasesOf, stackOf } from "../../monitoring/history/release-records.js";
import { finishRelease, markUndone } from "../../monitoring/history/releases.js";

export const DEPLOYMENT_KINDS = "tswarm.deployment";
/** A plan is stored in parts, because that of a large stack does not fit into one entry of the log. */
const PART_BYTES = 256 * 1024;
/** How many ended deployments of a stack are kept, so that their clients learn the outcome. */
const KEPT = 10;
/** How long they are kept. The last one that changed something or succeeded stays as long as its stack. */
const KEPT_MS = 10 * 60_000;

export const DEPLOYMENTS = new Records(
  DEPLOYMENT_KINDS,
  "tswarm.v1.Deployment",
  recordCodec(Deployment),
  ({ id }) => id,
);
export const PLAN_PARTS = new Records(
  `${DEPLOYMENT_KINDS}-plan`,
  "tswarm.v1.DeploymentPlanPart",
  recordCodec(DeploymentPlanPart),
  ({ id, number }) => `${id}/${number}`,
);

/** @param stack empty for all @returns the oldest first */
export function deploymentsOf(read: StoreReader, stack = ""): readonly Deployment[] {
  return DEPLOYMENTS.all(read)
    .filter((one) => stack === "" || one.stack === stack)
    .sort((a, b) => compareTimes(a.time, b.time));
}

export function openDeployments(read: StoreReader, stack = ""): readonly Deployment[] {
  return deploymentsOf(read, stack).filter((one) => !isOver(one));
}

export function partsOf(id: string, plan: DeploymentPlan): readonly DeploymentPlanPart[] {
  const bytes = Buffer.from(DeploymentPlan.encode(plan).finish());
  return Array.from({ length: Math.ceil(bytes.length / PART_BYTES) }, (_, number) => ({
    id,
    number,
    data: bytes.subarray(number * PART_BYTES, (number + 1) * PART_BYTES),
  }));
}

export function readPlan(read: StoreReader, id: string): DeploymentPlan {
  const parts = PLAN_PARTS.all(read).filter((part) => part.id === id);
  return DeploymentPlan.decode(Buffer.concat(parts.sort((a, b) => a.number - b.number).map(({ data }) => data)));
}

const decoded = new WeakMap<Deployment, DeploymentPlan>();

export function runningPlans(read: StoreReader): readonly DeploymentPlan[] {
  return DEPLOYMENTS.all(read)
    .filter(({ state }) => state === State.RUNNING)
    .map((one) => getOrAdd(decoded, one, () => readPlan(read, one.id)));
}

/** Returns the deployment that is writing a stack's services, or undoing them. */
export function activeDeployment(read: StoreReader, stack: string | undefined): Deployment | undefined {
  return DEPLOYMENTS.all(read).find((one) => one.stack === stack && !isOver(one) && one.state !== State.WAITING);
}

/** Stores a deployment. Its release ends in the same transaction as its rollout. */
export function saveDeployment(tx: Transaction, deployment: Deployment, plan: DeploymentPlan): void {
  const { id, stack, release: number } = deployment;
  const hasEnded = DEPLOYMENTS.get(tx, id)?.state === State.RUNNING && deployment.state !== State.RUNNING;
  const state = hasEnded ? releaseState(plan, deployment) : undefined;
  // The releases of a stack are removed with its last service.
  if (state !== undefined && releasesOf(tx, stack).some((one) => one.number === number))
    finishRelease(tx, { stack, number, state });
  // A site that the undo has left broken is still a case for a rollback.
  const isRepaired =
    deployment.state === State.ROLLED_BACK && !deployment.kept?.names.includes(deployment.failure?.service ?? "");
  if (plan.isDefaultUndo && isRepaired) markUndone(tx, stack, number);
  if (deployment.state === State.ROLLED_BACK) forgetFailedVersions(tx, deployment);
  const isDetached = (deployment.state === State.SUCCEEDED && plan.detach) || undefined;
  const ended = { ...deployment, blocker: undefined, endTime: tx.now, isDetached };
  DEPLOYMENTS.put(tx, isOver(deployment) ? ended : deployment);
}

/** Returns the ids of the records that nothing needs any more. @param isBeingStored tells whether a plan is being stored */
export function expiredRecords(
  read: StoreReader,
  nowMs: number,
  isBeingStored: (id: string) => boolean,
): readonly string[] {
  const all = deploymentsOf(read);
  const stacks = new Set(all.length > 0 ? read.all("service").map(stackOf) : []);
  const expired = [...Map.groupBy(all.filter(isOver), ({ stack }) => stack)].flatMap(([stack, ended]) => {
    const last = stacks.has(stack) && ended.findLast((one) => one.changes.length > 0 || one.state === State.SUCCEEDED);
    return ended.filter(
      (one, at) => one !== last && (at < ended.length - KEPT || timestampMs(one.endTime) + KEPT_MS < nowMs),
    );
  });
  const isNeeded = (id: string): boolean => isBeingStored(id) || all.some((one) => one.id === id && !isOver(one));
  const parts = read.find("resource", "kind", PLAN_PARTS.kind).filter((one) => !isNeeded(PLAN_PARTS.of(one).id));
  return [...expired.map(({ id }) => DEPLOYMENTS.idOf(id)), ...parts.map(({ id }) => id)];
}

/** Keeps a plain rollback from returning to the version that has just been undone, as Swarm's automatic rollback does. */
function forgetFailedVersions(tx: Transaction, { undoChanges }: Deployment): void {
  for (const { kind, id } of undoChanges) {
    const service = kind === "service" ? tx.get("service", id) : undefined;
    if (service && hasLeftPrevious(service))
      tx.update("service", { ...service, previousSpec: undefined, previousSpecVersion: undefined });
  }
}
