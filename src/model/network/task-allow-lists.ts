/** The allow lists of a task, as its assignment has them. They may change while it runs. The module is pure. */
import {
  ALLOW_FROM_LABEL,
  ALLOW_TO_LABEL,
  type AllowList,
  type ClusterEdge,
  clientsOf,
  clusterEdgeOf,
  type Grant,
  grantsOf,
  readAllowList,
  type TransportPort,
} from "./allow-lists.js";
import type { AddressRun } from "./ip-ranges.js";

export interface TaskLists {
  readonly allowFrom?: string;
  readonly allowTo?: ClusterEdge & { readonly list: string };
}

export function readTaskLists(labels: Readonly<Record<string, string>> = {}): TaskLists {
  const [allowFrom, list] = [labels[ALLOW_FROM_LABEL], labels[ALLOW_TO_LABEL]];
  return listsOf({ allowFrom, allowTo: list === undefined ? undefined : { list, ...clusterEdgeOf(labels) } });
}

/** Returns only the lists of a task, without keys for those that it lacks. */
export function listsOf({ allowFrom, allowTo }: TaskLists): TaskLists {
  return { ...(allowFrom !== undefined && { allowFrom }), ...(allowTo && { allowTo }) };
}

export function hasLists({ allowFrom, allowTo }: TaskLists): boolean {
  return allowFrom !== undefined || allowTo !== undefined;
}

export function withLists<Task extends TaskLists>(task: Task, lists: TaskLists): Task {
  const { allowFrom: _from, allowTo: _to, ...rest } = task;
  return { ...rest, ...listsOf(lists) } as Task;
}

/** @returns undefined for a task that may call every destination */
export function destinationList({ allowTo }: TaskLists): AllowList | undefined {
  return allowTo && readAllowList(ALLOW_TO_LABEL, allowTo.list);
}

/**
 * Returns what a task may call apart from the addresses of names; undefined if it may call every destination.
 * @param hostAddresses what `host-gateway` stands for
 */
export function taskGrants({ allowTo }: TaskLists, hostAddresses?: readonly string[]): readonly Grant[] | undefined {
  if (!allowTo) return undefined;
  const { list, ...edge } = allowTo;
  return grantsOf(readAllowList(ALLOW_TO_LABEL, list), edge, hostAddresses);
}

/** Returns who shares the addresses of a task's names on a node: its service, or else the task alone. */
export function nameOwnerOf({ id, serviceId }: { readonly id: string; readonly serviceId?: string }): string {
  return serviceId || id;
}

/** @returns a function that gives the clients of a port, or undefined for one that admits all */
export function portClients(allowFrom: string | undefined): (port: TransportPort) => readonly AddressRun[] | undefined {
  const list = allowFrom === undefined ? undefined : readAllowList(ALLOW_FROM_LABEL, allowFrom);
  return (port) => clientsOf(list, port);
}
