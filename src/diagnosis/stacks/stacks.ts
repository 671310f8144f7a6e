/** Small questions about the stacks of a snapshot. This module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ListDeploymentsResponse_Entry as Entry, WayBack } from "../../api/generated/tswarm/v1/deployments.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { hasComposeMeaning } from "../../model/stacks/compose-meaning.js";
import { isOver } from "../../model/stacks/deployments.js";
import { releaseName } from "../../model/stacks/releases.js";
import { nameList } from "../../operations/name-list.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { tsctl } from "../wording.js";

export function servicesOfStack({ services }: ClusterSnapshot, stack: string): readonly Service[] {
  return [...services.values()].filter((service) => stackOf(service) === stack && !service.pendingDelete);
}

/** @returns the oldest first */
export function deploymentsOf({ deployments }: ClusterSnapshot, stack: string): readonly Entry[] {
  return deployments?.entries.filter(({ deployment }) => deployment!.stack === stack) ?? [];
}

/** A first deployment that was rolled back leaves only its record. */
export function isStack(snapshot: ClusterSnapshot, name: string): boolean {
  return servicesOfStack(snapshot, name).length + deploymentsOf(snapshot, name).length > 0;
}

export function isBeingDeployed(snapshot: ClusterSnapshot, stack: string): boolean {
  return deploymentsOf(snapshot, stack).some(({ deployment }) => !isOver(deployment!));
}

/** Returns what `stack rollback` would do: the release to restore, and the services that it would change. */
export function wayBackOf({ deployments }: ClusterSnapshot, stack: string): WayBack | undefined {
  return deployments?.stacks.find((one) => one.stack === stack)?.wayBack;
}

/** @returns one sentence, or none if no schema migration has run */
export function schemaMigrationNotes(wayBack: WayBack | undefined): readonly string[] {
  if (!wayBack?.migrations.length) return [];
  return [
    `a migration of ${nameList(wayBack.migrations)} has run since ${targetName(wayBack)}, and a rollback does not undo the migration's changes to the data`,
  ];
}

/** Says what speaks against a rollback. */
export function wayBackNotes(stack: string, wayBack: WayBack | undefined): readonly string[] {
  if (!wayBack?.refusal) return schemaMigrationNotes(wayBack);
  const command = tsctl(`stack rollback --dry-run --to ${wayBack.release}`, stack);
  return [`a rollback to ${targetName(wayBack)} is not possible now, and "${command}" shows why`];
}

export function targetName({ release, isFound }: WayBack): string {
  return releaseName(release, isFound);
}

export function rollbackCommand(stack: string, { needsTarget, release }: WayBack): string {
  return tsctl(needsTarget ? `stack rollback --to ${release}` : "stack rollback", stack);
}

export function deployCommand(snapshot: ClusterSnapshot, stack: string): string {
  const isProject = servicesOfStack(snapshot, stack).some(({ spec }) => hasComposeMeaning(spec?.annotations?.labels));
  return tsctl(isProject ? "up -p" : "stack deploy -c FILE", stack);
}
