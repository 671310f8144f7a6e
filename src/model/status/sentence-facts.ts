/**
 * Reads facts that tswarm sends as data, but that Docker or a stored record has only in a sentence. These pure readers
 * prefer the data.
 */

import type { CallRefusal } from "../../api/call-refusal.js";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { VolumeMove } from "../../api/generated/tswarm/v1/volume_pins.js";
import { ENGINE_PROBLEM_LABEL, ENGINE_UNPROVEN } from "../labels/node-labels.js";
import { PHRASE, says } from "./sentences.js";

const IN_USE = /\bin use by\b/;

/** Returns an error's refusal, if it is of this kind. Docker's leader says only in words that something is in use. */
export function refusalOf(error: unknown, kind: CallRefusal["kind"]): CallRefusal | undefined {
  const { message = "", refusal } = (error ?? {}) as { readonly message?: string; readonly refusal?: CallRefusal };
  if (refusal) return refusal.kind === kind ? refusal : undefined;
  return kind === "in-use" && IN_USE.test(message) ? { kind } : undefined;
}

/** A move that 0.5.0 has stored has only the error. */
export function wasCanceled(move: VolumeMove): boolean {
  return move.isCanceled ?? move.error === PHRASE.moveCanceled;
}

const ENGINE_PROBLEMS = ["hangs", "unproven", "other"] as const;
export type EngineProblemKind = (typeof ENGINE_PROBLEMS)[number];

/** Classifies the problem in a node's {@link ENGINE_PROBLEM_LABEL}; "other" also when it has none. */
export function engineProblemKind(node: Node | undefined): EngineProblemKind {
  const { problemKind, labels } = node?.description?.engine ?? {};
  const known = ENGINE_PROBLEMS.find((kind) => kind === problemKind);
  // Docker's leader stores only the label.
  const text = labels?.[ENGINE_PROBLEM_LABEL];
  return known ?? (text === ENGINE_UNPROVEN ? "unproven" : says(text, "engineHangs") ? "hangs" : "other");
}

/** Returns the host names in a stored error of a backup that has no field for them. */
export function readNodeNames(sentence: string): readonly string[] {
  return [...sentence.matchAll(/\bnode ([^\s,]+)/g)].map(([, name]) => name!);
}
