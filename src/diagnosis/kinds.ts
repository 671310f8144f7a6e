/** The one table of the kinds of problems: which rule finds each, and how it is grouped, folded and sent. The names are documented and must not change. */

import { expiringClientProblems } from "./cluster/expiring-clients.js";
import { imageProblems } from "./cluster/image-problems.js";
import { objectLabelProblems, serviceLabelProblems } from "./cluster/label-problems.js";
import { notificationProblems } from "./cluster/notification-problems.js";
import { quorumProblems } from "./cluster/quorum-problems.js";
import { recoveryProblems } from "./cluster/recovery-holds.js";
import { rehearsalProblem } from "./cluster/rehearsal-problems.js";
import { allIngressProblems } from "./ingress/ingress-problems.js";
import { retryProblem } from "./ingress/retry-problems.js";
import { routeProblems } from "./ingress/route-problems.js";
import { unconvertedProblems } from "./ingress/traefik-labels.js";
import type { KindRules } from "./kind-rules.js";
import { ambiguousNameProblems } from "./network/ambiguous-names.js";
import { clearTrafficProblems } from "./network/clear-traffic.js";
import { closedPortProblems, relayOpeningProblems } from "./network/closed-ports.js";
import { fillingNetworkProblems } from "./network/filling-networks.js";
import { routeFaultProblems } from "./network/host-route-problems.js";
import { packetLossProblems } from "./network/lossy-paths.js";
import { lostPacketProblems } from "./network/lost-packets.js";
import { lostTcpProblems } from "./network/lost-tcp-problems.js";
import { missedNameProblems } from "./network/missed-names.js";
import { nameServerProblems } from "./network/name-servers.js";
import { takenPortProblems } from "./network/taken-ports.js";
import { diskProblems } from "./nodes/disk-problems.js";
import { hostResourceProblems } from "./nodes/host-resources.js";
import { restoredDrainProblems } from "./nodes/recovered-nodes.js";
import { clockProblems, pauseProblems } from "./nodes/time-problems.js";
import type { Problem } from "./problem.js";
import { budgetProblems } from "./services/budget-problems.js";
import { spreadProblems } from "./services/crowded-replicas.js";
import { discardedSettingProblems } from "./services/discarded-settings.js";
import { failedHookProblems } from "./services/failed-hooks.js";
import { frozenProblems } from "./services/frozen-tasks.js";
import { openDatabaseProblems } from "./services/open-databases.js";
import { openInternalProblems } from "./services/open-internal-networks.js";
import { memoryKillProblem, rollbackProblem } from "./services/past-failures.js";
import { pullProblems } from "./services/pull-problems.js";
import { restoredScheduleProblem } from "./services/schedule-problems.js";
import { taskLimitProblems } from "./services/task-limits.js";
import { unstoppedProblems } from "./services/unstopped-tasks.js";
import { handoverProblem } from "./stacks/handover-problems.js";
import { missingFileProblem } from "./stacks/missing-project-files.js";
import { pendingVariables } from "./stacks/pending-variables.js";
import { missingServices, releaseProblems } from "./stacks/release-problems.js";
import { anonymousProblem } from "./volumes/anonymous-volumes.js";
import { backupProblems } from "./volumes/backup-problems.js";
import { emptyVolumeProblems } from "./volumes/empty-volumes.js";
import { displacedVolumeProblems, keptVolumeProblem } from "./volumes/kept-volumes.js";
import { moveProblems } from "./volumes/move-problems.js";
import { secondServerProblems } from "./volumes/second-servers.js";
import { writerProblem } from "./volumes/two-writers.js";
import { untiedDirectoryProblem } from "./volumes/untied-directories.js";
import { leftVolumeProblems } from "./volumes/unused-copies.js";

const table = <Kind extends string>(kinds: Record<Kind, KindRules>): Readonly<Record<Kind, KindRules>> => kinds;

