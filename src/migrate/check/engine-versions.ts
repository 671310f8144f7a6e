/** What depends on the version of a Docker Engine. The module is pure. */

/** The newest Docker Engine whose messages were compared with ours, field by field. */
export const KNOWN_ENGINE = "29.10";
/** From this version on, the routing mesh publishes its ports as a container does, also through docker-proxy. */
export const ORDINARY_MESH_PORTS = "29.8";
/** From this version on, Swarm mode runs with the nftables backend without the feature `swarm-nftables`. */
export const SWARM_WITH_NFTABLES = "29.10";

/** Compares the major and minor numbers. A version that has none is the oldest. */
export function isNewerEngine(version: string, than: string): boolean {
  return rank(version) > rank(than);
}

export function isEngineAtLeast(version: string, wanted: string): boolean {
  return !isNewerEngine(wanted, version);
}

function rank(version: string): number {
  const [major = 0, minor = 0] = version.split(".").map((part) => Number.parseInt(part, 10) || 0);
  return major * 1000 + minor;
}
