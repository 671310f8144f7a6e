/** Makes the sequence of operations and faults that a seed stands for. This module is pure. */
import { SeededRandom } from "../../simulation/random.js";

const CHANGES = [
  "stop-first update",
  "start-first update",
  "scale to 0 and back",
  "remove and create",
  "drain",
] as const;
const MOVES = ["move", "drain with move"] as const;
const FAULTS = [
  "kill agent",
  "freeze agent",
  "kill manager",
  "freeze manager",
  "kill database",
  "freeze database",
  "partition",
  "drop outgoing",
  "drop incoming",
  "power loss",
] as const;
const ENGINE_FAULTS = ["kill engine", "freeze engine", "stop engine"] as const;
const PHASES = ["CHECKING", "COPYING", "STOPPING", "FINISHING", "SWITCHED"] as const;

export type Change = (typeof CHANGES)[number];
export type Move = (typeof MOVES)[number];
export type FaultKind = (typeof FAULTS)[number] | (typeof ENGINE_FAULTS)[number];

export interface Fault {
  readonly kind: FaultKind;
  /** The host that holds the volume, that of the leader, or the step's other host. */
  readonly at: "holder" | "leader" | "other";
  /** Whether it lasts until the managers have declared a silent node down. */
  readonly isLong: boolean;
}

export interface ChangeStep {
  /** With a fault, the change is made while the fault lasts. */
  readonly change?: Change;
  readonly fault?: Fault;
  /** Whether the step begins without waiting for the database to be back. */
  readonly isHasty: boolean;
  /** Chooses one of the hosts that do not hold the volume. */
  readonly other: number;
}

export interface MoveStep {
  readonly move: Move;
  readonly fault?: Fault;
  /** The fault begins when the move is seen in this phase or a later one. */
  readonly phase: (typeof PHASES)[number];
  /** Chooses the target, among the hosts that do not hold the volume. */
  readonly other: number;
}

export type Step = ChangeStep | MoveStep;

export function sequenceOf(seed: number, hasEngines: boolean): readonly Step[] {
  const random = new SeededRandom(seed, "database");
  const kinds = [...FAULTS, ...(hasEngines ? ENGINE_FAULTS : [])];
  const fault = (holder: number, leader: number, other: number): Fault => {
    const kind = random.pick(kinds);
    const at = random.weighted<Fault["at"]>([
      [holder, "holder"],
      [leader, "leader"],
      [other, "other"],
    ]);
    const fixed = kind.endsWith("database") ? "holder" : kind.endsWith("manager") ? "leader" : undefined;
    return { kind, at: fixed ?? at, isLong: random.chance(0.5) };
  };
  const common = () => ({ isHasty: random.chance(0.5), other: random.int(6) });
  const move = (): MoveStep => ({ move: random.pick(MOVES), phase: random.pick(PHASES), other: random.int(6) });
  const makers: readonly (readonly [number, () => Step])[] = [
    [2, () => ({ ...common(), change: random.pick(CHANGES) })],
    [2, () => ({ ...common(), fault: fault(4, 1, 0) })],
    [3, () => ({ ...common(), change: random.pick(CHANGES), fault: fault(4, 1, 0) })],
    [1, move],
    [1, () => ({ ...move(), fault: { kind: "kill manager", at: "leader", isLong: false } })],
    [2, () => ({ ...move(), fault: fault(2, 1, 2) })],
  ];
  return Array.from({ length: 2 + random.int(2) }, () => random.weighted(makers)());
}

export function describeStep(step: Step): string {
  const fault = step.fault && `${step.fault.kind} (${step.fault.at}, ${step.fault.isLong ? "long" : "brief"})`;
  if ("move" in step) return fault ? `${step.move}, with ${fault} from ${step.phase}` : step.move;
  return [step.change, fault].filter(Boolean).join(" during ") + (step.isHasty ? ", at once" : "");
}
