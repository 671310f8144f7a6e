/** Finds the service, task or node that a word means. This module is pure. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { taskName as fullTaskName } from "../../model/labels/task-label.js";
import type { ClusterSnapshot } from "../cluster-snapshot.js";
import { ClientError } from "../failure.js";
import { createdMs, nodeName, serviceName, taskName } from "../objects.js";
import { type Candidate, pickOne } from "../resolve.js";
import type { Target } from "./explanation.js";
import { shownTaskName } from "./wording.js";

export const TARGET_KINDS = ["service", "task", "node"] as const;

/**
 * Finds an object by its id, its name or a prefix of its id. The name of a slot, such as `web.1`, means its newest task.
 * @param kind limits the search
 * @throws NotFoundError, and ClientError when several objects fit
 */
export function findTarget(snapshot: ClusterSnapshot, argument: string, kind?: Target["kind"]): Target {
  const tasks = [...snapshot.tasks.values()];
  const isNamed = (task: Task) =>
    [shownTaskName(snapshot, task), taskName(task), fullTaskName(task)].includes(argument);
  const named = tasks.filter(isNamed).sort((a, b) => createdMs(b) - createdMs(a))[0];
  const all: readonly (Candidate & Target)[] = [
    ...[...snapshot.services.values()].map((one) => ({ kind: "service" as const, id: one.id, name: serviceName(one) })),
    ...[...snapshot.nodes.values()].map((one) => ({ kind: "node" as const, id: one.id, name: nodeName(one) })),
    ...tasks.map((one) => ({ kind: "task" as const, id: one.id, name: one === named ? argument : "" })),
  ];
  const candidates = all.filter((one) => kind === undefined || one.kind === kind);
  const kinds = [...new Set(candidates.flatMap((one) => (argument !== "" && one.name === argument ? one.kind : [])))];
  if (kinds.length > 1) throw new AmbiguousKindError(argument, kinds);
  const found = pickOne(kind ?? "service, task or node", argument, candidates);
  return { kind: found.kind, id: found.id };
}

/** Objects of several kinds have the same name. */
export class AmbiguousKindError extends ClientError {
  constructor(
    argument: string,
    readonly kinds: readonly Target["kind"][],
  ) {
    super(`${argument} is the name of ${kinds.map((kind) => `a ${kind}`).join(" and of ")}`);
  }
}
