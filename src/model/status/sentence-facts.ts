/**
 * COMPAT(0.5.0): older versions and Docker say some things only in a sentence, which this version also sends as data.
 * These pure readers prefer the data. Older peers read the same sentences, so their words must not change.
 */

import type { CallRefusal } from "../../api/call-refusal.js";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { DrainPlan_Move } from "../../api/generated/tswarm/v1/drains.js";
import type { RouteClosure, UnmetRoute } from "../../api/generated/tswarm/v1/ingress.js";
import { MembersResponse_Cause as Cause } from "../../api/generated/tswarm/v1/members.js";
import type { CheckServiceResponse, ForeseenWait, VolumeMove } from "../../api/generated/tswarm/v1/volume_pins.js";
import { ENGINE_PROBLEM_LABEL, ENGINE_UNPROVEN } from "../labels/node-labels.js";
import { readRefusal } from "./refusal.js";
import { PHRASE, says } from "./sentences.js";

const SENTENCES: Partial<Record<CallRefusal["kind"], RegExp>> = {
  "docker-leader": /is not possible while one of Docker's managers is the leader/,
  "sibling-node": /would share a node with another member of its service/,
  "node-lacks-call": /^the node's/,
  "in-use": /\bin use by\b/,
  "lost-image": /push the image again/,
};
const WITH_COMMAND = new RegExp(`^(.*): ${PHRASE.createWith} "(.*)"$`);
const USING_TASK = /is in use by task (\w+)$/;

/** Returns an error's refusal, if it is of this kind. Its message is read only if it has come without one. */
export function refusalOf(error: unknown, kind: CallRefusal["kind"]): CallRefusal | undefined {
  const { message = "", refusal } = (error ?? {}) as { readonly message?: string; readonly refusal?: CallRefusal };
  if (refusal) return refusal.kind === kind ? refusal : undefined;
  const found = SENTENCES[kind]?.exec(message);
  return found ? { kind, taskId: USING_TASK.exec(message)?.[1] } : undefined;
}

/** Whether a drain's move would be refused only because each other node has another budget member. */
export function wouldJoinSibling({ refusal, refusalKind }: DrainPlan_Move): boolean {
  return (refusalKind ?? refusalOf({ message: refusal }, "sibling-node")?.kind) === "sibling-node";
}

/** Returns those of the leader's warnings about a service that say that a new task would wait. */
export function foreseenWaits({ warnings, waits }: CheckServiceResponse): readonly ForeseenWait[] {
  const read = (warning: string): ForeseenWait | [] => {
    if (warning.includes(", so no task can start: ")) return { warning, kind: "missing" };
    const reason = /^a new task would wait: (.*)/s.exec(warning)?.[1];
    const { kind, service } = readRefusal(reason).hold ?? { kind: "other" };
    return reason === undefined ? [] : { warning, kind, service };
  };
  return waits?.all ?? warnings.flatMap(read);
}

/** Returns why a route is closed, apart from the command that opens it. @param unmet of the same answer */
export function readClosedReason(
  reason: string,
  unmet: readonly UnmetRoute[] = [],
): Pick<RouteClosure, "text" | "command"> {
  const closure = unmet.find((one) => one.closure?.closedBecause === reason)?.closure;
  if (closure) return closure;
  const [, text = reason, command] = WITH_COMMAND.exec(reason) ?? [];
  return { text, command };
}

/** Classifies why the leader does not serve a service's claim to a route. */
export function readUnmetClaim({ text, closure, hasRemedy }: UnmetRoute): { isClosed: boolean; hasRemedy: boolean } {
  if (hasRemedy !== undefined) return { isClosed: closure !== undefined, hasRemedy };
  return { isClosed: /^route \S+ is closed/.test(text), hasRemedy: text.includes(": give ") };
}

export function wasCanceled(move: VolumeMove): boolean {
  return move.isCanceled ?? move.error === PHRASE.moveCanceled;
}

const ENGINE_PROBLEMS = ["hangs", "unproven", "other"] as const;
export type EngineProblemKind = (typeof ENGINE_PROBLEMS)[number];

/** Classifies the problem in a node's {@link ENGINE_PROBLEM_LABEL}; "other" also when it has none. */
export function engineProblemKind(node: Node | undefined): EngineProblemKind {
  const { problemKind, labels } = node?.description?.engine ?? {};
  const known = ENGINE_PROBLEMS.find((kind) => kind === problemKind);
  // An older agent sends only the label, and an older manager passes on only that.
  const text = labels?.[ENGINE_PROBLEM_LABEL];
  return known ?? (text === ENGINE_UNPROVEN ? "unproven" : says(text, "engineHangs") ? "hangs" : "other");
}

/** Returns the host names in a sentence of the leader about images or backups that has no field for them. */
export function readNodeNames(sentence: string): readonly string[] {
  return [...sentence.matchAll(/\bnode ([^\s,]+)/g)].map(([, name]) => name!);
}

export function gossipCauseOf(problem: string): Cause {
  if (problem.includes("--no-gossip")) return Cause.DISABLED;
  return problem.includes(" is left to ") ? Cause.PORT_RESERVED : Cause.FAILED;
}

/** @returns the port of the HTTPS proxy that another program has, or 0 */
export function busyPortOf(problem: string): number {
  return Number(/^port (\d+) is in use/.exec(problem)?.[1] ?? 0);
}
