/** The certificate loop signs the certificates that are requested in the store. It runs on the leader, for one term. */

import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { IssuanceStatus_State as Issuance } from "../../api/generated/docker/swarmkit/v1/types.js";
import { CsrError, readCsr } from "../../security/pki/csr.js";
import type { StoreEvent } from "../../store/change.js";
import type { StoreReader } from "../../store/tables.js";
import type { Selector } from "../../store/watch-hub.js";
import type { Dependencies } from "../dependencies.js";
import type { Reconciler } from "../loop/control-loop.js";
import { isRequested, issuedRecord, withStatus } from "./certificate-record.js";
import type { SigningRequest, SigningResult } from "./cluster-root.js";
import type { CertificateSigner } from "./issue-queue.js";

export interface CertificateLoopOptions extends Dependencies<"store" | "clock" | "log"> {
  readonly signer: CertificateSigner;
}

/** The delay before failed requests are signed again, as in SwarmKit's CA server. */
const RETRY_MS = 10_000;
/** How many certificates are signed and written together: enough to share the cost of a log entry, and well below the store's limit of changes per commit. */
const BATCH = 64;

/** An outcome is the result of one request. */
type Outcome = SigningResult | { readonly kind: "refused"; readonly reason: string };

export class CertificateLoop implements Reconciler {
  readonly name = "certificates";
  readonly selectors: readonly Selector[] = [{ kind: "node" }];
  readonly #options: CertificateLoopOptions;
  /** The ids of nodes that wait for a certificate. */
  readonly #waiting = new Set<string>();
  /** The last reason why certificates could not be signed; it is logged only once. */
  #lastLogged = "";

  constructor(options: CertificateLoopOptions) {
    this.#options = options;
  }

  begin(read: StoreReader): void {
    for (const node of read.all("node")) if (isRequested(node.certificate)) this.#waiting.add(node.id);
  }

  noticed(events: readonly StoreEvent[]): boolean {
    let isNew = false;
    for (const event of events) {
      if (event.kind !== "node" || event.object.certificate === event.previous?.certificate) continue;
      if (event.action === "remove" || !isRequested(event.object.certificate)) continue;
      this.#waiting.add(event.object.id);
      isNew = true;
    }
    return isNew;
  }

  async reconcile(): Promise<number | undefined> {
    const { clock } = this.#options;
    let needsRetry = false;
    const ids = [...this.#waiting];
    for (let at = 0; at < ids.length; at += BATCH) {
      if (!(await this.#signBatch(ids.slice(at, at + BATCH)))) needsRetry = true;
    }
    if (!needsRetry) this.#lastLogged = "";
    return needsRetry ? clock.now() + RETRY_MS : undefined;
  }

  /**
   * Signs and stores the certificates of a batch of nodes.
   * @returns false when some must be retried
   */
  async #signBatch(ids: readonly string[]): Promise<boolean> {
    const { store, signer } = this.#options;
    const { cluster, nodes } = store.view((read) => ({
      cluster: read.all("cluster")[0],
      nodes: ids.map((id) => read.get("node", id)),
    }));
    const requesting: Node[] = [];
    nodes.forEach((node, i) => {
      if (node && isRequested(node.certificate)) requesting.push(node);
      else this.#waiting.delete(ids[i]!);
    });
    const rootCa = cluster?.rootCa;
    if (!cluster || !rootCa || requesting.length === 0) return requesting.length === 0;
    const outcomes = await outcomesOf(requesting, (requests) => signer.sign(cluster, requests));
    const failed = requesting.filter((_, i) => outcomes[i]!.kind === "failed").length;
    const isWritten = await store.update((tx) => {
      // A root rotation has begun meanwhile, so everything must be signed again.
      if (tx.all("cluster")[0]?.rootCa !== rootCa) return false;
      requesting.forEach((node, i) => {
        const now = tx.get("node", node.id);
        const certificate = recordOf(node, outcomes[i]!);
        // Another request may have replaced this one.
        if (now && certificate && now.certificate === node.certificate) tx.update("node", { ...now, certificate });
      });
      return true;
    });
    if (!isWritten) return this.#signBatch(ids);
    requesting.forEach((node, i) => {
      if (outcomes[i]!.kind === "failed") return;
      const now = store.view((read) => read.get("node", node.id));
      if (!isRequested(now?.certificate)) this.#waiting.delete(node.id);
    });
    if (failed > 0) this.#logFailure(failed, outcomes);
    return failed === 0;
  }

  #logFailure(failed: number, outcomes: readonly Outcome[]): void {
    const first = outcomes.find(({ kind }) => kind === "failed");
    const text = first?.kind === "failed" ? first.reason : "";
    if (text === this.#lastLogged) return;
    this.#lastLogged = text;
    this.#options.log(`cannot sign the certificates of ${failed} nodes: ${text}`, "warning");
  }
}

async function outcomesOf(
  nodes: readonly Node[],
  sign: (requests: readonly SigningRequest[]) => Promise<readonly SigningResult[]>,
): Promise<readonly Outcome[]> {
  const requests = nodes.map(requestOf);
  const good = requests.filter((one): one is SigningRequest => !("refusal" in one));
  const signed = (good.length === 0 ? [] : await sign(good)).values();
  return requests.map((one) =>
    "refusal" in one ? { kind: "refused", reason: one.refusal } : (signed.next().value as SigningResult),
  );
}

function requestOf({ id, certificate }: Node): SigningRequest | { readonly refusal: string } {
  const { csr, role } = certificate!;
  const csrPem = csr.toString("latin1");
  try {
    return { nodeId: id, role, csrPem, csr: readCsr(csrPem) };
  } catch (error) {
    if (error instanceof CsrError) return { refusal: error.message };
    throw error;
  }
}

/** Returns a node's certificate record after a signing attempt; undefined when the request must be retried. */
function recordOf({ id, certificate }: Node, outcome: Outcome): Node["certificate"] {
  const { role, csr } = certificate!;
  switch (outcome.kind) {
    case "signed":
      return issuedRecord({ nodeId: id, role }, csr.toString("latin1"), outcome.chainPem);
    case "refused":
      return withStatus(certificate!, Issuance.FAILED, outcome.reason);
    case "failed":
      return undefined;
  }
}
