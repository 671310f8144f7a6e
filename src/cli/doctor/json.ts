/** Gives the findings of `tsctl doctor` the forms that its JSON has. These functions are pure. */
import { type Finding, wordsOf } from "../../model/findings/finding.js";

export const STATES = { ok: "pass", note: "note", unknown: "unknown", warning: "warn", error: "fail" } as const;
const ENGINE_STATES = { ok: "yes", note: "advice", unknown: "unknown", warning: "no", error: "no" } as const;

/** What a path through the host's firewall is for: tasks, other nodes, the HTTPS proxy, or a published port. */
export type Traffic = "tasks" | "nodes" | "proxy" | "port";

export interface DoctorFinding extends Finding {
  /** What the check is for. */
  readonly describe?: string;
  /** Further fields of its JSON. */
  readonly details?: { readonly traffic?: Traffic; readonly restrictedBy?: string; readonly [field: string]: unknown };
}

export type FindingJson = ReturnType<typeof findingJson>;

export function findingJson(finding: DoctorFinding) {
  const { subject: name, describe, level, details } = finding;
  const { text: reason, advice: remedy } = wordsOf(finding);
  return { name, ...(describe !== undefined && { describe }), state: STATES[level], reason, remedy, ...details };
}

/** `usable` says whether containers run here, and is undefined when that cannot be determined. */
export function engineJson(findings: readonly Finding[]) {
  const checks = findings.map((finding) => {
    const { text: found, advice: remedy } = wordsOf(finding);
    return { name: finding.subject, state: ENGINE_STATES[finding.level], found, remedy };
  });
  const isUnknown = checks.some(({ state }) => state === "unknown");
  return { usable: isUnknown ? undefined : checks.every(({ state }) => state !== "no"), checks };
}
