/** Writes a stack's record in the transactions that begin and end its deployments, and that remove its services. */
import { Config } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type Deployment,
  type DeploymentPlan,
  Deployment_State as State,
} from "../../../../api/generated/tswarm/v1/deployments.js";
import { pathsConfigName } from "../../../../model/stacks/project-volumes.js";
import { configWith, recordIn, versionOf } from "../../../../model/stacks/record-config.js";
import {
  limitedToHistory,
  type RecordEdit,
  recordAtEnd,
  withDeployedVolumes,
} from "../../../../model/stacks/stack-record.js";
import type { StoreEvent } from "../../../../store/change.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { servicesOf, stackOf } from "../../monitoring/history/release-records.js";
import { noteDeployed, variablesVersion } from "../variables/records.js";
import { activeDeployment } from "./records.js";

/** Takes out of a plan what its author's limited certificate may not record. */
export function limitedPlan(read: StoreReader, plan: DeploymentPlan): DeploymentPlan {
  const stored = recordIn(configOf(read, plan.stack));
  const record = plan.record && stored && limitedToHistory(plan.record, stored);
  return { ...plan, record, deployedVariables: undefined };
}

/** Whether the record or the stored variables have changed since a plan was made from them. */
export function hasOutdatedInputs(read: StoreReader, plan: DeploymentPlan): boolean {
  if (plan.record && plan.record.version !== versionOf(configOf(read, plan.stack))) return true;
  return plan.variablesVersion !== undefined && plan.variablesVersion !== variablesVersion(read, plan.stack);
}

/** @param newId returns an id for the config of a stack that has no record yet */
export function recordBeginning(tx: Transaction, { stack, record }: DeploymentPlan, newId: () => string): void {
  if (!record?.begun) return;
  const config = configOf(tx, stack);
  const spec = configWith(stack, config, withDeployedVolumes(record.begun, servicesOf(tx, stack)));
  if (spec && config) tx.update("config", { ...config, spec });
  else if (spec) tx.create("config", Config.fromPartial({ id: newId(), spec }));
}

export function recordEnd(tx: Transaction, plan: DeploymentPlan, deployment: Deployment): void {
  editRecord(tx, plan.stack, (record) => recordAtEnd(record, plan.record, deployment, servicesOf(tx, plan.stack)));
  if (deployment.state === State.SUCCEEDED && plan.deployedVariables) noteDeployed(tx, plan.deployedVariables);
}

/** Keeps the volumes of a service that is removed, whichever client removes it. */
export function recordRemovals(changes: readonly StoreEvent[], tx: Transaction): void {
  for (const change of changes) {
    if (change.kind !== "service" || change.action !== "remove") continue;
    const stack = stackOf(change.object);
    // An undo removes only what its deployment has created, and the volumes from before that are the ones to keep.
    if (stack === undefined || activeDeployment(tx, stack)?.state === State.ROLLING_BACK) continue;
    editRecord(tx, stack, (record) => withDeployedVolumes(record, [change.object]));
  }
}

/** A record that is absent or damaged stays so. */
function editRecord(tx: Transaction, stack: string, edit: RecordEdit): void {
  const config = configOf(tx, stack);
  const record = config && recordIn(config);
  const spec = record && configWith(stack, config, edit(record));
  if (spec) tx.update("config", { ...config!, spec });
}

function configOf(read: StoreReader, stack: string): Config | undefined {
  return read.find("config", "name", nameKey(pathsConfigName(stack)))[0];
}
