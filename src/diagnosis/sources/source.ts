/** A source is something beyond the cluster's objects that the diagnosis reads, such as the state of backups. */
import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { STACK_LABEL } from "../../model/labels/stack-labels.js";
import type { Connection } from "../../operations/connection.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { Target, Unanswered } from "../explain/explanation.js";

export interface SourceQuestion {
  readonly connection: Connection;
  /** These lists may still be on their way. */
  readonly nodes: Promise<readonly Node[]>;
  readonly services: Promise<readonly Service[]>;
  /** Undefined for the source's own limit. */
  readonly timeoutMs?: number | undefined;
}

/** @template Value is undefined in a snapshot where the source has not answered */
export interface Source<Value> {
  ask(question: SourceQuestion): Promise<Value | undefined>;
  /** Removes what a viewer of the dashboard must not see. The result has to show the same problems. */
  forViewer(value: Value): Value;
  /** Says what cannot be judged without an answer. @param target leaves out what cannot concern this object */
  gap?(snapshot: ClusterSnapshot, target: Target | undefined): Unanswered | false;
  /** Names what a source without a `gap` is about. Docker's leader does not know it, so it is missed only when it is late. */
  readonly topic?: string;
  /** Lists the kinds of objects and records after whose changes a mirror asks again. @param last the last answer; without one, all records are named */
  outdatedBy(last: Value | undefined): readonly string[];
  /** How often a mirror asks without such a change. If that is never, it repeats a question that got no answer. */
  intervalMs?(last: Value | undefined): number;
  /** Whether a mirror goes on showing the last answer while there is none. */
  readonly keepsLast?: boolean;
}

/** How often a mirror asks for what changes without a write: while the feature is in use, and while it is not. */
export const IN_USE_MS = 2000;
export const UNUSED_MS = 30_000;
/** For an answer that seldom changes, and that no write outdates. */
export const POLLED = { outdatedBy: () => [], intervalMs: () => UNUSED_MS, keepsLast: true } as const;
/** A cluster without a leader is described without what only that knows, and not after the whole timeout of a call. */
export const LEADER_TIMEOUT_MS = 3000;

/** The form for viewers of a value that has nothing private. */
export function whole<Value>(value: Value): Value {
  return value;
}

export function concernedServices({ services }: ClusterSnapshot, target: Target | undefined): readonly Service[] {
  const idOf = ({ id, spec }: Service) => (target?.kind === "stack" ? spec?.annotations?.labels[STACK_LABEL] : id);
  return [...services.values()].filter((service) => !target || idOf(service) === target.id);
}
