/** Finds the addresses that this host's node announces although the host does not have them, as behind 1:1 NAT. */
import { networkInterfaces } from "node:os";
import { attempt } from "../async/attempt.js";
import { canonicalIp } from "../model/network/address.js";
import { ipv4Of } from "../model/network/nat.js";
import { type DockerSettings, readDockerSettings } from "./docker-state/settings.js";
import { MigrationFolder } from "./move/move-folder.js";
import { swarmFolderOf, type ThisHost } from "./this-host.js";

export interface ForeignTunnel extends Pick<DockerSettings, "advertiseAddr" | "dataPathAddr"> {
  readonly address: string;
}

/** Returns the address of Docker's tunnels with the settings that it comes from; undefined if it is the host's own. */
export function foreignTunnel(host: ThisHost): ForeignTunnel | undefined {
  const { advertiseAddr = "", dataPathAddr = "" } = dockerSettings(host) ?? {};
  const address = dataPathAddr || advertiseAddr.replace(/^\[|\]?:\d+$/g, "");
  return address === "" || isOwn(address) ? undefined : { address, advertiseAddr, dataPathAddr };
}

/**
 * Maps the advertised address of this host's manager to the one on which it listens. Not every router sends a packet
 * back to where it came from.
 */
export function ownManagerRoute(host: ThisHost): ReadonlyMap<string, string> {
  const { advertiseAddr = "", listenAddr = "" } = dockerSettings(host) ?? daemonSettings(host) ?? {};
  const advertised = ipv4Of(advertiseAddr);
  if (!advertised || isOwn(advertised) || listenAddr === "") return new Map();
  return new Map([[advertiseAddr, listenAddr.replace(/^(0\.0\.0\.0|\[::\]):/, "127.0.0.1:")]]);
}

/** The move itself reports a folder that cannot be read. */
function dockerSettings(host: ThisHost): DockerSettings | undefined {
  return host.side === "docker" ? attempt(() => readDockerSettings(swarmFolderOf(host))) : undefined;
}

/** Between the two sides, only the move's folder has the addresses. */
function daemonSettings({ daemon, side }: ThisHost): Pick<DockerSettings, "advertiseAddr" | "listenAddr"> | undefined {
  if (!daemon) return undefined;
  if (!side) return new MigrationFolder(daemon.stateDir).identity();
  return { advertiseAddr: daemon.nodeAddr, listenAddr: daemon.listenAddr ?? "" };
}

function isOwn(address: string): boolean {
  return Object.values(networkInterfaces()).some((all) => all?.some((one) => one.address === canonicalIp(address)));
}
