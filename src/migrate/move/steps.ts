/** Names the steps of a move, and lists those that a host goes through. Pure. */
import type { Side } from "../survey.js";

export const SIDE_NAMES: Readonly<Record<Side, string>> = { docker: "Docker", tswarm: "tswarm" };

export function otherSide(side: Side): Side {
  return side === "docker" ? "tswarm" : "docker";
}

/** The command that moves a host to a side. */
export function commandFor(goal: Side): string {
  return goal === "tswarm" ? "tsctl migrate host" : "tsctl migrate back";
}

export type MigrationStep =
  | "hold"
  | "promote-stand-in"
  | "demote"
  | "drain"
  | "leave"
  | "enter"
  | "activate"
  | "promote"
  | "demote-stand-in"
  | "services"
  | "spread"
  | "release";

/** What decides on the steps of a move and their wording. */
export interface MigrationOutline {
  readonly goal: Side;
  readonly isOnlyHost: boolean;
  readonly wasManager: boolean;
  /** The worker that manages the cluster meanwhile. */
  readonly standIn?: { readonly name: string };
}

/** Lists the steps of a whole move in their order. */
export function stepsOf({ isOnlyHost, wasManager, standIn }: MigrationOutline): readonly MigrationStep[] {
  if (isOnlyHost) return ["drain", "leave", "enter", "activate", "services"];
  const when = (isNeeded: boolean, step: MigrationStep): readonly MigrationStep[] => (isNeeded ? [step] : []);
  return [
    "hold",
    ...when(standIn !== undefined, "promote-stand-in"),
    ...when(wasManager, "demote"),
    "drain",
    "leave",
    "enter",
    "activate",
    ...when(wasManager, "promote"),
    ...when(standIn !== undefined, "demote-stand-in"),
    "services",
    "spread",
    "release",
  ];
}

export function describeStep(step: MigrationStep, { goal, isOnlyHost, standIn }: MigrationOutline): string {
  const from = SIDE_NAMES[otherSide(goal)];
  const to = SIDE_NAMES[goal];
  switch (step) {
    case "hold":
      return "Constrain services to the hosts of their volumes";
    case "promote-stand-in":
      return `Promote ${standIn?.name}, which manages the cluster meanwhile`;
    case "demote":
      return "Demote this node";
    case "drain":
      return "Drain this node";
    case "leave":
      if (!isOnlyHost) return `Save the node's identity, and leave as ${from}'s node`;
      return goal === "tswarm" ? "Save Docker's state, and end its swarm" : "End tswarm's cluster";
    case "enter":
      if (!isOnlyHost) return `Return as ${to}'s node`;
      return goal === "tswarm" ? "Import Docker's state" : "Restore Docker's state";
    case "activate":
      return "Restore the node's availability";
    case "promote":
      return "Promote this node";
    case "demote-stand-in":
      return `Demote ${standIn?.name}`;
    case "services":
      return "Wait for the services";
    case "spread":
      return "Spread the tasks";
    case "release":
      return "Remove the constraints that are no longer needed";
  }
}
