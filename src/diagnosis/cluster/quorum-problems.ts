/** Finds what threatens the quorum of managers that have a leader. This module is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { RaftMemberStatus_Reachability as Reachability } from "../../api/generated/docker/swarmkit/v1/types.js";
import { nameList } from "../../operations/name-list.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { isDown } from "../facts.js";
import type { Problem } from "../problem.js";
import { CLUSTER, hostOf, nodeArgument, nodeSubject, tsctl } from "../wording.js";

export const AT_RISK = "the cluster loses its quorum if one more manager fails";

export interface Quorum {
  readonly managers: readonly Node[];
  readonly unreachable: readonly Node[];
  /** How many more managers may fail. */
  readonly spare: number;
}

export function quorumOf({ nodes }: ClusterSnapshot): Quorum {
  const managers = [...nodes.values()].filter(({ managerStatus }) => managerStatus !== undefined);
  const unreachable = managers.filter(({ managerStatus }) => managerStatus?.reachability === Reachability.UNREACHABLE);
  const spare = managers.length - unreachable.length - (Math.floor(managers.length / 2) + 1);
  return { managers, unreachable, spare };
}

/** Finds what threatens the quorum, beyond the failure of one manager. */
export function quorumProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  const { managers, unreachable, spare } = quorumOf(snapshot);
  const about = { key: "cluster/quorum", subject: CLUSTER, affected: managers.map(nodeSubject) };
  const atRisk = { ...about, kind: "quorum", severity: "warning", summary: AT_RISK } as const;
  if (spare <= 0 && unreachable.length > 1) {
    const names = nameList(unreachable.map(({ id }) => hostOf(snapshot, id)));
    const cause = `${unreachable.length} of ${managers.length} managers are unreachable: ${names}`;
    return [{ ...atRisk, cause, command: "tsctl debug raft" }];
  }
  if (managers.length !== 2 || unreachable.length > 0) return [];
  const worker = [...snapshot.nodes.values()].find((node) => !node.managerStatus && !isDown(node));
  const follower = managers.find(({ managerStatus }) => !managerStatus?.leader) ?? managers[0]!;
  const command = tsctl(worker ? "node promote" : "node demote", nodeArgument(snapshot, worker ?? follower));
  const summary = "the cluster loses its quorum if either manager fails";
  return [
    {
      ...atRisk,
      summary,
      cause: "the cluster has two managers, and needs both for a majority; use one manager or three",
      command,
    },
  ];
}
