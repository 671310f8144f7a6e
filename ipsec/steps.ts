/** Turns planned steps into the kernel's operations. */
import {
  addAssociation,
  deleteAssociation,
  deletePolicy,
  replacePolicy,
  type XfrmOperation,
  type XfrmSocket,
} from "../native-bindings/xfrm/index.js";
import type { IpsecStep } from "./plan.js";

/** Error codes that mean that the object to remove no longer exists. */
const NOT_FOUND_CODES: ReadonlySet<string> = new Set(["ESRCH", "ENOENT"]);

/**
 * Executes the steps in their order, and continues after one that fails.
 * @returns what the kernel refused, one line each
 */
export function applySteps(socket: XfrmSocket, steps: readonly IpsecStep[]): readonly string[] {
  const refused = socket.executeAll(steps.map(operationOf));
  return [...refused]
    .filter(([index, { code }]) => !(steps[index]!.kind.startsWith("remove") && NOT_FOUND_CODES.has(code)))
    .map(([, error]) => error.message);
}

function operationOf(step: IpsecStep): XfrmOperation {
  switch (step.kind) {
    case "add-association":
      return addAssociation(step.association);
    case "remove-association":
      return deleteAssociation(step.association);
    case "set-policy":
      return replacePolicy(step.policy);
    case "remove-policy":
      return deletePolicy(step.policy);
  }
}
