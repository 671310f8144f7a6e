/** Says what the host names in a list of destinations mean for the look-ups of a service. This module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { isListed, scopeOf } from "../../model/network/address.js";
import { ALLOW_TO_LABEL } from "../../model/network/allow-lists.js";
import { patternsFor, refusesOtherNames } from "../../model/network/listed-names.js";
import { isWildcard, namePattern } from "../../model/network/name-patterns.js";
import { RESOLVER_ADDRESS } from "../../model/network/resolver-address.js";
import { mayAdministerNetwork, readHostPrivileges } from "../../model/privileges/host-privileges.js";
import { serviceNetworks } from "../../model/service-spec.js";
import { firstFew } from "../../model/text/format.js";
import { containerOf, readWorkload } from "../../model/workload.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { endText } from "./calls.js";
import { allowing, type ListRefusal, listOf, listOwner, stepOwner } from "./lists.js";
import { namedPorts } from "./settings.js";

/** A command adds no name that its sentence does not show. */
const MAX_NAMED = 3;
/** The names that Docker Desktop gives its host. */
export const DESKTOP_NAME = /^(?:host|gateway)\.docker\.internal$|^docker\.for\.\w+\.(?:localhost|host\.internal)$/;

/** Whether the resolver refuses a name. @param name in lower case and without a final dot */
export function isUnlistedName(snapshot: ClusterSnapshot, caller: Service | undefined, name: string): boolean {
  const list = listOf(ALLOW_TO_LABEL, listOwner(snapshot, caller));
  const isOutside = name.replace(/^tasks\./, "").includes(".");
  return isOutside && refusesOtherNames(list) && patternsFor(list, name).length === 0;
}

/** Whether a text that a task has chosen is an entry for that one name. `*.com` and `a.example,public` are more. */
export function isListable(name: string): boolean {
  return namePattern(name) === name && !isWildcard(name);
}

/**
 * @param names some for which {@link isUnlistedName} holds, the most important first
 * @param port the TCP port that the caller wants; by default, those that stand beside the names in its settings
 */
export function lookUpRefusal(
  snapshot: ClusterSnapshot,
  caller: Service,
  names: readonly string[],
  port?: number,
): ListRefusal {
  const ofStep = stepOwner(snapshot, caller);
  const who = ofStep ? `a pre-start step of ${serviceName(ofStep)}` : serviceName(caller);
  const found = `${who} asked for ${namesText(names)}, which ${ALLOW_TO_LABEL} does not list`;
  const named = names.slice(0, MAX_NAMED);
  const entries = named
    .filter((name) => isListable(name) && !DESKTOP_NAME.test(name))
    .map((name) => nameEntries(name, port ? [port] : portsBeside(caller, name)));
  if (entries.length > 0) return { found, ...allowing(ALLOW_TO_LABEL, listOwner(snapshot, caller)!, entries.join()) };
  const desktop = named.find((name) => DESKTOP_NAME.test(name));
  const remedy = desktop
    ? `to connect to the node, add the extra host ${desktop}:host-gateway, and add host-gateway:PORT to the list`
    : "that is not a valid host name, so look at the program's settings";
  return { found, remedy };
}

/** Returns the ports that stand beside a name in a service's variables and arguments. */
export function portsBeside(caller: Service, name: string): readonly number[] {
  return [...new Set(namedPorts(caller).flatMap(({ host, port }) => (host === name ? port : [])))];
}

/** Writes the entries that allow some TCP ports of a name, or all ports if none is known. */
export function nameEntries(name: string, ports: readonly number[]): string {
  return ports.map((port) => endText(name, port)).join() || name;
}

/** Quotes what is no host name, so that it cannot pass for a part of the sentence. */
export function namesText(names: readonly string[]): string {
  return firstFew(
    names.map((name) => (isListable(name) ? name : JSON.stringify(name))),
    MAX_NAMED,
  );
}

/** Returns the end of a sentence for a service whose tasks could write the answers to their own queries. */
export function whyNamesOpenNothing(snapshot: ClusterSnapshot, { spec }: Service): string | undefined {
  const { capabilityAdd, dns } = readWorkload(spec?.task).settings;
  const { privileged, privilegedHook = false } = readHostPrivileges(containerOf(spec?.task)?.labels ?? {});
  if (mayAdministerNetwork(privileged || privilegedHook, capabilityAdd)) {
    return "it has the capability NET_ADMIN, with which it could forge DNS answers";
  }
  const servers = dns.nameservers.filter((one) => one !== RESOLVER_ADDRESS);
  const networks = serviceNetworks(spec).flatMap(({ target }) => snapshot.networks.get(target) ?? []);
  const subnets = networks.flatMap(({ ipam }) => ipam?.configs.map(({ subnet }) => subnet) ?? []);
  if (servers.length === 0 || !servers.every((one) => scopeOf(one) === "host" || isListed(one, subnets)))
    return undefined;
  return `all of its name servers are in the task itself or on the task's networks (${nameList(servers)})`;
}
