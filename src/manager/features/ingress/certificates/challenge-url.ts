/** Fetches a challenge as a CA would, at every address of a name. A failure here is free, whereas the CA allows five in an hour. */

import { isIP, isIPv6 } from "node:net";
import type { Node } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import {
  CertificateCause as Cause,
  type CertificateProblem,
  type ProxyChallenge,
} from "../../../../api/generated/tswarm/v1/ingress.js";
import type { HttpAnswer } from "../../../../http/exchange.js";
import { type LookUp, LookUpError } from "../../../../http/look-up.js";
import { httpRequest, NoAnswerError } from "../../../../http/timed-request.js";
import { oneLine } from "../../../../log/one-line.js";
import { outerAddress } from "../../../../model/labels/node-labels.js";
import { isOnHost, visitorAddress } from "../../../../model/network/visitor-address.js";
import { problemOf } from "./problems.js";
import type { RecordTarget } from "./record-target.js";

export interface UrlTest {
  readonly host: string;
  /** A challenge that only this cluster answers. */
  readonly probe: ProxyChallenge;
  /** The nodes that run a proxy. */
  readonly proxies: readonly Node[];
  readonly target: RecordTarget;
  /** Whether one good address makes up for others that take no connection, as those of a node that is down. */
  readonly isLenient: boolean;
  readonly lookUp: LookUp;
  readonly httpPort: number;
  /** Of each request. */
  readonly timeoutMs?: number;
  readonly signal: AbortSignal;
}

export type UrlOutcome =
  | { readonly kind: "answered" }
  /** This manager has no IPv6. */
  | { readonly kind: "untested" }
  /** "redirected" is a failure after a redirect to HTTPS, as a CDN makes. */
  | { readonly kind: "closed" | "other" | "redirected"; readonly address: string; readonly detail: string };

const TIMEOUT_MS = 5000;
const MAX_ANSWER_BYTES = 1024;
const MAX_ADDRESSES = 32;
const MAX_REDIRECTS = 5;
const MAX_DETAIL_LENGTH = 150;
const REDIRECTS: readonly number[] = [301, 302, 303, 307, 308];
const CHALLENGES = "/.well-known/acme-challenge/";
const BY_DNS = "'tsctl ingress enable --dns-provider'";
const OTHER_PROGRAM = "stop the other program on port 80 of that node";
const FORWARD = "forward port 80 of that address to the proxy node, and stop any other program on that port";
const NO_IPV6: readonly string[] = ["ENETUNREACH", "EADDRNOTAVAIL", "EAFNOSUPPORT"];

/** @returns undefined when the CA can be asked @throws the signal's reason */
export async function testUrl(test: UrlTest): Promise<CertificateProblem | undefined> {
  let addresses: readonly string[];
  try {
    addresses = await test.lookUp(test.host, test.signal);
  } catch (error) {
    if (!(error instanceof LookUpError)) throw error;
    const remedy = error.isAbsent
      ? [`add an A or AAAA record that leads to ${test.target.text}`, ...test.target.unknown].join("; ")
      : "check the name's DNS zone, and /etc/resolv.conf on the leader";
    return problemOf(Cause.CERTIFICATE_NO_ADDRESS, error.message, remedy);
  }
  return judge(test, await Promise.all(addresses.slice(0, MAX_ADDRESSES).map((address) => fetchAt(address, test))));
}

