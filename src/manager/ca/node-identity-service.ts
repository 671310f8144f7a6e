/** The node identity service issues certificates to nodes. It runs only on the leader. */

import { NodeRole, type WeightedPeer } from "../../api/generated/docker/swarmkit/v1/types.js";
import {
  type JoinClusterRequest,
  type JoinClusterResponse,
  NodeIdentityService,
  type RenewCertificateRequest,
  type RenewCertificateResponse,
  type RenewExpiredRequest,
  type WithdrawNodeRequest,
  type WithdrawNodeResponse,
} from "../../api/generated/tswarm/v1/identity.js";
import { timestampMs } from "../../api/time.js";
import { driverChoiceOf } from "../../model/network/load-balancing.js";
import { partialService } from "../../rpc/partial-service.js";
import { type CallContext, unary } from "../../rpc/server-call.js";
import { failedPrecondition, invalidArgument } from "../../rpc/status-error.js";
import { parseCertificatePem } from "../../security/pki/parse-certificate.js";
import { newObjectId } from "../../store/object-id.js";
import type { StoreReader } from "../../store/tables.js";
import type { Transaction } from "../../store/transaction.js";
import { existing } from "../calls/refusals.js";
import { writing } from "../calls/write-error.js";
import type { Dependencies } from "../dependencies.js";
import { newNode } from "../new-node.js";
import { type Admission, admit, renewalRefusal, roleOfToken, tokenNeeded } from "./admission.js";
import { issuedRecord } from "./certificate-record.js";
import type { CsrQueue } from "./csr-queue.js";
import { expiredRenewalRefusal } from "./expired-renewal.js";
import type { IssueQueue } from "./issue-queue.js";
import { tunnelsOf } from "./join-addresses.js";
import { orphanTasks, revokeNode } from "./remove-node.js";

export interface NodeIdentityOptions extends Dependencies<"store" | "random" | "identity" | "log"> {
  readonly csrQueue: CsrQueue;
  readonly queue: IssueQueue;
  /** Counts wrong tokens. */
  readonly attempts: Admission["attempts"];
  /** Returns the managers that a new node is told of. */
  readonly managers: (read: StoreReader) => readonly WeightedPeer[];
}

/** How long a new node may remove itself. Later, only an operator may declare that its tasks and volumes are gone. */
const WITHDRAWAL_PERIOD_MS = 600_000;
/** A node has at most two keys: that of its certificate, and that of its request. */
const MAX_SIGNATURES = 2;

export class NodeIdentityRpcs {
  readonly #options: NodeIdentityOptions;

  constructor(options: NodeIdentityOptions) {
    this.#options = options;
  }

