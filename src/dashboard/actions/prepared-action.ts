import { createHash } from "node:crypto";
import type { Connection } from "../../operations/connection.js";
import { ClientError } from "../../operations/failure.js";
import type { ActionPlan } from "../protocol.js";
import type { ImageAccess } from "./images.js";

export interface ActionContext {
  readonly connection: Connection;
  readonly images: ImageAccess;
}

/** An action, worked out against the cluster as it is now. The server keeps nothing between a plan and its application, but works it out again. */
export interface PreparedAction {
  /** It is another one when the action would make another change. */
  readonly basis: string;
  /** The name that the user has to type, for an action that replaces data. */
  readonly confirmation?: string;
  plan(): Promise<Omit<ActionPlan, "basis" | "confirmation">>;
  /** @returns warnings @throws OutdatedPlanError */
  apply(): Promise<readonly string[]>;
}

/** Reports that an action would no longer do what its plan has said. */
export class OutdatedPlanError extends ClientError {
  override readonly name = "OutdatedPlanError";
  constructor() {
    super("something has changed since the plan was made; review the new plan");
  }
}

export function basisOf(...facts: readonly unknown[]): string {
  // Docker's managers send the entries of a map in any order.
  const sorted = (_: string, value: unknown) =>
    typeof value === "object" && value !== null && !Array.isArray(value)
      ? Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))
      : value;
  return createHash("sha256").update(JSON.stringify(facts, sorted)).digest("hex");
}
