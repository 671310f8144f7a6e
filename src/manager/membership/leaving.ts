/** This module removes a manager from the cluster's managers at its own request. */
import { Metadata, type ServiceError } from "@grpc/grpc-js";
import { ControlService, type UpdateNodeRequest } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { RaftMembershipService } from "../../api/generated/docker/swarmkit/v1/raft.js";
import { NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import { type Raft, RaftError } from "../../raft/node/raft.js";
import { callUnary } from "../../rpc/client-call.js";
import type { ProxyTarget } from "../../rpc/proxy/call-proxy.js";
import { failedPrecondition, StatusError, unavailable } from "../../rpc/status-error.js";
import { writing } from "../calls/write-error.js";
import { withForce } from "./membership-service.js";
import { checkRemovable, losesQuorum } from "./removable.js";

/** The timeout of the Leave call, which is long because the leader checks the quorum and commits a change before it answers. */
const CALL_TIMEOUT_MS = 15_000;
/** How long to wait for the removal itself, which spans several retries of the leader's role manager. */
const REMOVAL_TIMEOUT_MS = 30_000;
/** Each attempt at a leadership transfer may take an election timeout, so a few cover a busy successor without making the user wait long. */
const MAX_TRANSFERS = 5;

export interface LeavingOptions {
  readonly raft: Raft<unknown>;
  /** Returns the leader when it is another manager. When there is none, an election may be in progress, and this waits for it. */
  readonly leader: () => Promise<ProxyTarget | undefined>;
  readonly noLeaderText: () => string;
  readonly isForced: boolean;
  /** Returns this manager's node while the leader is one of Docker's. */
  readonly nodeUnderDocker?: () => Node | undefined;
}

/** Resolves once this manager is no longer a member. @throws StatusError */
export async function leaveManagers(options: LeavingOptions): Promise<void> {
  const { raft, isForced } = options;
  if (raft.members().every(({ raftId }) => raftId === raft.id)) {
    throw failedPrecondition(
      "the last manager cannot leave; to delete the cluster, stop the daemon and empty its state directory",
    );
  }
  if (raft.leadership.role === "leader") {
    // The check comes first, so that leadership is not transferred for a removal that is refused.
    if (!isForced) await checkRemovable(raft, raft.id);
    await writing(() => giveUpLeadership(raft));
  }
  const removed = removal(raft);
  try {
    await ask(options);
    await removed.done;
  } finally {
    removed.cancel();
  }
}

/** Transfers leadership to another member, and tries again when that takes longer than an election timeout: a busy member may miss the request. */
export async function giveUpLeadership(raft: Pick<Raft<unknown>, "leadership" | "transferLeadership">): Promise<void> {
  for (let attempt = 1; raft.leadership.role === "leader"; attempt++) {
    try {
      await raft.transferLeadership();
      return;
    } catch (error) {
      const isLate = error instanceof RaftError && error.code === "timeout";
      if (!isLate || attempt === MAX_TRANSFERS) throw error;
    }
  }
}

async function ask({ raft, leader, noLeaderText, isForced, nodeUnderDocker }: LeavingOptions): Promise<void> {
  const target = await leader();
  if (!target) {
    const votes = raft.status().members.some(({ isSelf, isVoter }) => isSelf && isVoter);
    throw votes && !isForced ? losesQuorum(raft) : unavailable(noLeaderText());
  }
  const metadata = new Metadata();
  const node = { raftId: raft.id, nodeId: "", addr: "", status: undefined };
  const settings = { timeoutMs: CALL_TIMEOUT_MS, metadata: isForced ? withForce(metadata) : metadata };
  const own = nodeUnderDocker?.();
  try {
    // Docker's Leave removes only the member. The node would remain a manager that Docker refuses to demote.
    if (own) await callUnary(target.client, ControlService.updateNode, demotionOf(own), settings);
    else await callUnary(target.client, RaftMembershipService.leave, { node }, settings);
  } catch (error) {
    const { code, details } = error as ServiceError;
    throw new StatusError(code, details);
  }
}

function demotionOf({ id, meta, spec }: Node): UpdateNodeRequest {
  return { nodeId: id, nodeVersion: meta?.version, spec: spec && { ...spec, desiredRole: NodeRole.WORKER } };
}

function removal(raft: Raft<unknown>) {
  let cancel = () => {};
  const done = new Promise<void>((resolve, reject) => {
    const end = raft.onRemoved(resolve);
    const timer = setTimeout(
      () =>
        reject(
          unavailable(
            "timed out waiting for the leader to remove this manager; the leader keeps trying in the background",
          ),
        ),
      REMOVAL_TIMEOUT_MS,
    );
    cancel = () => {
      clearTimeout(timer);
      end();
    };
  });
  // The promise may also reject when the request itself has failed, and nobody awaits it.
  done.catch(() => undefined);
  return { done, cancel };
}
