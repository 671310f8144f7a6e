import type { Annotations } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { MAX_NAME_LENGTH } from "../../../model/object-name.js";
import { invalidArgument } from "../../../rpc/status-error.js";

/** Accepts letters and digits, joined by hyphens and underscores. The expressions are simple, so that no input makes the check slow. */
function isName(name: string): boolean {
  return /^[a-zA-Z0-9]/.test(name) && /[a-zA-Z0-9]$/.test(name) && /^[a-zA-Z0-9_-]+$/.test(name);
}

/**
 * Validates the name of a service or network.
 * @returns the name
 * @throws StatusError (INVALID_ARGUMENT) for one that cannot be a part of a DNS name
 */
export function checkName(annotations: Annotations | undefined): string {
  const name = annotations?.name ?? "";
  if (name === "") throw invalidArgument("meta: name must be provided");
  if (name.length > MAX_NAME_LENGTH) throw invalidArgument(`name must be ${MAX_NAME_LENGTH} characters or fewer`);
  if (!isName(name)) {
    throw invalidArgument(`name must be valid as a DNS name component: "${name}" is not`);
  }
  return name;
}

/**
 * Returns the id from a request, after checking that there is one.
 * @throws StatusError (INVALID_ARGUMENT) for an empty id
 */
export function checkId(kind: string, id: string): string {
  if (id === "") throw invalidArgument(`invalid argument: ${kind} ID is missing`);
  return id;
}
