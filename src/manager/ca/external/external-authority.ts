/** External authorities hold the key of the cluster's root outside of the cluster, and speak CFSSL's protocol. They are asked in turn. */
import { Agent } from "node:https";
import type { Cluster } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ExternalCA } from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { Clock } from "../../../async/clock.js";
import { mapConcurrently } from "../../../async/map-concurrently.js";
import type { NodeCertificate } from "../../../security/node-certificate/node-certificate.js";
import { requestForRoot } from "../../../security/pki/csr.js";
import { parseCertificatePem } from "../../../security/pki/parse-certificate.js";
import type { CertifiedKey } from "../../../security/pki/private-key.js";
import { authoritiesFor, type SigningRequest, type SigningResult, signingRoot, trustedRoots } from "../cluster-root.js";
import type { ExternalSigner } from "../cluster-signer.js";
import { checkCrossSigned, checkLeaf } from "./answer-check.js";
import { AuthorityError, crossSignRequest, leafRequest, readAnswer } from "./cfssl-protocol.js";
import { post } from "./https-post.js";
import { probeTls } from "./tls-probe.js";

export interface ExternalAuthorityOptions {
  readonly clock: Clock;
  /** Returns the certificate that this manager presents to authorities. */
  readonly own: () => NodeCertificate | undefined;
}

/** The number of concurrent requests to each external CA. It hides the latency of round trips without flooding the CA when many nodes join. */
const CONCURRENCY = 8;

export class ExternalAuthority implements ExternalSigner {
  readonly #options: ExternalAuthorityOptions;
  readonly #agent = new Agent({ keepAlive: true, maxSockets: CONCURRENCY });

  constructor(options: ExternalAuthorityOptions) {
    this.#options = options;
  }

  /** Closes idle connections. */
  stop(): void {
    this.#agent.destroy();
  }

  async sign(cluster: Cluster, requests: readonly SigningRequest[]): Promise<readonly SigningResult[]> {
    const rootCa = cluster.rootCa!;
    const { certificatePem, intermediatesPem } = signingRoot(rootCa);
    const urls = authoritiesFor(certificatePem, cluster.spec?.caConfig, rootCa).map(({ url }) => url);
    const signOne = async (request: SigningRequest): Promise<SigningResult> => {
      try {
        const leaf = await this.#ask(urls, trustedRoots(rootCa), leafRequest(request, cluster.id), (pem) =>
          checkLeaf(pem, { request, clusterId: cluster.id, rootPem: certificatePem, nowMs: this.#options.clock.now() }),
        );
        return { kind: "signed", chainPem: leaf + (intermediatesPem ?? "") };
      } catch (error) {
        if (error instanceof AuthorityError) return { kind: "failed", reason: error.message };
        throw error;
      }
    };
    return mapConcurrently(requests, CONCURRENCY, signOne);
  }

  /**
   * Lets the present root, whose key is outside of the cluster, sign the next one.
   * @returns the signed certificate as PEM @throws AuthorityError
   */
  crossSign(next: CertifiedKey, authorities: readonly ExternalCA[], presentRootPem: string): Promise<string> {
    const body = crossSignRequest(requestForRoot(next), parseCertificatePem(next.certificatePem).subject);
    const urls = authorities.map(({ url }) => url);
    return this.#ask(urls, presentRootPem, body, (pem) => checkCrossSigned(pem, next.certificatePem, presentRootPem));
  }

  /** Returns whether an authority listens there, presents a certificate that leads to the root, and accepts this manager's. */
  async isReachable({ url }: ExternalCA, rootPem: string): Promise<boolean> {
    const { clock, own } = this.#options;
    return probeTls({ url, rootsPem: rootPem, own: own(), clock });
  }

  /** Asks the authorities in turn. @returns the certificate of the first one that signs @throws AuthorityError, of the last one */
  async #ask(urls: readonly string[], rootsPem: string, body: string, check: (pem: string) => string): Promise<string> {
    const { clock, own } = this.#options;
    let failure = new AuthorityError(
      "no external CA URL is set for the cluster's current root certificate; set a URL with tsctl update --external-ca",
    );
    for (const url of urls) {
      try {
        const answer = await post({ url, body, rootsPem, own: own(), agent: this.#agent, clock });
        return check(readAnswer(answer.status, answer.body));
      } catch (error) {
        if (!(error instanceof AuthorityError)) throw error;
        failure = new AuthorityError(`external CA ${url}: ${error.message}`);
      }
    }
    throw failure;
  }
}
