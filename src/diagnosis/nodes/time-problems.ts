/** Finds wrong clocks and machines that were paused. This module is pure. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { humanDuration } from "../../api/time.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { reportsOf } from "../health-reports.js";
import { type Problem, problemAbout } from "../problem.js";
import { CLUSTER, hostOf, nodeSubject, onHost, readable, tsctl } from "../wording.js";

/** The same as `tsctl doctor` tolerates. */
const MAX_SKEW_MS = 30_000;
/** Certificates are valid from an hour before they are issued. */
const CERTIFICATE_SKEW_MS = 3_600_000;

/** How far a clock is ahead of the caller's, give or take half the duration of the call. */
interface Offset {
  readonly aheadMs: number;
  readonly errorMs: number;
}

const CALLER: Offset = { aheadMs: 0, errorMs: 0 };

/** Compares each node's clock with the median. The caller's own clock only decides between the two in the middle. */
export function clockProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  const clocks = clocksOf(snapshot).sort((a, b) => a.aheadMs - b.aheadMs);
  const lower = clocks[(clocks.length - 1) >> 1];
  const upper = clocks[clocks.length >> 1];
  if (!lower || !upper) return [];
  const median = Math.abs(lower.aheadMs) <= Math.abs(upper.aheadMs) ? lower : upper;
  const wrong = clocks.filter((clock) => differ(clock, median));
  const right = clocks.length - wrong.length;
  const reference = right === 1 ? hostOf(snapshot, median.node.id) : `${right} other nodes`;
  const problems = wrong.map(({ node, aheadMs }): Problem => {
    const skewMs = aheadMs - median.aheadMs;
    const effects = [
      "its logs have wrong times",
      ...(node.managerStatus ? ["scheduled jobs run at wrong times while the node is the leader"] : []),
      ...(Math.abs(skewMs) > CERTIFICATE_SKEW_MS ? ["certificates may be refused when the node connects again"] : []),
    ];
    return {
      ...problemAbout("clock", nodeSubject(node), "clock"),
      severity: "warning",
      summary: "its clock is wrong",
      cause: readable(snapshot, `it is ${skewText(skewMs)} ${reference}; ${effects.join(", and ")}`),
      command: onHost(node, "timedatectl set-ntp true"),
    };
  });
  if (clocks.some((clock) => !differ(clock, CALLER))) return problems;
  return problems.concat({
    ...problemAbout("clock", CLUSTER, "clock"),
    severity: "warning",
    summary: "this computer and the cluster disagree about the time",
    cause: `this computer is ${skewText(-median.aheadMs)} the cluster, so the ages that it shows are wrong; if this computer's clock is right, correct the clocks of the nodes`,
    command: "date -u",
  });
}

function clocksOf(snapshot: ClusterSnapshot): (Offset & { readonly node: Node })[] {
  return reportsOf(snapshot).flatMap(([node, { host }]) => {
    const reply = snapshot.reports.get(node.id);
    if (!host?.clockMs || !reply || !("report" in reply)) return [];
    const { askedMs, answeredMs } = reply;
    return { node, aheadMs: host.clockMs - (askedMs + answeredMs) / 2, errorMs: Math.abs(answeredMs - askedMs) / 2 };
  });
}

function differ(a: Offset, b: Offset): boolean {
  return Math.abs(a.aheadMs - b.aheadMs) > MAX_SKEW_MS + a.errorMs + b.errorMs;
}

function skewText(aheadMs: number): string {
  return `${humanDuration(Math.round(Math.abs(aheadMs) / 1000) * 1000)} ${aheadMs > 0 ? "ahead of" : "behind"}`;
}

export function pauseProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  return reportsOf(snapshot).flatMap(([node, { host }]): Problem | [] => {
    if (!host?.pause) return [];
    const { durationMs, ageMs, count } = host.pause;
    const minutes = Math.ceil((ageMs + durationMs) / 60_000) + 1;
    return {
      ...problemAbout("node-paused", nodeSubject(node), "pause"),
      severity: "warning",
      summary: `the host was paused ${count > 1 ? `${count} times, last ` : ""}for ${humanDuration(durationMs)}, ${humanDuration(ageMs)} ago`,
      cause:
        "its agent was frozen, as happens during a snapshot or migration of a virtual machine, a suspend or heavy swapping; the agent runs again, but the node's tasks may have been replaced",
      command: tsctl(`events --since ${minutes}m --until 0s`),
    };
  });
}