/** The kinds without a rule here or above them are found by the diagnoses of nodes and services, which the others build on. */
export const KINDS = table({
  "node-down": { group: "reachability", state: "down", isOutage: true, ofManyNodes: "are down" },
  "node-silent": { group: "reachability", state: "down", isOutage: true, ofManyNodes: "are not responding" },
  "node-manager": { group: "reachability", state: "manager", ofManyNodes: "have unreachable managers" },
  "node-path": { group: "reachability", state: "path", area: "networks", ofManyNodes: "have blocked tunnels" },
  "node-engine": { isOutage: true, ofManyNodes: "run no containers" },
  "node-images": { ofManyNodes: "cannot pull the cluster's images" },
  "node-family": { ofManyNodes: "have tunnels of another address family" },
  "node-balancer": { ofManyNodes: "do not use the cluster's load balancer" },
  "node-subnet": { ofManyNodes: "have routes into a subnet of the cluster" },
  "node-clone": { ofManyNodes: "are each claimed by two hosts" },
  "node-proxy": { area: "ingress", ofManyNodes: "have problems with the HTTPS proxy" },
  "node-version": { ofManyNodes: "need an upgrade" },
  "node-drift": {},
  "tunnel-firewall": {},
  "network-full": { isOutage: true },

  "tasks-failing": { group: "tasks", followsCallee: true },
  "tasks-stuck": { group: "tasks", followsCallee: true },
  "tasks-silent": { group: "tasks", followsCallee: true },
  "tasks-given-up": { group: "tasks" },
  "tasks-exited": { group: "tasks" },
  "tasks-held": { group: "tasks" },
  "tasks-unallocated": { group: "tasks" },
  "tasks-unplaced": { group: "tasks" },
  "tasks-lost": { group: "tasks" },
  "tasks-unhealthy": { group: "tasks" },
  "route-check": { group: "tasks", area: "ingress", followsCallee: true },
  "update-stalled": { group: "tasks" },
  // It is an error during each restart, which is worth no further message.
  "repeated-failures": { state: "warning", followsCallee: true },
  "no-primary": {},
  "two-primaries": {},
  "job-schedule": {},
  "job-run": {},
  "job-skipped": {},

  "no-leader": {},
  "unreachable-without-leader": {},
  "rule-failed": {},

  // Only the explanation of one service has these.
  "connection-refused": {},
  "connection-lost": {},
  "backlog-overflow": {},
  "unknown-name": {},

  quorum: { inCluster: quorumProblems },
  "traffic-unencrypted": { inCluster: clearTrafficProblems },
  "network-filling": { inCluster: fillingNetworkProblems },
  rehearsal: { inCluster: rehearsalProblem },
  "ignored-label": { inCluster: objectLabelProblems, inService: serviceLabelProblems },
  "database-open": { inCluster: openDatabaseProblems },
  "internal-open": { inCluster: openInternalProblems },
  "anonymous-data": { inService: anonymousProblem },
  "directory-untied": { inService: untiedDirectoryProblem },
  "replica-started-empty": { inService: keptVolumeProblem },
  "files-missing": { inService: missingFileProblem },
  "handover-unfinished": { inService: handoverProblem },
  "held-after-recovery": { inCluster: recoveryProblems },
  "drain-restored": { inCluster: restoredDrainProblems },
  "release-unfinished": { inCluster: releaseProblems },
  "service-missing": { inCluster: missingServices },
  "variables-pending": { inCluster: pendingVariables },
  "two-writers": { inService: writerProblem },
  "replicas-together": { inService: spreadProblems },
  "task-unstopped": { inCluster: unstoppedProblems },
  "budget-wait": { inService: budgetProblems },
  "update-rolled-back": { inService: rollbackProblem, isEvent: true, leastAgeMs: 60_000 },
  "memory-kills": { inService: memoryKillProblem, isEvent: true },
  "jobs-paused": { inCluster: restoredScheduleProblem },
  "image-copies": { inCluster: imageProblems },
  "image-unavailable": { inCluster: pullProblems },
  "notification-failed": { inCluster: notificationProblems },
  "client-certificate": { inCluster: expiringClientProblems },
  "volume-started-empty": { inCluster: emptyVolumeProblems },
  "volume-left-behind": {
    inCluster: (snapshot, nowMs) => [
      ...leftVolumeProblems(snapshot, nowMs),
      ...displacedVolumeProblems(snapshot, nowMs),
    ],
  },
  "move-stuck": { inCluster: moveProblems },
  "move-failed": { isEvent: true },
  "backup-fault": { inCluster: backupProblems, area: "backups" },
  "backup-stuck": { area: "backups" },
  "backup-missing": { area: "backups" },

  "ingress-off": { inCluster: allIngressProblems, area: "ingress" },
  "ingress-unserved": { area: "ingress" },
  "proxy-protocol": { area: "ingress", leastAgeMs: 60_000 },
  "redirect-loop": { area: "ingress" },
  certificate: { area: "ingress" },
  "route-labels": { inService: routeProblems, area: "ingress" },
  "route-closed": { area: "ingress" },
  "route-login": { area: "ingress" },
  "route-claim": { area: "ingress" },
  "route-bypass": { area: "ingress" },
  "route-middlewares": { area: "ingress" },
  "route-unconverted": { inCluster: unconvertedProblems, area: "ingress" },
  "route-traffic": { area: "ingress", followsCallee: true },
  "route-answer": { area: "ingress" },
  "route-retry": { inService: retryProblem, area: "ingress" },
  "route-missing": { area: "ingress" },

  "node-disk": { inReports: diskProblems, ofManyNodes: "have full disks" },
  clock: { inReports: clockProblems },
  "node-paused": { inReports: pauseProblems, isEvent: true },
  "node-memory": { inReports: hostResourceProblems },
  "node-cpu": {},
  "task-limit": { inReports: taskLimitProblems },
  "task-frozen": { inReports: frozenProblems },
  // Each second loses data, so it is sent at once, and not again when only the warning is left.
  "second-server": { inReports: secondServerProblems, state: "error", leastAgeMs: 60_000 },
  "engine-warning": { inReports: discardedSettingProblems },
  "pre-stop-failed": { inReports: failedHookProblems },
  "missed-name": { inReports: missedNameProblems },
  "ambiguous-name": { inReports: ambiguousNameProblems },
  "name-server": { inReports: nameServerProblems },
  mtu: { inReports: lostPacketProblems, leastAgeMs: 10_000 },
  "tunnel-tcp": { inReports: lostTcpProblems, leastAgeMs: 10_000 },
  gossip: { leastAgeMs: 30_000 },
  "node-conntrack": {},
  "node-neighbours": {},
  "node-firewall": {},
  "node-route": { inReports: routeFaultProblems, leastAgeMs: 10_000 },
  "port-closed": { inReports: closedPortProblems },
  "relay-open": { inReports: relayOpeningProblems },
  "port-taken": { inReports: takenPortProblems },
  "packet-loss": { inReports: packetLossProblems, leastAgeMs: 20_000 },
});

declare module "./problem.js" {
  interface ProblemKinds extends Record<keyof typeof KINDS, true> {}
}

export function rulesOf({ kind }: Pick<Problem, "kind">): KindRules {
  return KINDS[kind];
}
