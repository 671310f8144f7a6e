/** Names the roles of client certificates, by which managers and clients recognize them. */

/** The organizational units of people's certificates. They are not nodes; a manager lets them either read or also change the cluster. */
export const CLIENT_UNIT = { full: "swarm-client", readOnly: "swarm-reader" } as const;
/** The unit of a client certificate that may only deploy images. Docker does not know it, and so refuses such a certificate. */
export const LIMITED_UNIT = "swarm-pipeline";

export function isClientUnit(unit: string | undefined): boolean {
  return unit === CLIENT_UNIT.full || unit === CLIENT_UNIT.readOnly || unit === LIMITED_UNIT;
}
