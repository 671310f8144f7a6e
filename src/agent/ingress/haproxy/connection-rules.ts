/** Writes the rules that a connection passes before its first request. This module is pure. */
import type { Paths } from "./paths.js";

export type Scheme = "http" | "https";

/** The common name of the certificate for a client that names no host, or an unknown one. */
export const PLACEHOLDER_NAME = "no-such-host";
/** Begins the names of the sockets at which a worker takes the requests that an old worker, or a gate, passes on. */
export const SUCCESSOR_SOCKET = "successor";

/**
 * A listed sender must begin with a header of the PROXY protocol, and nobody else can. All later rules find the
 * header's client in `src`. The header also replaces `dst`, which has to stay the node's own address for `listen`.
 */
export function proxyProtocolRules(paths: Paths): string {
  return `  tcp-request connection expect-proxy layer4 if { src,map_ip(${paths.maps.senders}) -m found }
  acl handed_over so_name -m beg ${SUCCESSOR_SOCKET}
.if version_atleast(2.6)
  tcp-request session set-dst fc_dst if { fc_rcvd_proxy } !handed_over
.else
  http-request set-dst ipv4(0.0.0.0) if { fc_rcvd_proxy } !handed_over
.endif
`;
}

/**
 * Many load balancers send no SNI, and check no certificate. HAProxy cannot apply `strict-sni` to some clients only,
 * so without it this rule closes the connections of the others, after their handshake.
 */
export function placeholderRule(paths: Paths): string {
  const isInFront = `{ fc_rcvd_proxy } || { src,map_ip(${paths.maps.trusted}) -m found }`;
  return `  tcp-request session reject unless !{ ssl_f_s_dn(CN) -m str ${PLACEHOLDER_NAME} } || ${isInFront}\n`;
}
