/** The type of what the verdict of `tsctl net inspect` tells, and the rule by which each cause is told once. */
import type { Finding, Level, Phrase } from "../../../model/findings/finding.js";

/**
 * A finding whose message says in a few words what is wrong. Only a "warning" leaves the subject reachable. A "note"
 * says why nobody can call it, where that may be intended.
 */
export interface Fault extends Finding {
  /** Where it is. Empty for a fault of the service itself. */
  readonly nodeIds: readonly string[];
  /** The name of the one service that it is about; else empty. */
  readonly service: string;
  readonly cause: Phrase;
}

const LEVELS: readonly Level[] = ["error", "unknown", "note", "warning", "ok"];

export function faultOf(finding: Finding, more: Partial<Omit<Fault, keyof Finding>>): Fault {
  return { ...finding, nodeIds: [], service: "", cause: "", ...more };
}

export function worstFirst(faults: readonly Fault[]): readonly Fault[] {
  return faults.toSorted((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level));
}

/** Whether a fault that is told anyway accounts for a finding on one node. */
export function explains(fault: Fault, { subject, level }: Finding, nodeId: string, service: string): boolean {
  if (LEVELS.indexOf(fault.level) > LEVELS.indexOf(level)) return false;
  const isHere = fault.nodeIds.includes(nodeId);
  if (fault.subject === "node") return isHere;
  if (fault.subject === "backend") return fault.service === service && ["backend", "listener"].includes(subject);
  // The nodes at both ends of a tunnel notice it.
  return fault.subject === subject && (isHere || subject === "tunnel");
}
