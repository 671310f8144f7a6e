/** What the last lines of a deployment know of an address before it is tried. This module is pure. */
import type { Node } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { TryPortRequest, TryRouteRequest } from "../../../api/generated/tswarm/v1/address_check.js";
import type { CertificateStatus } from "../../../api/generated/tswarm/v1/ingress.js";
import type { CheckResult } from "../../../api/generated/tswarm/v1/route_checks.js";
import { isTswarmAgent } from "../../../model/labels/node-labels.js";

/** Completes "SERVICE … at ADDRESS". */
export interface Sighting {
  readonly verb: string;
  readonly detail?: string | undefined;
}

export interface Address {
  readonly service: string;
  /** As it is shown. */
  readonly text: string;
  /** What is wrong, as far as the cluster knows it already. */
  readonly obstacle?: Sighting;
  /** What is on its way, and would change the line. */
  readonly awaits?: "certificate" | "node" | undefined;
  /** Undefined for an address that is not tried. */
  readonly trial?: TryPortRequest | Omit<TryRouteRequest, "waitMs"> | undefined;
  readonly certificate?: CertificateStatus | undefined;
  /** The route's results in all running tasks. */
  readonly checks?: readonly CheckResult[];
  /** Whether an access rule may answer in the application's place. */
  readonly isGuarded?: boolean;
  /** Whether the port has the default of databases. */
  readonly isPrivate?: boolean;
  readonly isH2c?: boolean;
  /** The name of the node that tries the port at an address of its own, where a router has the one that is shown. */
  readonly triedOn?: string | undefined;
  /** The node whose private address is shown, although visitors may need another one. */
  readonly privateNode?: Node | undefined;
}

export function canTry(node: Node | undefined): boolean {
  return isTswarmAgent(node?.description);
}
