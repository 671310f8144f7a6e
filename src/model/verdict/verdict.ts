/** What the judge says of a version of a service, and what its rules find. */
import type { CheckResult } from "../../api/generated/tswarm/v1/route_checks.js";
import type { Trial } from "../../api/generated/tswarm/v1/verdicts.js";

/** A cause names its task by the id and quotes no error, so the leader can store it without hiding values. */
export type Cause =
  /** The updater has given up. The service's update status has the cause that the judge gave it. */
  | { readonly kind: "update-ended" }
  | { readonly kind: "no-progress" }
  /** A task of the new version has ended, which the update may not tolerate. */
  | { readonly kind: "task-failed"; readonly taskId: string }
  | { readonly kind: "crash-loop" | "rejected"; readonly taskId: string; readonly count: number }
  /** The slot has been given up after a failure, or after an exit with status 0. */
  | { readonly kind: "not-restarted" | "exited"; readonly taskId: string }
  /** No node could ever run the task, or none allows a privilege that an update asks for. */
  | { readonly kind: "no-node" | "not-allowed"; readonly taskId: string }
  | { readonly kind: "unhealthy"; readonly taskId: string }
  /** A task has yet to pass a check without which it does not count as started. */
  | { readonly kind: "check"; readonly taskId: string; readonly check: CheckResult }
  /** A published port that had a listener has none. `port` is that of the task. */
  | { readonly kind: "port"; readonly taskId: string; readonly port: number }
  /** A route does not work. If it did not work before the release either, an undo is of no use. */
  | { readonly kind: "route"; readonly taskId: string; readonly check: CheckResult; readonly wasBroken: boolean };

/** Whether a service does not serve what it served before the release, although its tasks may all run. */
export function isLostAddress(cause: Cause | undefined): cause is Extract<Cause, { kind: "route" | "port" }> {
  return cause?.kind === "route" || cause?.kind === "port";
}

/** Something that keeps a version from being good, and fails it once it has lasted for its time. */
export interface Fault {
  readonly cause: Cause;
  /** 0 for a fault that fails the version at once. */
  readonly limitMs: number;
  /** When the fault began, if a stored object says so. Otherwise the judge notes when it first saw the fault. */
  readonly sinceMs?: number;
  /** Tells the fault from others of its kind, from one verdict to the next. */
  readonly key?: string;
  /** Whether its time begins anew, because another service is still starting. */
  readonly isExcused?: boolean | undefined;
  /** Whether it rests on a stored answer, so that the nodes have to be asked before it fails the version. */
  readonly isUnconfirmed?: boolean;
}

interface Judged {
  /** What the next verdict on this version continues from. */
  readonly trial: Trial;
  /** Whether a task has crashed since the last verdict, which begins a watch anew. */
  readonly hasNewCrash: boolean;
  readonly needsFreshAnswers: boolean;
}

export interface FailedVerdict extends Judged {
  readonly state: "failed";
  readonly cause: Cause;
  /** The time that the cause was given. */
  readonly limitMs: number;
  readonly deadlineMs?: undefined;
}

export interface OpenVerdict extends Judged {
  readonly state: "starting" | "good";
  /** The fault whose time ends first. */
  readonly cause?: Cause | undefined;
  /** When the version fails unless that fault ends; undefined while no time runs. */
  readonly deadlineMs?: number | undefined;
}

export type Verdict = FailedVerdict | OpenVerdict;
