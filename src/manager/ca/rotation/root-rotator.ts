/** Carries out a root rotation: asks nodes to renew their certificates, a batch at a time, and completes the rotation when all have done so. */

import type { Cluster } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { IssuanceStatus_State as Issuance, type RootCA } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { parseCertificatePem } from "../../../security/pki/parse-certificate.js";
import type { StoreEvent } from "../../../store/change.js";
import type { Transaction } from "../../../store/transaction.js";
import type { Selector } from "../../../store/watch-hub.js";
import type { Dependencies } from "../../dependencies.js";
import type { Reconciler } from "../../loop/control-loop.js";
import { requestedRecord, withStatus } from "../certificate-record.js";
import { freshRoot } from "../cluster-root.js";
import { type Issuer, planRotation } from "./rotation-plan.js";

export type RootRotatorOptions = Dependencies<"store" | "clock" | "log">;

/** The interval between batches, as in SwarmKit's root rotation reconciler. */
const INTERVAL_MS = 3000;
/** How many nodes are asked to renew in each interval, as in SwarmKit, so that the CA is not flooded. */
const BATCH = 30;
/** How long a node has to report its new certificate before it is asked again. SwarmKit's agents check their description only every 20 seconds. */
const RENEWAL_TIMEOUT_MS = 30_000;

export class RootRotator implements Reconciler {
  readonly name = "root rotation";
  readonly selectors: readonly Selector[] = [{ kind: "cluster" }, { kind: "node" }];
  readonly #options: RootRotatorOptions;
  /** The root that the cluster is rotating to. */
  #target: { readonly certificate: Buffer; readonly issuer: Issuer } | undefined;
  /** When each node was last asked to renew in this term. */
  readonly #askedMs = new Map<string, number>();
  #nextMs = 0;
  #lastLoggedCount = -1;

  constructor(options: RootRotatorOptions) {
    this.#options = options;
  }

  begin(): void {}

  /** Ignores changes of nodes, which are frequent: their reports are read every few seconds, and only while the root changes. */
  noticed(events: readonly StoreEvent[]): boolean {
    return events.some(
      (event) => event.kind === "cluster" && event.object.rootCa?.rootRotation !== event.previous?.rootCa?.rootRotation,
    );
  }

  async reconcile(): Promise<number | undefined> {
    const { store, clock, log } = this.#options;
    const cluster = this.#cluster();
    const issuer = this.#trackTarget(cluster?.rootCa);
    if (!issuer) return undefined;
    const nowMs = clock.now();
    if (nowMs < this.#nextMs) return this.#nextMs;
    const plan = this.#plan(
      store.view((read) => read.all("node")),
      issuer,
      nowMs,
    );
    if (plan.behind === 0) {
      if (await this.#finish(cluster!.rootCa!, issuer)) return undefined;
    } else if (plan.behind !== this.#lastLoggedCount) {
      this.#lastLoggedCount = plan.behind;
      log(`root CA rotation in progress: ${plan.behind} nodes still need a new certificate`);
    }
    if (plan.mark.length > 0) await this.#mark(plan.mark, nowMs);
    this.#nextMs = nowMs + INTERVAL_MS;
    return this.#nextMs;
  }

  #cluster(): Cluster | undefined {
    return this.#options.store.view((read) => read.all("cluster"))[0];
  }

  /**
   * Tracks the target of the rotation, and resets the progress when it changes.
   * @returns the target's issuer; undefined while no rotation is in progress
   */
  #trackTarget(rootCa: RootCA | undefined): Issuer | undefined {
    const certificate = rootCa?.rootRotation?.caCert;
    if (!certificate) {
      this.#target = undefined;
      return undefined;
    }
    if (!this.#target?.certificate.equals(certificate)) {
      this.#target = { certificate, issuer: issuerOf(certificate) };
      this.#askedMs.clear();
      this.#nextMs = 0;
      this.#lastLoggedCount = -1;
    }
    return this.#target.issuer;
  }

  #plan(nodes: Parameters<typeof planRotation>[0]["nodes"], issuer: Issuer, nowMs: number) {
    const wasAsked = (id: string) => nowMs - (this.#askedMs.get(id) ?? Number.NEGATIVE_INFINITY) < RENEWAL_TIMEOUT_MS;
    return planRotation({ nodes, issuer, wasAsked, limit: BATCH });
  }

  async #mark(ids: readonly string[], nowMs: number): Promise<void> {
    const isRotating = (tx: Transaction) => tx.all("cluster")[0]?.rootCa?.rootRotation !== undefined;
    await this.#options.store.batch(ids, (tx, id) => {
      const node = tx.get("node", id);
      if (!node || !isRotating(tx)) return;
      const subject = { nodeId: id, role: node.role };
      const certificate = node.certificate
        ? withStatus(node.certificate, Issuance.ROTATE)
        : requestedRecord(subject, Buffer.alloc(0), Issuance.ROTATE);
      tx.update("node", { ...node, certificate });
    });
    for (const id of ids) this.#askedMs.set(id, nowMs);
  }

  /**
   * Completes the rotation by making the next root the current one.
   * @returns false when the root or the nodes have changed meanwhile
   */
  async #finish(before: RootCA, issuer: Issuer): Promise<boolean> {
    const { store, log } = this.#options;
    const { caCert, caKey } = before.rootRotation!;
    const next = freshRoot(caCert.toString(), caKey.toString(), before.lastForcedRotation);
    const isComplete = await store.update((tx) => {
      const [cluster] = tx.all("cluster");
      if (cluster?.rootCa !== before) return false;
      // A node that joins at this very moment counts too.
      if (this.#plan(tx.all("node"), issuer, 0).behind > 0) return false;
      tx.update("cluster", { ...cluster, rootCa: next });
      return true;
    });
    if (isComplete) log("root CA rotation completed; join tokens have changed");
    return isComplete;
  }
}

function issuerOf(certificate: Buffer): Issuer {
  const { subjectDer, publicKeyDer } = parseCertificatePem(certificate.toString());
  return { subject: subjectDer, publicKey: publicKeyDer };
}
