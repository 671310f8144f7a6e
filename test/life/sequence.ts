/** Makes the steps that a seed stands for. This module is pure. */
import { SeededRandom } from "../simulation/random.js";

/** They end a life, since a daemon that is restarted hides its growth. */
const WITHOUT_RESTARTS = ["deployment", "deployment", "drain", "deployment of the database"] as const;
const KINDS = [
  ...WITHOUT_RESTARTS,
  "broken deployment",
  "crashing service",
  "reboot",
  "short power loss",
  "lasting power loss",
] as const;

export type Kind = (typeof KINDS)[number];

export interface Step {
  readonly kind: Kind;
  /** The host, for the kinds that need one: its index, or the one that has a role by then. */
  readonly host: number | "primary" | "leader" | "gateway";
}

export function eventfulSteps(seed: number): Generator<Step, never> {
  return shuffledRounds(new SeededRandom(seed, "eventful"), KINDS);
}

export function stepsWithoutRestarts(seed: number): Generator<Step, never> {
  return shuffledRounds(new SeededRandom(seed, "without restarts"), WITHOUT_RESTARTS);
}

/** Each round has all kinds, so that no seed leaves one out. */
function* shuffledRounds(random: SeededRandom, kinds: readonly Kind[]): Generator<Step, never> {
  for (;;) {
    const left = [...kinds];
    while (left.length > 0) {
      const kind = left.splice(random.int(left.length), 1)[0]!;
      yield { kind, host: random.pick([0, 1, 2, "primary", "leader", "gateway"] as const) };
    }
  }
}
