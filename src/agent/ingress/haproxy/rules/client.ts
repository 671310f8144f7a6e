/** Finds out who has sent a request. This module is pure. */
import type { Paths } from "../paths.js";

export const CLIENT_VARIABLE = "txn.client";
/** How many trusted proxies may stand in a row. */
const MAX_HOPS = 4;

/**
 * Sets the variable to the last entry of X-Forwarded-For that is no trusted proxy's; the frontend must have appended the peer's address. If that entry
 * is no address, or too far back, the client is 0.0.0.0: it must not pass for the proxy before it.
 */
export function clientRules(paths: Paths): string[] {
  const set = (value: string): string => `http-request set-var(${CLIENT_VARIABLE}) ${value}`;
  const entry = (hop: number): string => `req.hdr_ip(x-forwarded-for,-${hop + 1})`;
  const isTrusted = (hop: number): string => `{ ${entry(hop)},map_ip(${paths.maps.trusted}) -m found }`;
  const hops = Array.from({ length: MAX_HOPS + 1 }, (_, hop) => hop);
  return [
    set(entry(0)),
    `http-request set-var(txn.relay) var(${CLIENT_VARIABLE}),map_ip(${paths.maps.trusted})`,
    "acl relayed var(txn.relay) -m found",
    ...hops.flatMap((hop) => {
      const condition = ["if relayed", ...hops.slice(1, hop + 1).map(isTrusted)].join(" ");
      const unknown = `${set("ipv4(0.0.0.0)")} ${condition} { req.hdr_cnt(x-forwarded-for) gt ${hop + 1} }`;
      return hop < MAX_HOPS ? [unknown, `${set(entry(hop + 1))} ${condition}`] : [unknown];
    }),
    // A proxy may write an IPv4 address in this way. HAProxy 3.0 would also make one of an address in 2002::/16.
    `${set(`var(${CLIENT_VARIABLE}),regsub(^::ffff:,),ipmask(32,128)`)} if relayed { var(${CLIENT_VARIABLE}) -m beg ::ffff: }`,
  ];
}

/** It looks at the connection, which no header can change. */
export function trustedOnlyRule(paths: Paths): string {
  const answer = 'status 403 content-type text/plain string "403 This route admits only trusted proxies\\n"';
  return `http-request return ${answer} unless { src,map_ip(${paths.maps.trusted}) -m found }`;
}
