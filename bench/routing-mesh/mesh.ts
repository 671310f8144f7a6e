/** The paths that are measured, and what every side provides for them. */
import { Cluster } from "../../scripts/fabric/cluster.js";
import type { Encryption } from "../../src/model/encryption/network-encryption.js";
import type { Call } from "./traffic.js";

/**
 * In the order in which a side sets them up.
 * - remote: a client outside the cluster calls the published port at the first host, and the task runs on the second
 * - local: it calls the port at the second host
 * - listed: as remote, with 10,000 prefixes in the list of clients
 * - vip: a task on the first host calls the virtual IP of one on the second
 * - large: as remote, with the rules of 50 nodes and 30 ports
 * - preferring: as remote, but each of three hosts has a task, and the service prefers the called node
 * - ipsec, wireguard: as vip, on a network with that encryption
 */
export const PATHS = ["remote", "local", "listed", "vip", "large", "preferring", "ipsec", "wireguard"] as const;
export type Path = (typeof PATHS)[number];

/** The paths from one task to another. Each has a network of its own, which is named after it. */
export type InnerPath = "vip" | Encryption;

export function isInner(path: Path): path is InnerPath {
  return path === "vip" || path === "ipsec" || path === "wireguard";
}

export const HOSTS = ["host1", "host2", "host3"] as const;
const LIMIT_MS = 600_000;

export interface Mesh {
  readonly cluster: Cluster;
  begin(): Promise<void>;
  /** Sets a path up, and waits until it answers. Paths are asked for in the order of {@link PATHS}. */
  open(path: Path): Promise<Call>;
  remove(): Promise<void>;
}

/** Creates the hosts that the paths need, and the client. @param build another version of tswarm */
export function prepareHosts(tag: string, paths: readonly Path[], build?: string): Cluster {
  return Cluster.prepare({
    tag,
    hosts: paths.includes("preferring") ? HOSTS : HOSTS.slice(0, 2),
    clients: ["client"],
    isClientInLan: true,
    engines: {},
    timeoutMs: LIMIT_MS,
    build,
  });
}
