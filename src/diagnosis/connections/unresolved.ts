/** Says when a service's list of destinations keeps it from its name servers. This module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { ALLOW_TO_LABEL, type TransportPort } from "../../model/network/allow-lists.js";
import { listedNames, patternsFor, refusesOtherNames } from "../../model/network/listed-names.js";
import { readWorkload } from "../../model/workload.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { destinationRefusal } from "./destinations.js";
import { allowing, type ListRefusal, listOf, listOwner, refusal } from "./lists.js";
import { isListable, nameEntries, namesText, whyNamesOpenNothing } from "./outside-names.js";
import { peerFinder } from "./peers.js";

const DNS: TransportPort = { protocol: "udp", port: 53 };

/**
 * Explains why a service's query for an outside name gets to no name server.
 * @param ports the TCP ports that the caller wants, if they are known
 */
export function nameRefusal(
  snapshot: ClusterSnapshot,
  caller: Service | undefined,
  name: string,
  ports: readonly number[] = [],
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
  const ofServer = refusals.includes(undefined) ? undefined : refusals[0];
  const isNameEnough = listedNames(list).length > 0 && isListable(name) && !whyNamesOpenNothing(snapshot, owner);
  if (!ofServer || !isNameEnough) return ofServer;
  return {
    found: `${ALLOW_TO_LABEL} of ${serviceName(owner)} lists neither ${name} nor the name server ${nameservers[0]}; an entry for the name is enough, since the node looks up listed names`,
    ...allowing(ALLOW_TO_LABEL, owner, nameEntries(name, ports)),
  };
}

/**
 * Explains why no search domain completes a name without a dot. The refusal has no command if no domain is known.
 * @param ports the TCP ports that the caller wants, if they are known
 * @param reported the task's search domains as its node has them. Only those in the service's settings are known
 * otherwise
 */
export function completionRefusal(
  snapshot: ClusterSnapshot,
  caller: Service | undefined,
  name: string,
  ports: readonly number[] = [],
  reported: readonly string[] = [],
): ListRefusal | undefined {
  const owner = listOwner(snapshot, caller);
  const list = listOf(ALLOW_TO_LABEL, owner);
  if (!owner || listedNames(list).length === 0 || name.includes(".")) return undefined;
  const domains = reported.length > 0 ? reported : readWorkload(owner.spec?.task).settings.dns.search;
  const refused = domains
    .map((domain) => `${name}.${domain.toLowerCase().replace(/\.$/, "")}`)
    .filter((full) => isListable(full) && patternsFor(list, full).length === 0)
    .filter((full) => refusesOtherNames(list) || nameRefusal(snapshot, caller, full));
  const found = `a DNS search domain is appended to ${name} only if the full name is listed in ${ALLOW_TO_LABEL} of ${serviceName(owner)}`;
  if (refused.length > 0) {
    const { remedy, ...parts } = allowing(ALLOW_TO_LABEL, owner, nameEntries(refused[0]!, ports));
    return {
      found: `${found}; that label does not list ${namesText(refused)}`,
      remedy: `if ${name} means ${refused[0]}, then ${remedy}`,
      ...parts,
    };
  }
  if (domains.length > 0 || !refusesOtherNames(list)) return undefined;
  return { found, remedy: `if ${name} is an outside host, add its full name to that list` };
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
