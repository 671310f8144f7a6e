/** Looks up the data of a task's secrets and configs. */
import { type Payloads, TaskError } from "./contract.js";

/** A task's reference to a secret or config. */
export interface PayloadReference {
  readonly kind: "secret" | "config";
  readonly id: string;
  /** The name that is shown to people. */
  readonly name: string;
}

/**
 * Looks up the data of a task's secrets and configs.
 * @returns the data of the secrets and configs, in the same order
 * @throws TaskError when the node does not have it: fatal when it will not arrive
 */
export function payloadData(
  references: readonly PayloadReference[],
  payloads: Payloads,
  taskLabel: string,
): readonly Uint8Array[] {
  return references.map(({ kind, id, name }) => {
    const data = payloads[kind](id);
    if (data) return data;
    const isComplete = payloads.isComplete();
    const reason = isComplete ? "was not given to this node" : "is not on this node until a manager has been reached";
    throw new TaskError(`${taskLabel}: ${kind} ${name} ${reason}`, isComplete);
  });
}
