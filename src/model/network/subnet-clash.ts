/** Finds subnets of the cluster's networks to which a node also has a route of its own: packets that a task sends there never leave the network. */
import { type IpRange, overlaps, rangeOf } from "./address.js";

export interface NetworkSubnet {
  readonly network: string;
  /** The subnet as a prefix: "10.0.1.0/24". */
  readonly subnet: string;
  readonly isIngress: boolean;
}

export interface SubnetClash extends NetworkSubnet {
  /** The node's own route that overlaps the subnet: "10.0.0.0/16". */
  readonly route: string;
}

/** The most routes that a node reports. A host may have thousands; the widest 64 keep the label in its replicated node object small. */
const MAX_ROUTES = 64;

/** Formats routes for a node's label, the widest first. */
export function formatRoutes(routes: readonly string[]): string {
  const lengthOf = (route: string) => Number(route.slice(route.indexOf("/") + 1));
  const sorted = [...new Set(routes)].sort((a, b) => lengthOf(a) - lengthOf(b) || (a < b ? -1 : 1));
  return sorted.slice(0, MAX_ROUTES).join(",");
}

/** Parses the routes of a node's label. A node reports the label itself, so it may hold any text. */
export function parseRoutes(label = ""): readonly { readonly route: string; readonly range: IpRange }[] {
  return label.split(",", MAX_ROUTES).flatMap((route) => {
    const range = rangeOf(route);
    return range && range.length > 0 ? [{ route, range }] : [];
  });
}

/** Finds the subnets that overlap one of a node's routes. @param routes as {@link formatRoutes} writes them */
export function subnetClashes(routes: string | undefined, subnets: readonly NetworkSubnet[]): readonly SubnetClash[] {
  const hostRoutes = parseRoutes(routes);
  return subnets.flatMap((one) => {
    const range = rangeOf(one.subnet);
    const overlapping = range && hostRoutes.find((other) => overlaps(other.range, range));
    return overlapping ? [{ ...one, route: overlapping.route }] : [];
  });
}

/** Describes a clash in one line, with what to do about it. */
export function describeClash({ network, subnet, route, isIngress }: SubnetClash): string {
  const remedy = isIngress
    ? `to get another subnet, run "tsctl network rm ${network} && tsctl network create --ingress ${network}" while no port is published`
    : "recreate the network to get another subnet";
  return `network ${network} (${subnet}) overlaps this host's route to ${route}: its tasks cannot reach machines there; ${remedy}`;
}
