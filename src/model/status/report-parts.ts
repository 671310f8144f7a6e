/** The facts that a task's status holds besides its state. task-report.ts writes and reads them. */
import type { HookKey } from "../hooks/lifecycle-hooks.js";
import type { Hold, Refusal } from "./refusal.js";
import type { Failure } from "./task-failure.js";

export interface TaskReport {
  readonly step: TaskStep;
  /** It counts only while the task runs, as do the ports and the engine's warning. */
  readonly readiness: Readiness;
  /** The node runs a health check, which may be that of the image. Docker's nodes do not say so. */
  readonly hasHealthCheck?: true;
  /** The task was started without the files of its project, by a release that did not have them. */
  readonly lacksFiles?: true;
  /** The files of a project that the application has changed, as `conflictsText` names them. */
  readonly conflicts?: string;
  /** What the engine said when it created the container, mostly that it has discarded a setting. */
  readonly engineWarning?: string;
  /** Present while nothing listens on a published or routed port. */
  readonly ports?: PortNote;
  readonly failure?: Failure;
  /** Why a manager does not start the task. Read it with `taskRefusal`. */
  readonly refusal?: Refusal;
}

/** What was last done with the task. */
export type TaskStep =
  /** Words that only people read, such as "started". */
  | { readonly kind: "plain"; readonly text: string }
  /** A preparation that takes long: "pulling IMAGE", and "3 MB of 40 MB". */
  | { readonly kind: "progress"; readonly activity: string; readonly amount?: string }
  | { readonly kind: "hooks"; readonly key: HookKey; readonly outcome: "running" | "succeeded" | "failed" }
  /** The result of a `pre_stop` that the leader has requested. The failure is empty after a success. */
  | { readonly kind: "pre-stop-answer"; readonly request: string; readonly failure: string }
  | { readonly kind: "not-restarted"; readonly reason: string }
  | { readonly kind: "held"; readonly hold: Hold }
  /** The task starts this long after the one that it replaces has ended. */
  | { readonly kind: "restart-delay"; readonly delayMs: number; readonly taskId: string };

export type Readiness =
  /** The task has no primary check, and gets traffic. */
  | "ready"
  /** It passes its primary check, and gets traffic. */
  | "primary"
  /** It is healthy, but does not pass its primary check, and gets no traffic. */
  | "standby"
  /** It fails its health check, but is left running. Its service says whether it gets traffic. */
  | "unhealthy";

/** Each list has ports of the task, such as "80/tcp". */
export interface PortNote {
  /** The targets of published ports on which no program can be reached. */
  readonly silent: readonly string[];
  /** The ports on which programs of the task can be reached. */
  readonly listening: readonly string[];
  /** The silent ports that a program has bound at a loopback address. */
  readonly loopback: readonly string[];
}

/** Is told how far a preparation is, for example "pulling nginx:1.27" and "3 MiB of 40 MiB". */
export type OnProgress = (activity: string, amount?: string) => void;
