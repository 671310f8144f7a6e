/** Makes the overview of a service or a network, as data. The module is pure. */

import { peerFinder } from "../../../diagnosis/connections/peers.js";
import { routesOf } from "../../../diagnosis/ingress/routes.js";
import { hostOf } from "../../../diagnosis/wording.js";
import { serviceNetworks } from "../../../model/service-spec.js";
import { addressesOf, type NetworkUse } from "./addresses.js";
import { type Backend, backendsOf } from "./backends.js";
import { nodesOnNetwork } from "./balancers.js";
import { type Drift, driftOf } from "./drift.js";
import { type Evidence, isEnteredFromOutside, type Subject } from "./evidence.js";
import { type Failure, failuresOf, type List, listsOf } from "./failures.js";
import type { Fault } from "./fault.js";
import { type EntryPaths, pathsOf } from "./paths.js";
import { faultsOf } from "./verdict.js";

export interface Overview {
  readonly subject: Subject;
  /** The names of all nodes of the cluster, by their ids. */
  readonly hostnames: ReadonlyMap<string, string>;
  /** The nodes that connections to the subject may pass. */
  readonly nodeIds: readonly string[];
  /** The worst first. */
  readonly faults: readonly Fault[];
  readonly paths: readonly EntryPaths[];
  readonly backends: readonly Backend[];
  readonly lists: readonly List[];
  readonly failures: readonly Failure[];
  readonly drift: readonly Drift[];
  readonly addresses: readonly NetworkUse[];
}

/** @param resolveNames whether nodes and peers have names, instead of ids and addresses */
export function overviewOf(evidence: Evidence, resolveNames = true): Overview {
  const { subject, snapshot, services } = evidence;
  const paths = pathsOf(evidence);
  const backends = services.flatMap((service) => backendsOf(evidence, service));
  const nodeIds = new Set([
    ...paths.flatMap((entry) => entry.paths.flatMap((one) => one.nodeIds)),
    ...backends.flatMap(({ nodeId, isServing }) => (isServing ? nodeId : [])),
    ...otherCallers(evidence),
  ]);
  return {
    subject,
    hostnames: new Map([...snapshot.nodes.keys()].map((id) => [id, resolveNames ? hostOf(snapshot, id) : id])),
    nodeIds: [...nodeIds],
    faults: faultsOf(evidence, { nodeIds, paths, backends }),
    paths,
    backends,
    lists: listsOf(evidence),
    failures: failuresOf(evidence, resolveNames ? peerFinder(snapshot) : (name) => ({ kind: "outside", name })),
    drift: driftOf(evidence),
    addresses: addressesOf(evidence),
  };
}

/** Whether nothing is broken, and nothing is unknown that could break it. */
export function isReachable({ faults }: Overview): boolean {
  return faults.every(({ level }) => level === "warning");
}

/** Returns the nodes whose tasks may call the service by its tasks' addresses, and those whose proxies do. */
function otherCallers(evidence: Evidence): readonly string[] {
  const { snapshot, subject, services } = evidence;
  const networkIds =
    subject.kind === "network" ? [subject.id] : serviceNetworks(services[0]!.spec).map(({ target }) => target);
  const { byService, proxies } = routesOf(snapshot);
  const isRouted = isEnteredFromOutside(snapshot, subject) && services.some(({ id }) => byService.has(id));
  return [...networkIds.flatMap((id) => nodesOnNetwork(evidence, id)), ...(isRouted ? proxies.keys() : [])];
}
