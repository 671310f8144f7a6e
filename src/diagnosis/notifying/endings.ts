/** Words the notification that a problem has ended: what is true of its object now. This module is pure. */
import { NodeSpec_Availability as Availability } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { oneLine } from "../../log/one-line.js";
import { counted } from "../../model/text/format.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { routesOf, routesOfHost } from "../ingress/routes.js";
import { rulesOf } from "../kinds.js";
import type { Problem, ProblemKind, Subject } from "../problem.js";
import { RuleRunner } from "../rule-runner.js";
import { diagnoseService } from "../services/service-problems.js";
import { hasRuns } from "../services/slots.js";
import { servicesOfStack } from "../stacks/stacks.js";
import { groupId } from "./problem-id.js";
import { checkEnding, type SentProblem, trafficEnding } from "./route-endings.js";

export interface ProblemEnding {
  readonly isRemoved: boolean;
  /** What is true of the subject now. */
  readonly now: string;
}

/** What holds for an object that has no problem of a kind. For the other kinds, the object's state is told. */
const WITHOUT: Partial<Record<ProblemKind, string>> = {
  "node-engine": "it can run containers again",
  "node-disk": "its disks have room and can be written",
  "node-memory": "it has enough memory again",
  "node-cpu": "its tasks get CPU time again",
  "node-proxy": "its HTTPS proxy has no fault any more",
  "node-conntrack": "its conntrack table has room again",
  "node-neighbours": "its neighbour table has room again",
  "node-firewall": "its firewall forwards packets again",
  "name-server": "no name server fails any more",
  "network-full": "no task waits for an address any more",
  "network-filling": "it has enough free addresses again",
  clock: "the clocks agree again",
  "tunnel-tcp": "its tunnels no longer lose TCP",
  mtu: "large packets are no longer lost",
  quorum: "the quorum is no longer at risk",
  "release-unfinished": "its services no longer run different releases",
  "repeated-failures": "its tasks no longer fail",
  "memory-kills": "its tasks no longer fail",
  "task-limit": "its tasks stay within their limits",
  certificate: "its certificate has no fault any more",
  "volume-left-behind": "it is no longer reported as data that was left behind on a node",
  "backup-fault": "its backups have no fault any more",
  "backup-stuck": "no backup keeps its services stopped",
  "client-certificate": "no client certificate that is in use is about to expire",
  "notification-failed": "no notification target fails any more",
};

export function endingOf(
  snapshot: ClusterSnapshot,
  problems: readonly Problem[],
  ended: SentProblem,
  nowMs: number,
): ProblemEnding {
  const { id, kind, subject } = ended;
  if (isRemoved(snapshot, subject)) return { isRemoved: true, now: "it no longer exists" };
  const others = problems
    .flatMap((problem) => problem.parts ?? problem)
    .filter((one) => one.subject.id === subject.id && !one.isPast && !rulesOf(one).isEvent);
  const isOfKind = kind && id !== groupId(subject, "tasks") && others.every((other) => other.kind !== kind);
  const without = kind === "route-traffic" ? trafficEnding(snapshot, ended) : kind && WITHOUT[kind];
  const state =
    (ended.failedCheck && checkEnding(snapshot, ended)) ||
    (isOfKind && without) ||
    stateOf(snapshot, subject, nowMs) ||
    "the problem has ended";
  const rest = others.length > 0 ? `; it still has ${counted(others.length, "other problem")}` : "";
  return { isRemoved: false, now: oneLine(state, 200) + rest };
}

/** New tasks have no problem while they start, however long their start period is. That does not end an outage. */
export function awaitsReplicas(snapshot: ClusterSnapshot, { id, subject }: SentProblem, nowMs: number): boolean {
  const service = snapshot.services.get(subject.id);
  if (!service || service.pendingDelete || hasRuns(service) || id !== groupId(subject, "tasks")) return false;
  const isComplete = () => diagnoseService({ snapshot, service, nowMs }).isComplete;
  return new RuleRunner(snapshot, nowMs).attempt("service", isComplete) === false;
}

function stateOf(snapshot: ClusterSnapshot, { kind, id }: Subject, nowMs: number): string | undefined {
  const service = snapshot.services.get(id);
  if (service) {
    return new RuleRunner(snapshot, nowMs).attempt(
      "service",
      () => diagnoseService({ snapshot, service, nowMs }).summary,
    );
  }
  // The problems of a node do not end while it is not ready.
  const isDrained = snapshot.nodes.get(id)?.spec?.availability === Availability.DRAIN;
  return kind === "node" ? `the node is ready${isDrained ? ", and still drained" : ""}` : undefined;
}

function isRemoved(snapshot: ClusterSnapshot, { kind, id }: Subject): boolean {
  const { services, nodes, networks, pins, backups } = snapshot;
  switch (kind) {
    case "service":
      return services.get(id)?.pendingDelete ?? true;
    case "node":
      return !nodes.has(id);
    case "network":
      return !networks.has(id);
    case "volume": {
      const named = [...(pins?.uses ?? []), ...(backups?.statuses ?? [])].some(({ volume }) => volume === id);
      return !named && pins?.pins.every(({ name }) => name !== id) === true;
    }
    case "host":
      return routesOf(snapshot).state === "on" && routesOfHost(routesOf(snapshot), id).length === 0;
    case "stack":
      return servicesOfStack(snapshot, id).length === 0;
    case "cluster":
      return false;
  }
}
