/** Says when a service's list of destinations keeps it from its name servers. This module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ALLOW_TO_LABEL, type TransportPort } from "../../model/network/allow-lists.js";
import { patternsFor, refusesOtherNames } from "../../model/network/listed-names.js";
import { readWorkload } from "../../model/workload.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { destinationRefusal } from "./destinations.js";
import { type ListRefusal, listOf, listOwner, refusal } from "./lists.js";
import { whyNamesOpenNothing } from "./outside-names.js";
import { peerFinder } from "./peers.js";

const DNS: TransportPort = { protocol: "udp", port: 53 };

/** Explains why a service's query for an outside name gets to no name server. */
export function nameRefusal(
  snapshot: ClusterSnapshot,
  caller: Service | undefined,
  name: string,
): ListRefusal | undefined {
  const owner = listOwner(snapshot, caller);
  const list = listOf(ALLOW_TO_LABEL, owner);
  if (!owner || !list) return undefined;
  if (list.entries.every(({ addresses }) => addresses === "none")) {
    return refusal(ALLOW_TO_LABEL, owner, "outside names", "DESTINATION");
  }
  // The node asks for a listed name in the task's place.
  if (patternsFor(list, name).length > 0 && !whyNamesOpenNothing(snapshot, owner)) return undefined;
  const { nameservers } = readWorkload(owner.spec?.task).settings.dns;
  const refusals = nameservers.map((server) => serverRefusal(snapshot, caller, server));
  return refusals.includes(undefined) ? undefined : refusals[0];
}

/** Explains a silent name server. The list has no say about one on the cluster's networks, or in the task itself. */
export function serverRefusal(
  snapshot: ClusterSnapshot,
  caller: Service | undefined,
  server: string,
): ListRefusal | undefined {
  const owner = listOwner(snapshot, caller);
  if (!owner || !["outside", "node"].includes(peerFinder(snapshot)(server, "").kind)) return undefined;
  const isAskedByNode = refusesOtherNames(listOf(ALLOW_TO_LABEL, owner)) && !whyNamesOpenNothing(snapshot, owner);
  return isAskedByNode
    ? undefined
    : destinationRefusal(snapshot, caller, { address: server, port: DNS, isRecorded: true });
}
