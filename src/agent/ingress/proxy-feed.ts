/** Puts together what the leader sends a proxy node over one link. This module is pure. */
import type { ProxyUpdate } from "../../api/generated/tswarm/v1/ingress.js";
import { withoutDisguise } from "./disguised-routes.js";
import type { ProxySettings } from "./wanted.js";

export interface ReceivedConfig {
  readonly revision: number;
  /** Undefined when the node is to run no proxy. */
  readonly settings: ProxySettings | undefined;
}

/** The limit on certificates that wait for their config. It is far above any cluster's number of host names. */
const MAX_CERTIFICATES = 100_000;

export class ProxyFeed {
  #certificates = new Map<string, Uint8Array>();

  /** @returns the config that the update completes; undefined for one that has only certificates */
  take({ certificates, config }: ProxyUpdate): ReceivedConfig | undefined {
    for (const { id, pem } of certificates) {
      // A copy, since the decoded bytes would keep the whole message in memory.
      if (this.#certificates.size < MAX_CERTIFICATES) this.#certificates.set(id, Uint8Array.from(pem));
    }
    if (!config) return undefined;
    const { revision, isEnabled, trustedProxies, challenges, passwordFiles } = config;
    // COMPAT(0.7.0): its leader sends some routes in disguise.
    const routes = withoutDisguise(config.routes);
    const hosts = new Map<string, string>();
    const named = new Map<string, Uint8Array>();
    for (const { host, certificateId } of isEnabled ? config.hosts : []) {
      const pem = this.#certificates.get(certificateId);
      if (!pem) continue;
      hosts.set(host, certificateId);
      named.set(certificateId, pem);
    }
    this.#certificates = new Map(named);
    const settings = { trustedProxies, routes, challenges, passwordFiles, hosts, certificates: named };
    const { accessLog, proxyProtocol } = config;
    const optional = { ...(accessLog && { accessLog }), ...(proxyProtocol && { senders: proxyProtocol.senders }) };
    return { revision, settings: isEnabled ? { ...settings, ...optional } : undefined };
  }
}
