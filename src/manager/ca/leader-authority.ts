/** The leader authority is the cluster's certificate authority on its leader, for one term: the services that answer nodes, and the reconcilers. */

import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { unavailable } from "../../rpc/status-error.js";
import { AttemptLimiter } from "../../security/attempt-limiter.js";
import { clientCertificateService } from "../clients/client-certificates.js";
import type { Dependencies } from "../dependencies.js";
import type { Reconciler } from "../loop/control-loop.js";
import { managerPeers } from "../manager-list.js";
import { CertificateLoop } from "./certificate-loop.js";
import { ClusterSigner, type ExternalSigner } from "./cluster-signer.js";
import { CsrQueue } from "./csr-queue.js";
import { IssueQueue } from "./issue-queue.js";
import { NodeCaRpcs } from "./node-ca-service.js";
import { NodeIdentityRpcs } from "./node-identity-service.js";
import { RemovedNodesReconciler } from "./removed-nodes-reconciler.js";
import { RootRotator } from "./rotation/root-rotator.js";

export interface LeaderAuthorityOptions
  extends Dependencies<"store" | "clock" | "random" | "identity" | "causeOf" | "log"> {
  readonly external: ExternalSigner;
}

/** One address may send this number of wrong join tokens: enough for typing errors, too few for guessing. */
const WRONG_TOKENS = { burst: 10, refillMs: 10_000 };

export class LeaderAuthority {
  /** The handlers of tswarm.v1.NodeIdentity. */
  readonly nodeIdentity: UntypedServiceImplementation;
  /** The handlers of docker.swarmkit.v1.NodeCA. */
  readonly nodeCa: UntypedServiceImplementation;
  /** The handlers of tswarm.v1.ClientCertificates. */
  readonly clientCertificates: UntypedServiceImplementation;
  /** The reconcilers, each of which needs a loop of its own. */
  readonly reconcilers: readonly Reconciler[];
  readonly #queue: IssueQueue;
  readonly #requests: NodeCaRpcs;

  constructor(options: LeaderAuthorityOptions) {
    const { store, clock, external, log } = options;
    const signer = new ClusterSigner(clock, external);
    const attempts = new AttemptLimiter(WRONG_TOKENS, () => clock.now());
    const csrQueue = new CsrQueue();
    const queue = new IssueQueue(store, signer);
    this.#queue = queue;
    this.#requests = new NodeCaRpcs({ ...options, csrQueue, attempts });
    this.nodeIdentity = new NodeIdentityRpcs({
      ...options,
      csrQueue,
      queue,
      attempts,
      managers: (read) => managerPeers(read.find("node", "role", String(NodeRole.MANAGER))),
    }).service();
    this.nodeCa = this.#requests.service();
    this.clientCertificates = clientCertificateService({ ...options, signer });
    this.reconcilers = [
      new CertificateLoop({ store, clock, signer, log }),
      new RootRotator({ store, clock, log }),
      new RemovedNodesReconciler(store, clock),
    ];
  }

  /** Stops at once; all waiting requests are rejected. */
  stop(): void {
    const reason = unavailable("this manager is no longer the leader: try again, on this or another manager");
    this.#queue.stop(reason);
    this.#requests.stop(reason);
  }
}
