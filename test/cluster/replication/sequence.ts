/** Makes the sequence of operations and power losses that a seed stands for. This module is pure. */
import { SeededRandom } from "../../simulation/random.js";

export type Step =
  /** All services are updated at once. */
  | { readonly kind: "update" }
  /** All volumes are backed up at once. */
  | { readonly kind: "backup" }
  /** Each host in turn is drained, and made active again. */
  | { readonly kind: "drain each host"; readonly first: number; readonly movesVolumes: boolean }
  /** An operator drains a second host while the first is still drained. */
  | { readonly kind: "drain two hosts"; readonly first: number }
  /** An operation may be asked for while the host is off. */
  | { readonly kind: "power loss"; readonly host: number | "primary"; readonly meanwhile?: Operation };

export type Operation = "update" | "backup" | "drain";

export function sequenceOf(seed: number): readonly Step[] {
  const random = new SeededRandom(seed, "replication");
  const planned = random.pick<Step>([
    { kind: "update" },
    { kind: "backup" },
    { kind: "drain each host", first: random.int(3), movesVolumes: random.chance(0.5) },
    { kind: "drain two hosts", first: random.int(3) },
  ]);
  const meanwhile = random.pick([undefined, undefined, "update", "backup", "drain"] as const);
  const host = random.chance(0.5) ? "primary" : random.int(3);
  const loss: Step = { kind: "power loss", host, ...(meanwhile && { meanwhile }) };
  return random.chance(0.5) ? [planned, loss] : [loss, planned];
}

export function describeStep(step: Step): string {
  if (step.kind === "drain each host" && step.movesVolumes) return `${step.kind} with --move-volumes`;
  if (step.kind !== "power loss") return step.kind;
  const place = step.host === "primary" ? "the primary" : `host${step.host + 1}`;
  return `${step.kind} of ${place}${step.meanwhile ? `, ${step.meanwhile} meanwhile` : ""}`;
}
