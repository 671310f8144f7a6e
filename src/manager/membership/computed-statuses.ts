/** Computes the statuses of managers from the members of the log, for as long as the store does not have them. */
import type { Metadata, UntypedServiceImplementation } from "@grpc/grpc-js";
import { ControlService, ListNodesRequest } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type ManagerStatus, NodeRole } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { Raft } from "../../raft/node/raft.js";
import { callUnary } from "../../rpc/client-call.js";
import type { ProxyTarget } from "../../rpc/proxy/call-proxy.js";
import type { Store } from "../../store/store.js";
import { dockerMembers } from "./docker-members.js";
import { statusOf } from "./manager-status-reconciler.js";

export interface StatusSources {
  readonly store: Store;
  readonly raft: Raft<unknown>;
  /** Returns the leader while that is another manager. */
  readonly leader: () => ProxyTarget | undefined;
}

interface NodesResponse {
  readonly node?: Node | undefined;
  readonly nodes?: readonly Node[];
}

type Answer = (error: object | null, response?: NodesResponse, trailer?: Metadata) => void;
type Handler = (call: unknown, answer: Answer) => void;

/** A leader that needs longer is about to be replaced, and the list should not wait for that. */
const ASK_TIMEOUT_MS = 3000;
const MANAGERS = ListNodesRequest.fromPartial({ filters: { roles: [NodeRole.MANAGER] } });

/** Wraps the methods of the Control API that return nodes. */
export function withComputedStatuses(
  control: UntypedServiceImplementation,
  sources: StatusSources,
): UntypedServiceImplementation {
  const wrapped = ["getNode", "listNodes", "updateNode"].map((name): [string, Handler] => [
    name,
    (call, answer) =>
      (control[name] as unknown as Handler)(call, (error, response, trailer) => {
        if (error || !response || areStored(sources)) return answer(error, response, trailer);
        void computeStatuses(sources).then((statuses) => answer(null, showing(response, statuses), trailer));
      }),
  ]);
  return { ...control, ...Object.fromEntries(wrapped) } as UntypedServiceImplementation;
}

/** After the last of Docker's managers has left, the leader needs a moment to store the statuses again. */
function areStored({ store, raft }: StatusSources): boolean {
  const hasAny = store.view((read) => raft.members().some(({ nodeId }) => read.get("node", nodeId)?.managerStatus));
  return hasAny && dockerMembers(store, raft).length === 0;
}

/** A follower hears only from the leader, so it asks the leader who is reachable. Without a leader, the members hear each other campaign. */
async function computeStatuses({ raft, leader }: StatusSources): Promise<ReadonlyMap<string, ManagerStatus>> {
  const client = leader()?.client;
  const asking = client && callUnary(client, ControlService.listNodes, MANAGERS, { timeoutMs: ASK_TIMEOUT_MS });
  const told = (await asking?.catch(() => undefined))?.nodes ?? [];
  return new Map(
    raft.status().members.map((member) => {
      const own = statusOf(member);
      const { reachability } = told.find(({ id }) => id === member.nodeId)?.managerStatus ?? own;
      return [member.nodeId, { ...own, reachability }];
    }),
  );
}

function showing({ node, nodes }: NodesResponse, statuses: ReadonlyMap<string, ManagerStatus>): NodesResponse {
  const shown = (one: Node): Node => ({ ...one, managerStatus: statuses.get(one.id) });
  return nodes ? { nodes: nodes.map(shown) } : { node: node && shown(node) };
}
