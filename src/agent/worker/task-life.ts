/**
 * What an agent knows of a task's life beyond its status, and how events change that. Pure. The state in the status
 * says which call is due (task-step.ts); this says what the calls so far may have left behind, and who wants the task.
 */
import { TaskState } from "../../api/generated/docker/swarmkit/v1/types.js";

export type Phase =
  /** No agent has asked the runtime to start the task. */
  | "unstarted"
  /** What was prepared has disappeared before a start was asked for. */
  | "unprepared"
  /** This agent or an earlier one may have started the task. */
  | "launched"
  /** The runtime has refused a start, because what was prepared has disappeared. */
  | "launched-unprepared"
  /** This agent gives the task traffic, although its health check has not passed yet. */
  | "serving-early"
  /** The task has passed its checks, and this agent gives it traffic. */
  | "serving"
  /** The task was given up while its runtime did not answer: a start that is performed late has to be undone. */
  | "abandoned"
  /** Nothing of an abandoned task runs or can still start. */
  | "undone";

export type PhaseEvent =
  "launch" | "lose-preparation" | "prepare" | "serve-early" | "serve" | "give-up" | "confirm-end";

/** An event that a row does not list leaves the phase as it is. */
const NEXT_PHASE: Readonly<Record<Phase, Partial<Record<PhaseEvent, Phase>>>> = {
  unstarted: { launch: "launched", "lose-preparation": "unprepared" },
  unprepared: { prepare: "unstarted" },
  launched: {
    "lose-preparation": "launched-unprepared",
    "serve-early": "serving-early",
    serve: "serving",
    "give-up": "abandoned",
  },
  "launched-unprepared": { prepare: "launched", "give-up": "abandoned" },
  "serving-early": { serve: "serving", "give-up": "abandoned" },
  serving: { "give-up": "abandoned" },
  abandoned: { "confirm-end": "undone" },
  undone: {},
};

export interface TaskLife {
  readonly phase: Phase;
  /**
   * What the managers last told this agent. "unconfirmed" is a task that is known only from the record of an earlier
   * agent. "ended" is one that they have in a final state, which that agent may have reported without recording it.
   */
  readonly assignment: "unconfirmed" | "assigned" | "ended";
  /** What this agent does with the task: drive it to its desired state, remove it, or leave it to the next agent. */
  readonly goal: "drive" | "remove" | "detach";
}

export type LifeEvent = PhaseEvent | "assign" | "assign-ended" | "remove" | "detach";

/** @param state that of the task's status */
export function firstLife(state: TaskState): TaskLife {
  return { phase: state >= TaskState.STARTING ? "launched" : "unstarted", assignment: "unconfirmed", goal: "drive" };
}

export function nextLife(life: TaskLife, event: LifeEvent): TaskLife {
  switch (event) {
    case "assign":
      return { ...life, assignment: "assigned" };
    case "assign-ended":
      return { ...life, assignment: "ended" };
    case "remove":
    case "detach":
      return life.goal === "detach" ? life : { ...life, goal: event };
    default:
      return { ...life, phase: NEXT_PHASE[life.phase][event] ?? life.phase };
  }
}

export function mayHaveStarted({ phase }: TaskLife): boolean {
  return phase !== "unstarted" && phase !== "unprepared";
}

export function isPreparationLost({ phase }: TaskLife): boolean {
  return phase === "unprepared" || phase === "launched-unprepared";
}

export function isServing({ phase }: TaskLife): boolean {
  return phase === "serving" || phase === "serving-early";
}

/** Whether a replacement that must never run beside the task may have been started already. */
export function mayBeReplaced({ assignment }: TaskLife, isExclusive: boolean): boolean {
  return isExclusive && assignment === "ended";
}

/**
 * Returns the state to which the node brings the task.
 * @param assigned the managers' desired state
 * @param mustStop whether the node has a reason of its own to stop the task
 */
export function desiredState({ goal }: TaskLife, assigned: TaskState, mustStop: boolean): TaskState {
  if (goal === "remove") return TaskState.REMOVE;
  return mustStop ? Math.max(assigned, TaskState.SHUTDOWN) : assigned;
}
