/**
 * The node CA service issues certificates to SwarmKit's nodes: one call records a request, and another waits until a manager has signed it. It runs
 * only on the leader.
 */

import type { handleUnaryCall } from "@grpc/grpc-js";
import {
  type IssueNodeCertificateRequest,
  type IssueNodeCertificateResponse,
  NodeCAService,
  type NodeCertificateStatusRequest,
  type NodeCertificateStatusResponse,
} from "../../api/generated/docker/swarmkit/v1/ca.js";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeSpec_Membership as Membership } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { IssuanceStatus_State as Issuance, NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { partialService } from "../../rpc/partial-service.js";
import { type CallContext, unary } from "../../rpc/server-call.js";
import { invalidArgument, notFound, resourceExhausted, StatusError } from "../../rpc/status-error.js";
import { newObjectId } from "../../store/object-id.js";
import { writing } from "../calls/write-error.js";
import type { Dependencies } from "../dependencies.js";
import { newNode } from "../new-node.js";
import { type Admission, admit, renewalRefusal } from "./admission.js";
import { isRequested, issuanceOf, requestedRecord } from "./certificate-record.js";
import type { CsrQueue } from "./csr-queue.js";
import { checkDockerAddress } from "./join-addresses.js";

export interface NodeCaOptions extends Dependencies<"store" | "clock" | "random" | "identity" | "log"> {
  readonly csrQueue: CsrQueue;
  /** Counts wrong tokens. */
  readonly attempts: Admission["attempts"];
}

/** The limit on concurrent certificate requests, which lets a thousand nodes join at once. */
const MAX_REQUESTS = 1000;
/** The limit on status calls that wait. It is higher than that on requests, because each holds only a watch and a timer. */
const MAX_WAITING = 5000;
/** A long poll is answered with the current state after this time, which spans several signing retries; the caller then asks again. */
const MAX_WAIT_MS = 30_000;

type StatusHandler = handleUnaryCall<NodeCertificateStatusRequest, NodeCertificateStatusResponse>;

export class NodeCaRpcs {
  readonly #options: NodeCaOptions;
  #requests = 0;
  /** Functions that end the waiting calls. */
  readonly #waiting = new Set<(reason: StatusError) => void>();
  #stopReason: StatusError | undefined;

  constructor(options: NodeCaOptions) {
    this.#options = options;
  }

  /** Creates the handlers of the gRPC service. */
  service() {
    const { log } = this.#options;
    const issueNodeCertificate = unary(
      (request: IssueNodeCertificateRequest, context) => this.#issue(request, context),
      log,
    );
    const handler: StatusHandler = (call, callback) => {
      const { nodeId } = call.request;
      const cancel = this.#wait(nodeId, (answer) => {
        if (answer instanceof StatusError) callback({ code: answer.code, details: answer.message });
        else callback(null, answer);
      });
      call.on("cancelled", cancel);
    };
    return partialService(NodeCAService, { issueNodeCertificate, nodeCertificateStatus: handler }, log);
  }

  /** Answers all waiting calls at once. */
  stop(reason: StatusError): void {
    this.#stopReason = reason;
    for (const end of [...this.#waiting]) end(reason);
  }

  async #issue(request: IssueNodeCertificateRequest, context: CallContext): Promise<IssueNodeCertificateResponse> {
    if (this.#requests >= MAX_REQUESTS) {
      throw resourceExhausted(`${MAX_REQUESTS} certificate requests are already being stored: try again later`);
    }
    this.#requests++;
    try {
      const { caller, peer } = this.#options.identity.origin(context);
      const id = await writing(() => (caller ? this.#renew(request, caller.nodeId) : this.#join(request, peer)));
      return { nodeId: id, nodeMembership: Membership.ACCEPTED };
    } finally {
      this.#requests--;
    }
  }

  /** Records the request of a node that the cluster does not know. */
  async #join({ token, csr, availability }: IssueNodeCertificateRequest, peer: string): Promise<string> {
    const { store, random, csrQueue } = this.#options;
    const role = admit(this.#options, token, peer);
    store.view((read) => checkDockerAddress(read, peer));
    await csrQueue.check(csr.toString("latin1"));
    const nodeId = newObjectId(random);
    return await store.update((tx) => {
      const [cluster] = tx.all("cluster");
      const node = newNode(nodeId, role, cluster, availability);
      tx.create("node", { ...node, certificate: requestedRecord({ nodeId, role }, csr, Issuance.PENDING) });
      return nodeId;
    });
  }

  /** Records a request for another certificate, of the role that the node has by now. */
  async #renew({ csr }: IssueNodeCertificateRequest, nodeId: string): Promise<string> {
    await this.#options.csrQueue.check(csr.toString("latin1"));
    return await this.#options.store.update((tx) => {
      const refusal = renewalRefusal(tx, nodeId, NodeRole.WORKER);
      if (refusal) throw refusal;
      const node = tx.get("node", nodeId)!;
      const certificate = requestedRecord({ nodeId, role: node.role }, csr, Issuance.RENEW);
      tx.update("node", { ...node, certificate });
      return nodeId;
    });
  }

  /**
   * Answers a status call once the node's certificate request is settled, or the long poll times out.
   * @returns a function that ends the wait without an answer
   */
  #wait(nodeId: string, answer: (outcome: NodeCertificateStatusResponse | StatusError) => void): () => void {
    const { store, clock } = this.#options;
    if (nodeId === "") return refuse(answer, invalidArgument("invalid argument: node ID is missing"));
    if (this.#stopReason) return refuse(answer, this.#stopReason);
    if (this.#waiting.size >= MAX_WAITING) {
      return refuse(answer, resourceExhausted("too many nodes are waiting for certificates: try again later"));
    }
    const readNode = () => store.view((read) => read.get("node", nodeId));
    const cancel = () => {
      endWatch();
      cancelTimer();
      this.#waiting.delete(end);
    };
    const end = (outcome: NodeCertificateStatusResponse | StatusError) => {
      cancel();
      answer(outcome);
    };
    const answerIfSettled = () => {
      const node = readNode();
      if (!node) end(notFound(`node ${nodeId} not found`));
      else if (!isRequested(node.certificate)) end(statusOf(node));
    };
    const endWatch = store.watch([{ kind: "node", id: nodeId }], answerIfSettled);
    const cancelTimer = clock.after(MAX_WAIT_MS, () => {
      const node = readNode();
      end(node ? statusOf(node) : notFound(`node ${nodeId} not found`));
    });
    this.#waiting.add(end);
    answerIfSettled();
    return cancel;
  }
}

function refuse(answer: (outcome: StatusError) => void, reason: StatusError): () => void {
  answer(reason);
  return () => {};
}

function statusOf({ certificate }: Node): NodeCertificateStatusResponse {
  return { status: certificate?.status ?? { state: issuanceOf(undefined), err: "" }, certificate };
}
