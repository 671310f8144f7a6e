/** Finds out which variables the files of a stack use, and what they would say with other values. */
import type { Stack } from "../../rollout/stack.js";
import { loadStack, type StackRequest } from "../compose/load.js";
import type { WhenUnset, WhenUsed } from "../compose/variables.js";

export class VariableUses {
  readonly set = new Set<string>();
  readonly missing = new Set<string>();
  /** Those of the missing ones that have no default somewhere, if {@link noteEmpty} is in use. */
  readonly empty = new Set<string>();
  readonly noteEmpty: WhenUnset = (name) => void this.empty.add(name);
  readonly note: WhenUsed = (name, isSet) => void (isSet ? this.set : this.missing).add(name);
}

export function withValue(request: StackRequest, variables: readonly string[], value: string): StackRequest {
  return { ...request, env: { ...request.env, ...Object.fromEntries(variables.map((name) => [name, value])) } };
}

/** @throws StackFileError */
export function loadWith(request: StackRequest, variables: readonly string[], value: string): Stack {
  return loadStack({ ...withValue(request, variables, value), readsBuilds: false });
}
