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
/** The steps that fail for want of a task that serves. */
const OF_TASKS: readonly string[] = ["backend", "path", "listener"];
/** The steps that also fail on the nodes that send connections to the faulty one. */
const BETWEEN_NODES: readonly string[] = ["tunnel", "kernel"];

export function faultOf(finding: Finding, more: Partial<Omit<Fault, keyof Finding>>): Fault {
  return { ...finding, nodeIds: [], service: "", cause: "", ...more };
}

export function worstFirst<One extends Finding>(findings: readonly One[]): readonly One[] {
  return findings.toSorted((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level));
}

/** Whether a fault that is told anyway accounts for another on one node. */
export function explains(told: Fault, other: Fault, nodeId: string): boolean {
  if (LEVELS.indexOf(told.level) > LEVELS.indexOf(other.level)) return false;
  const isHere = told.nodeIds.includes(nodeId);
  if (told.subject === "node") return isHere || (other.subject === "listener" && other.code === "unread");
  if (told.subject === "backend") return told.service === other.service && OF_TASKS.includes(other.subject);
  return told.subject === other.subject && (isHere || BETWEEN_NODES.includes(other.subject));
}