/** Names the problem that the findings at all addresses amount to. It is pure. */
export function judge(
  { host, proxies, target, isLenient }: Pick<UrlTest, "host" | "proxies" | "target" | "isLenient">,
  findings: readonly UrlOutcome[],
): CertificateProblem | undefined {
  const failures = findings.filter((finding) => "address" in finding);
  const failure = failures.find(({ kind }) => kind !== "closed") ?? failures[0];
  if (!failure) return undefined;
  const { kind, address, detail } = failure;
  const isProxy = proxies.some((node) => address === outerAddress(node) || isOnHost(node, address));
  // The record is right, but a router or the provider stands between this address and the node.
  const isForwarded = !isProxy && proxies.some((node) => address === visitorAddress(node));
  const isPartial = findings.some((finding) => finding.kind === "answered");
  const record = `the ${isIPv6(address) ? "AAAA" : "A"} record`;
  const hasOtherFamily = target.addresses.length > 0 && target.addresses.every((one) => isIP(one) !== isIP(address));
  const point = hasOtherFamily ? `remove ${record}, and point the name` : `point ${record}`;
  const correct = isPartial ? `correct or remove ${record}` : `${point} at ${target.text}`;
  const withUnknown = (advice: string): string => [advice, ...(isPartial ? [] : target.unknown)].join("; ");
  const ofNode = isProxy ? OTHER_PROGRAM : isForwarded ? FORWARD : undefined;
  const passOn = `let it pass ${CHALLENGES} on to the proxy nodes`;
  if (kind === "redirected" && !isPartial) {
    const text = `${host} points to ${address}, which redirects the CA's challenge to HTTPS, where it fails (${detail})`;
    const remedy = `if that is a CDN, ${passOn}, or use ${BY_DNS}; the CDN must either not redirect that path, or not check the proxy nodes' certificate; if it is not a CDN, ${correct}`;
    return problemOf(Cause.CERTIFICATE_POINTS_ELSEWHERE, text, ofNode ?? withUnknown(remedy));
  }
  if (kind !== "closed") {
    const text = `${host} points to ${address}, where something other than this cluster answers (${detail})`;
    const remedy = ofNode ?? withUnknown(isPartial ? correct : `${correct}; if that is a CDN, ${passOn}`);
    return problemOf(Cause.CERTIFICATE_POINTS_ELSEWHERE, text, remedy);
  }
  if (isLenient && isPartial) return undefined;
  const text = `port 80 of ${host} is closed at ${address} (${detail})`;
  const hairpin = isPartial
    ? ""
    : "; behind a router without hairpin NAT, use 'tsctl ingress enable --skip-url-test'; for a private host, use --dns-provider";
  const remedy = isProxy
    ? "open port 80 in that node's firewall, and check that its HTTPS proxy runs"
    : isForwarded
      ? `open port 80 in the firewalls of the node and its provider, or forward it in the router${hairpin}`
      : withUnknown(`open or forward port 80 there, or ${correct}${hairpin}`);
  return problemOf(Cause.CERTIFICATE_PORT_CLOSED, text, remedy);
}

async function fetchAt(address: string, test: UrlTest): Promise<UrlOutcome> {
  const { host, probe, lookUp, httpPort, timeoutMs = TIMEOUT_MS, signal } = test;
  const limits = { timeoutMs, maxBytes: MAX_ANSWER_BYTES };
  const pinned: LookUp = async (name, ended) => (name === host ? [address] : lookUp(name, ended));
  let url = new URL(`http://${host}:${httpPort}${CHALLENGES}${probe.token}`);
  const other = (detail: string): UrlOutcome => {
    const kind = url.protocol === "https:" ? "redirected" : "other";
    return { kind, address, detail: oneLine(detail, MAX_DETAIL_LENGTH) };
  };
  for (let redirects = 0; redirects <= MAX_REDIRECTS; redirects++) {
    let answer: HttpAnswer;
    try {
      // A CA checks no certificate here either: the name may have none yet.
      answer = await httpRequest({ ...limits, url, lookUp: pinned, acceptsAnyCertificate: true, signal });
    } catch (error) {
      if (!(error instanceof NoAnswerError)) throw error;
      if (redirects > 0) return other(`a redirect to ${url.origin}: ${error.message}`);
      if (error.code.startsWith("HPE_")) return other("not HTTP");
      if (isIPv6(address) && NO_IPV6.includes(error.code)) return { kind: "untested" };
      return { kind: "closed", address, detail: error.message };
    }
    const { status, headers, body } = answer;
    if (status === 200 && body.trimEnd() === probe.answer) return { kind: "answered" };
    if (!REDIRECTS.includes(status) || headers.location === undefined) {
      return other(`HTTP status ${status}${headers.server ? ` from ${headers.server}` : ""}`);
    }
    const next = URL.canParse(headers.location, url.href) ? new URL(headers.location, url) : undefined;
    if (!next || !isFollowed(next, httpPort)) return other(`a redirect to ${headers.location}`);
    url = next;
  }
  return other("too many redirects");
}

/** Let's Encrypt follows redirects only to names, and only to the ports of HTTP and HTTPS. */
function isFollowed({ protocol, hostname, port, username }: URL, httpPort: number): boolean {
  const isName = isIP(hostname) === 0 && !hostname.startsWith("[");
  return /^https?:$/.test(protocol) && isName && username === "" && (port === "" || Number(port) === httpPort);
}