  /** Creates the handlers of the gRPC service. */
  service() {
    const { log } = this.#options;
    const join = unary((request: JoinClusterRequest, context) => this.#join(request, context), log);
    const renew = unary((request: RenewCertificateRequest, context) => this.#renew(request, context), log);
    const renewExpired = unary((request: RenewExpiredRequest, context) => this.#renewExpired(request, context), log);
    const withdraw = unary(
      (request: WithdrawNodeRequest, context) => writing(() => this.#withdraw(request, context)),
      log,
    );
    return partialService(NodeIdentityService, { join, renew, renewExpired, withdraw }, log);
  }

  async #join(request: JoinClusterRequest, context: CallContext): Promise<JoinClusterResponse> {
    const { store, random, identity, csrQueue, queue, managers, log } = this.#options;
    const role = admit(this.#options, request.token, identity.origin(context).peer);
    const csrPem = request.csr.toString("latin1");
    const csr = await csrQueue.check(csrPem);
    const nodeId = newObjectId(random);
    const { token, availability } = request;
    // The agent's certificate always has the role of a worker.
    const subject = { nodeId, role: NodeRole.WORKER };
    const record = (tx: Transaction, chainPem: string) => {
      const [cluster] = tx.all("cluster");
      if (roleOfToken(cluster, token) !== role) return tokenNeeded();
      for (const earlier of request.isRetry ? tx.all("node") : []) {
        const isUnused = !earlier.description && !earlier.managerStatus;
        if (isUnused && earlier.certificate?.csr.equals(request.csr)) revokeNode(tx, earlier, store.clock.now());
      }
      const node = newNode(nodeId, role, cluster, availability);
      tx.create("node", { ...node, certificate: issuedRecord(subject, csrPem, chainPem) });
      return undefined;
    };
    const { chainPem, rootsPem } = await queue.issue({ ...subject, csrPem, csr, record });
    log(`node ${nodeId} has joined as a ${role === NodeRole.MANAGER ? "manager" : "worker"}`);
    return {
      nodeId,
      role,
      certificate: Buffer.from(chainPem),
      rootCa: Buffer.from(rootsPem),
      managers: [...store.view(managers)],
      loadBalancer: store.view((read) => driverChoiceOf(read.all("cluster")[0]?.spec)),
      ...store.view(tunnelsOf),
    };
  }

  async #withdraw(request: WithdrawNodeRequest, context: CallContext): Promise<WithdrawNodeResponse> {
    const { store, identity, log } = this.#options;
    const { nodeId } = identity.identify(context);
    if (request.nodeId !== nodeId) throw invalidArgument(`node ${nodeId} can withdraw only itself`);
    await store.update((tx) => {
      const node = existing(tx, "node", nodeId);
      const nowMs = store.clock.now();
      const createdAt = node.meta?.createdAt;
      if (node.managerStatus || !createdAt || nowMs - timestampMs(createdAt) > WITHDRAWAL_PERIOD_MS) {
        throw failedPrecondition(
          `node ${nodeId} is still listed in the cluster; a node can remove its own entry only shortly after joining, and only if it is not a manager; to remove the node, run "tsctl node rm ${nodeId}" on a manager`,
        );
      }
      revokeNode(tx, node, nowMs);
    });
    await orphanTasks(store, nodeId);
    log(`node ${nodeId} was removed, because its join has failed`);
    return {};
  }

  async #renew({ role, csr }: RenewCertificateRequest, context: CallContext): Promise<RenewCertificateResponse> {
    const { store, identity, csrQueue, queue } = this.#options;
    const { nodeId } = identity.identify(context);
    if (role !== NodeRole.WORKER && role !== NodeRole.MANAGER) throw invalidArgument("invalid argument: unknown role");
    const refusal = store.view((read) => renewalRefusal(read, nodeId, role));
    if (refusal) throw refusal;
    const csrPem = csr.toString("latin1");
    const record = (tx: Transaction, chainPem: string) => {
      const late = renewalRefusal(tx, nodeId, role);
      if (late) return late;
      // A manager's own certificate is not recorded: the record is of its agent's.
      if (role === NodeRole.MANAGER) return undefined;
      tx.update("node", { ...tx.get("node", nodeId)!, certificate: issuedRecord({ nodeId, role }, csrPem, chainPem) });
      return undefined;
    };
    const checked = await csrQueue.check(csrPem);
    const { chainPem, rootsPem } = await queue.issue({ nodeId, role, csrPem, csr: checked, record });
    return { certificate: Buffer.from(chainPem), rootCa: Buffer.from(rootsPem) };
  }

  async #renewExpired(request: RenewExpiredRequest, context: CallContext): Promise<RenewCertificateResponse> {
    const { store, identity, csrQueue, queue, log } = this.#options;
    const { peer } = identity.origin(context);
    if (request.signatures.length > MAX_SIGNATURES) throw invalidArgument("invalid argument: too many signatures");
    const csrPem = request.csr.toString("latin1");
    const csr = await csrQueue.check(csrPem);
    const refusalIn = (read: StoreReader) => expiredRenewalRefusal(read, request, store.clock.now());
    const refusal = store.view(refusalIn);
    if (refusal) throw refusal;
    const { nodeId } = request;
    const latest = store.view((read) => read.get("node", nodeId))!.certificate!.certificate.toString();
    const hasExpired = parseCertificatePem(latest).notAfterMs < store.clock.now();
    const subject = { nodeId, role: NodeRole.WORKER };
    const record = (tx: Transaction, chainPem: string) => {
      // Of two copies of a disk that ask at once, only the first still has the latest key.
      const late = refusalIn(tx);
      if (!late)
        tx.update("node", { ...tx.get("node", nodeId)!, certificate: issuedRecord(subject, csrPem, chainPem) });
      return late;
    };
    const { chainPem, rootsPem } = await queue.issue({ ...subject, csrPem, csr, record });
    log(`node ${nodeId} has renewed its ${hasExpired ? "expired" : "rejected"} certificate from ${peer}`, "warning");
    return { certificate: Buffer.from(chainPem), rootCa: Buffer.from(rootsPem) };
  }
}
