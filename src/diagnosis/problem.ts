/** The type of a problem: what `tsctl why` and the dashboard show as wrong, and notifications send. */
import { OUTPUT_MARK } from "../model/text/cause-parts.js";

/** kinds.ts adds a property for each row of its table. It imports the rules, so they cannot import it. */
// biome-ignore lint/suspicious/noEmptyInterface: it is extended
export interface ProblemKinds {}

export type ProblemKind = keyof ProblemKinds;

/** The ends of the kinds that begin with a prefix: "down" is a `KindAfter<"node-">`. */
export type KindAfter<Prefix extends string, Kind = ProblemKind> = Kind extends `${Prefix}${infer End}` ? End : never;

export interface Subject {
  readonly kind: "cluster" | "service" | "node" | "network" | "volume" | "host" | "stack";
  readonly id: string;
  readonly name: string;
}

/** A subcommand of `tsctl service`. `service` is a name, and `after` has the commands to run first. */
export type ServiceCommand = { readonly service: string; readonly after?: readonly NextStep[] } & (
  | { readonly verb: "update"; readonly flags: readonly string[] }
  | { readonly verb: "scale"; readonly replicas: number }
  | { readonly verb: "rollback" | "logs" }
);

/** A string is a finished command line, which code only passes on. */
export type NextStep = ServiceCommand | string;

/**
 * A finding that lasts, and is notified. Its kind is its code and its severity its level; both names are those of the
 * released JSON. All texts are single lines with names instead of ids, and only people read them.
 */
export interface Problem {
  readonly kind: ProblemKind;
  /** It stays the same for as long as the problem lasts. Webhooks get it, and code only compares it. */
  readonly key: string;
  /** The key under which it may have been sent, before an upgrade or when less was known. */
  readonly formerKey?: string;
  /** An error means that something does not serve, or that backups keep failing. */
  readonly severity: "error" | "warning";
  readonly subject: Subject;
  /** The other services and nodes that suffer from it. They have no problem of their own for that. */
  readonly affected?: readonly Subject[];
  /** The ids of the services whose failing tasks it explains. Only the checks of reports set this. */
  readonly explains?: readonly string[];
  /** The ids of the nodes or services whose outage explains it, if all of them are out. */
  readonly dependsOn?: readonly string[];
  /** For connections that are refused now, the id of the service that they call. */
  readonly calleeId?: string;
  /** The problems that it joins. Each begins and ends by itself. */
  readonly parts?: readonly Problem[];
  /** What a user notices: "0 of 3 replicas run". */
  readonly summary: string;
  /** Why: "its tasks exit with status 1 right after the start". */
  readonly cause: string;
  /** What the program that the cause is about has printed. It may hold anything, so it never leaves the cluster in a message. */
  readonly output?: string | undefined;
  /** Empty where no command helps. */
  readonly command: NextStep;
  /** The rollback of an update that the problem holds up. It is offered beside the command, at the end of the cause. */
  readonly rollBack?: NextStep | undefined;
  readonly sinceMs?: number | undefined;
  /** Whether the fault has stopped, or may be a short burst. It is then shown, but not sent. */
  readonly isPast?: boolean;
  /** Whether it may be no fault at all, as during a start. It is then shown, but not sent. */
  readonly isQuiet?: boolean;
  /** Where the tasks are that fail their route check. A change of this is worth another message. */
  readonly failedCheck?: "in-rotation" | "out-of-rotation" | undefined;
  /** For requests that fail beside others that succeed: the successes in a minute that show a repair. */
  readonly awaitedSuccesses?: number | undefined;
  /** For how much longer than others it has to be gone before its end is sent, because it tends to return. */
  readonly returnsWithinMs?: number | undefined;
  /** While it is set, no message tells of the problem. */
  readonly silence?: { readonly id: string; readonly untilMs: number; readonly reason: string } | undefined;
  /** The task whose log may say more. */
  readonly taskId?: string | undefined;
  /** As `taskId`, for a task that has been replaced or may be well. It does not mean that tasks fail now. */
  readonly pastTaskId?: string | undefined;
}

/** A problem as it is shown and sent: its command is ready to be pasted into a shell. */
export interface WordedProblem extends Problem {
  readonly command: string;
}

/** Returns the fields that identify a problem. @param topic ends the key, and is unique for the subject */
export function problemAbout(kind: ProblemKind, subject: Subject, topic: string) {
  const prefix = subject.kind === "cluster" ? "cluster" : `${subject.kind}/${subject.id}`;
  return { kind, subject, key: `${prefix}/${topic}` };
}

export function distinctSubjects(subjects: readonly Subject[]): readonly Subject[] {
  return [...new Map(subjects.map((subject) => [subject.id, subject])).values()];
}

export function causeWithOutput({ cause, output }: Pick<Problem, "cause" | "output">): string {
  return output ? cause + OUTPUT_MARK + output : cause;
}

/** Returns the problems that an object has or suffers from. */
export function problemsOf(problems: readonly Problem[], id: string): readonly Problem[] {
  return problems.filter(({ subject, affected }) => subject.id === id || affected?.some((one) => one.id === id));
}
