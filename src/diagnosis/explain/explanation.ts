/** The types of what `tsctl why NAME` and the dashboard say about one object. All texts are single lines. */
import { about, type Finding, type Phrase, wordsOf } from "../../model/findings/finding.js";
import type { WordedProblem } from "../problem.js";

export interface Target {
  readonly kind: "service" | "task" | "node" | "host" | "stack";
  /** A stack and a host have no id but their name. A path may follow that of a host. */
  readonly id: string;
}

/** The parts of the cluster that know something about an object, in the order in which a task passes them. */
export const FINDING_SOURCES = [
  "deployments",
  "orchestrator",
  "allocator",
  "scheduler",
  "volumes",
  "backups",
  "images",
  "agent",
  "engine",
  "data plane",
  "routes",
  "certificate",
  "proxy",
  "raft",
  "gossip",
] as const;

export type FindingSource = (typeof FINDING_SOURCES)[number];

/** What one part of the cluster has recorded about an object. Advice comes with the problems, so it has none. */
export type SourceFinding = Finding<FindingSource>;

/** The code of a finding that says more about the last finding with another code. */
export const DETAIL = "detail";

/** A finding as it is shown. Its keys are documented and must not change. */
export interface WordedFinding {
  readonly source: FindingSource;
  readonly isWrong: boolean;
  readonly text: string;
  /** Only for the layout of a page, so JSON leaves it out. */
  readonly isDetail?: true;
}

export function findingOf(source: FindingSource, code: string, message: Phrase, isWrong = false): SourceFinding {
  return about(source)[isWrong ? "error" : "ok"](code, message);
}

/** Only the first findings of a source are shown. */
export function wrongFirst(findings: readonly SourceFinding[]): readonly SourceFinding[] {
  return findings.toSorted((a, b) => Number(b.level === "error") - Number(a.level === "error"));
}

export function wordedFinding(finding: SourceFinding): WordedFinding {
  const worded = { source: finding.subject, isWrong: finding.level === "error", text: wordsOf(finding).text };
  return finding.code === DETAIL ? { ...worded, isDetail: true } : worded;
}

export interface PastEvent {
  readonly timeMs: number;
  readonly message: string;
  /** Empty for what the cluster did by itself. */
  readonly author: string;
  readonly warning: boolean;
}

export interface TaskOutput {
  readonly taskId: string;
  readonly task: string;
  readonly node: string;
  readonly lines: readonly string[];
  /** The few lines that say most about a failure. A stack trace may have pushed them out of `lines`. */
  readonly excerpt: readonly string[];
}

export interface FirstFailureOutput extends TaskOutput {
  readonly timeMs: number;
  readonly exitCode: number;
}

export interface Unanswered {
  readonly source: FindingSource | "hosts" | "ingress" | "schedules" | "history" | "logs" | "leader";
  readonly reason: string;
}

export interface Explanation {
  readonly subject: Target & { readonly name: string };
  /** "changing" means that nothing is wrong, and that the object is not yet as it was asked for. */
  readonly verdict: "ok" | "changing" | "warning" | "error";
  /** The object's state in a few words: "2 of 3 replicas run". */
  readonly summary: string;
  /** The worst first. */
  readonly problems: readonly WordedProblem[];
  readonly findings: readonly WordedFinding[];
  /** The last events, the oldest first. */
  readonly history: readonly PastEvent[];
  /** The last lines of the task that shows a problem. */
  readonly logs: TaskOutput | undefined;
  /** The last lines of the first failure of that task's series, which often explain the later ones. */
  readonly firstFailure?: FirstFailureOutput | undefined;
  /** The sources that were asked and did not answer, so that the rest may be incomplete. */
  readonly unanswered: readonly Unanswered[];
  /** The command that helps with the first problem; empty when there is none. */
  readonly command: string;
}
