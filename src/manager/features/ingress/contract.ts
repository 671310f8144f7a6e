/** What the leader's two halves of the ingress need of each other: the one that has the certificates, and the one that feeds the proxies. */
import type { Node } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { CertificateStatus, ProxyCertificate, ProxyChallenge } from "../../../api/generated/tswarm/v1/ingress.js";

export interface Certificates {
  /** Returns the certificate of each routed host that has one, and a self-signed one for those that wait for an HTTP-01 challenge. */
  served(): ReadonlyMap<string, ProxyCertificate>;
  /** Returns the challenges that the proxies have to answer now. */
  challenges(): readonly ProxyChallenge[];
  statuses(): readonly CertificateStatus[];
  /** Returns the root of the private CA in PEM; empty while there is none. */
  privateRoot(): string;
  /** Calls the listener when what is served or answered may have changed. */
  onChange(listener: () => void): void;
}

export interface Proxies {
  /**
   * Waits until every proxy that the leader can reach answers the challenge. Proxies that do not confirm it within some seconds are given up.
   * @returns the number of proxies that answer it
   */
  untilAnswered(token: string, signal: AbortSignal): Promise<number>;
  /** Returns the nodes that run a proxy. */
  nodes(): readonly Node[];
}
