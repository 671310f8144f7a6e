/** Puts what the checks say of a task into its rows. docs/design/rotation.md has the reasons. The module is pure. */
import { type Endpoint, EndpointState, RotationRole } from "../../api/generated/tswarm/v1/link.js";
import type { Claimant } from "./primary-claims.js";
import type { Readiness } from "./readiness.js";

export interface Standing extends Claimant {
  readonly readiness: Readiness;
  /** The last term that the task has had as a primary; 0 if it never was one. */
  readonly term: number;
  readonly hasPrimaryCheck: boolean;
}

const ROLES: Readonly<Record<Readiness, RotationRole>> = {
  ready: RotationRole.ROLE_READY,
  primary: RotationRole.ROLE_PRIMARY,
  standby: RotationRole.ROLE_STANDBY,
  unhealthy: RotationRole.ROLE_UNHEALTHY,
};

export function getsTraffic(readiness: Readiness): boolean {
  return readiness === "ready" || readiness === "primary";
}

/**
 * Returns a row whose state says which traffic its task gets. A draining backend keeps its connections, and a connected one loses them.
 * @param row has the state of the task's life cycle
 */
export function rotatedRow(row: Endpoint, standing: Standing | undefined): Endpoint {
  if (!standing || row.state === EndpointState.ENDPOINT_CONNECTED) return row;
  const { readiness, term, hasPrimaryCheck, claim } = standing;
  const isStopping = row.state === EndpointState.ENDPOINT_DRAINING;
  const outOfRotation = hasPrimaryCheck ? EndpointState.ENDPOINT_CONNECTED : EndpointState.ENDPOINT_DRAINING;
  const state = getsTraffic(readiness) ? row.state : outOfRotation;
  return { ...row, state, rotation: { role: ROLES[readiness], term, isStopping, claim } };
}

export function highestTerm(rows: Iterable<Endpoint>): number {
  let highest = 0;
  for (const { rotation } of rows) highest = Math.max(highest, rotation?.term ?? 0);
  return highest;
}
