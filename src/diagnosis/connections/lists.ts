/** Words the refusals of a service's lists, and judges its clients. Destinations are in destinations.ts. It is pure. */

import type { Node, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { PRE_START_OF_LABEL } from "../../model/hooks/pre-start.js";
import { outerAddress } from "../../model/labels/node-labels.js";
import { stackOf } from "../../model/labels/stack-labels.js";
import { scopeOf } from "../../model/network/address.js";
import {
  ALLOW_FROM_LABEL,
  type AllowLabel,
  type AllowList,
  allowsClient,
  clientsOf,
  readAllowList,
  scopeText,
  type TransportPort,
} from "../../model/network/allow-lists.js";
import { enforcedClients, unpublishedScopes } from "../../model/network/list-ports.js";
import { addressesOf } from "../../model/network/node-addresses.js";
import { asEnforced, hasDefaultAt, PRIVATE_CLIENTS } from "../../model/network/private-ports.js";
import { ownerName } from "../../model/sidecars.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { tsctl } from "../wording.js";
import { endText } from "./calls.js";

/** The limit on the entries of a list that a message shows. */
const MAX_ENTRIES = 3;

export interface ListRefusal {
  readonly found: string;
  readonly remedy: string;
  /** The parts of a remedy that adds to the list: its command, and what else to do, which may be nothing. */
  readonly command?: string;
  readonly note?: string;
  /** Whether the list allows nothing because it cannot be read. */
  readonly isMistake?: boolean;
}

/** Returns a service with the default for a database's ports. The functions that judge clients take this form. */
export function enforcedIn({ tasksByService, nodes }: ClusterSnapshot, service: Service): Service {
  return asEnforced(service, tasksByService.get(service.id) ?? [], nodes.values());
}

/** Whether a port is closed to the clients that its service does not list. */
export function hasClientList(service: Service, port: TransportPort): boolean {
  return listedClients(service, port) !== undefined;
}

/** @returns undefined for a port that is open to all */
export function listedClients(service: Service, port: TransportPort): ReturnType<typeof clientsOf> {
  return clientsOf(listOf(ALLOW_FROM_LABEL, service), port);
}

export function clientRefusal(service: Service, port: TransportPort, client: string): ListRefusal | undefined {
  const list = listOf(ALLOW_FROM_LABEL, service);
  if (allowsClient(list, port, client)) return undefined;
  if (hasDefaultAt(service, port) && !list?.problem) {
    return {
      found: `service ${serviceName(service)} is a database, so its port ${port.port} admits only ${PRIVATE_CLIENTS}`,
      remedy: `to allow ${client}, list it in the label ${ALLOW_FROM_LABEL} with all other clients of the port`,
    };
  }
  return refusal(
    ALLOW_FROM_LABEL,
    service,
    `${client} on port ${port.port}`,
    endText(client, port.port, port.protocol),
  );
}

/** Returns the addresses with which a node and its tasks may call another node: the usual one first. */
export function callingAddresses(node: Node, isIpv6: boolean): readonly string[] {
  const all = [outerAddress(node), ...addressesOf(node)];
  return all.filter((address) => address.includes(":") === isIpv6 && scopeOf(address) === "global");
}

/** @param what the client or destination, in words @param entry one that would allow it */
export function refusal(label: AllowLabel, service: Service, what: string, entry: string): ListRefusal {
  const { entries, problem } = listOf(label, service)!;
  const name = serviceName(service);
  if (problem)
    return {
      found: `the allow list of ${name} is invalid, and allows nothing: ${problem}`,
      remedy: `correct that label of ${name}`,
      isMistake: true,
    };
  const shown = entries.slice(0, MAX_ENTRIES).map(({ text }) => text);
  const value = `${shown.join()}${entries.length > shown.length ? ",…" : ""}`;
  return {
    found: `service ${name} has the label ${label}=${value}, which does not allow ${what}`,
    ...allowing(label, service, entry),
  };
}

/** Says how to add entries to a list. The next deployment of a stack would undo the command alone. */
export function allowing(label: AllowLabel, service: Service, entries: string): Omit<ListRefusal, "found"> {
  const command = tsctl(`service update --${label.replace("tswarm.", "")}-add`, entries, serviceName(service));
  const note = stackOf(service) === undefined ? "" : `also add ${entries} to ${label} in the Compose file`;
  return { remedy: `to allow it: ${command}${note && ` (${note})`}`, command, note };
}

/** A sidecar has the list of its owner, and so has the job of a service's pre-start steps. */
export function listOwner(snapshot: ClusterSnapshot, service: Service | undefined): Service | undefined {
  return stepOwner(snapshot, service) ?? sandboxOwner(snapshot, service);
}

/** Returns the service whose pre-start steps a job runs; undefined for every other service. */
export function stepOwner({ services }: ClusterSnapshot, job: Service | undefined): Service | undefined {
  return services.get(job?.spec?.annotations?.labels[PRE_START_OF_LABEL] ?? "");
}

/** Returns the service for which nodes record a caller's refusals. A pre-start step has a sandbox of its own. */
export function sandboxOwner({ services }: ClusterSnapshot, service: Service | undefined): Service | undefined {
  const name = ownerName(service?.spec?.task);
  return name === undefined ? service : [...services.values()].find((one) => serviceName(one) === name);
}

export function listOf(label: AllowLabel, service: Service | undefined): AllowList | undefined {
  const [wrong] = label === ALLOW_FROM_LABEL ? unpublishedScopes(service?.spec) : [];
  const text = label === ALLOW_FROM_LABEL ? enforcedClients(service?.spec) : service?.spec?.annotations?.labels[label];
  if (!wrong) return text === undefined ? undefined : readAllowList(label, text);
  return { ...readAllowList(label, "none"), problem: `label ${label}: port ${scopeText(wrong)} is not published` };
}
