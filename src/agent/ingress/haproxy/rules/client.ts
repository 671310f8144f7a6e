/** Finds out who has sent a request. This module is pure. */
import type { Paths } from "../paths.js";

export const CLIENT_VARIABLE = "txn.client";
/** How many trusted proxies may stand in a row. */
const MAX_HOPS = 4;

/** Sets the variable to the last address of X-Forwarded-For that is no trusted proxy's. The frontend must have appended the peer's. */
export function clientRules(paths: Paths): string[] {
  const entry = (hop: number): string => `req.hdr_ip(x-forwarded-for,-${hop + 1})`;
  const isTrusted = (hop: number): string => `{ ${entry(hop)},map_ip(${paths.maps.trusted}) -m found }`;
  const hops = Array.from({ length: MAX_HOPS }, (_, hop) => hop);
  return [
    `http-request set-var(${CLIENT_VARIABLE}) ${entry(0)}`,
    ...hops.map((hop) => {
      const nearer = hops.slice(0, hop + 1).map(isTrusted);
      return `http-request set-var(${CLIENT_VARIABLE}) ${entry(hop + 1)} if ${nearer.join(" ")}`;
    }),
  ];
}
