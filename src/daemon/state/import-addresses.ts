/** Chooses the addresses of a node that is imported from Docker: those that were asked for, else Docker's where they fit this host. Pure. */
import type { DockerSettings } from "../../migrate/docker-state/settings.js";
import { mayBeTranslated } from "../../model/network/nat.js";
import {
  addressesToInit,
  formatHostPort,
  isUnspecified,
  type NodeAddresses,
  parseHostPort,
  type RequestedAddresses,
} from "../addresses/choose.js";
import type { HostInterface } from "../addresses/interfaces.js";

export interface ImportedAddresses extends NodeAddresses {
  readonly advertise: string;
  /** Docker's addresses that are not used because this host does not have them. */
  readonly dropped: readonly string[];
}

/** @param docker what Docker had; `advertiseAddr` is that of the Raft member where the settings have none @throws AddressError */
export function importedAddresses(
  docker: Omit<DockerSettings, "managers">,
  requested: RequestedAddresses,
  interfaces: readonly HostInterface[],
): ImportedAddresses {
  const hostOf = (address: string) => parseHostPort(address)?.host ?? address;
  const isOwn = (address: string) => interfaces.some(({ addresses }) => addresses.includes(hostOf(address)));
  const dropped = new Set<string>();
  const kept = (address: string, fits = isOwn(address)) => {
    if (address !== "" && !fits) dropped.add(hostOf(address));
    return fits ? address : "";
  };
  const { listenAddr, advertiseAddr, dataPathAddr, localAddr } = docker;
  const port = parseHostPort(listenAddr)?.port;
  const anywhere = port === undefined ? "" : formatHostPort("0.0.0.0", port);
  const listen =
    requested.listen || kept(listenAddr, isOwn(listenAddr) || isUnspecified(hostOf(listenAddr))) || anywhere;
  // Another listening port changes the advertised one. An advertised address may be that of a router in front of the same host.
  const advertised = requested.listen ? hostOf(advertiseAddr) : advertiseAddr;
  const isListenedElsewhere = requested.listen && !isUnspecified(hostOf(requested.listen));
  const advertise =
    requested.advertise || (isListenedElsewhere ? "" : kept(advertised, isOwn(advertised) || isOwn(localAddr)));
  const isTranslated = isOwn(localAddr) && mayBeTranslated(dataPathAddr, advertise);
  const dataPath = requested.dataPath || kept(dataPathAddr, isOwn(dataPathAddr) || isTranslated);
  const chosen = addressesToInit({ listen, advertise, dataPath }, interfaces);
  return { ...chosen, advertise: chosen.advertise!, dropped: [...dropped] };
}
