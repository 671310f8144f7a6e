/** The first view: what is wrong and why, what is changing, and a summary of the rest. */
import {
  NodeStatus_State as NodeState,
  RaftMemberStatus_Reachability as Reachability,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { gapsOf } from "../../diagnosis/unanswered-sources.js";
import { byName } from "../../operations/objects.js";
import type { Route } from "../protocol.js";
import { isBackedUp, isRetired } from "./backups.js";
import { recentEventsPart } from "./history.js";
import { mapPage, type Page, pageOf } from "./paging.js";
import { type Assessment, assess, type ProblemRow, problemRow } from "./problems.js";
import { type ServiceRow, serviceRows } from "./service-rows.js";
import { type StackSummary, stacksOf } from "./services.js";
import { byUrgency, needsAttention, type Share } from "./tone.js";
import type { View } from "./view.js";

const MAX_PROBLEMS = 10;
const MAX_STACKS = 8;
const MAX_SERVICES_OF_STACK = 8;
const MAX_ROLLOUTS = 5;
const RECENT_EVENTS = 5;

export interface StackOverview extends StackSummary {
  /** The services that most need attention; the others are folded. */
  readonly shown: readonly Pick<ServiceRow, "id" | "name" | "status" | "ready" | "wanted">[];
}

export interface OverviewData {
  readonly problems: Page<ProblemRow>;
  /** What the leader has not reported on, so that its problems would be missing: "backups". */
  readonly unchecked: readonly string[];
  readonly services: Share;
  readonly tasks: Share;
  readonly nodes: Share;
  readonly managers: Share;
  /** The volumes and targets that have backups or a schedule for them, unless the backups are old and no more are expected. */
  readonly backups: Share;
  readonly rollouts: readonly ServiceRow[];
  readonly stacks: readonly StackOverview[];
  readonly moreStacks: number;
}

function shareOf<One>(all: readonly One[], isGood: (one: One) => boolean): Share {
  return { good: all.filter(isGood).length, all: all.length };
}

export function overviewData(assessment: Assessment, route: Route, nowMs: number = Date.now()): OverviewData {
  const services = [...serviceRows(assessment).values()];
  const nodes = [...assessment.snapshot.nodes.values()];
  const managers = nodes.flatMap(({ managerStatus }) => managerStatus ?? []);
  const stacks = stacksOf(assessment);
  return {
    problems: mapPage(pageOf(assessment.problems, route, MAX_PROBLEMS), problemRow),
    unchecked: gapsOf(assessment.snapshot, nowMs).map(({ source, reason }) => (source === "hosts" ? reason : source)),
    services: shareOf(services, ({ status, ready, wanted, isJob }) =>
      assessment.snapshot.leaderless
        ? status.tone === "ok"
        : !needsAttention(status.tone) && (isJob || ready >= wanted),
    ),
    tasks: {
      good: stacks.reduce((sum, { running }) => sum + running, 0),
      all: stacks.reduce((sum, { wanted }) => sum + wanted, 0),
    },
    nodes: shareOf(nodes, ({ status }) => status?.state === NodeState.READY),
    managers: shareOf(managers, ({ reachability }) => reachability === Reachability.REACHABLE),
    backups: shareOf(assessment.snapshot.backups?.statuses.filter((one) => !isRetired(one)) ?? [], isBackedUp),
    rollouts: services
      .filter(({ rollout }) => rollout)
      .sort((a, b) => byName(a.name, b.name))
      .slice(0, MAX_ROLLOUTS),
    stacks: stacks.slice(0, MAX_STACKS).map(({ rows, ...summary }) => {
      const urgent = new Set(
        rows.toSorted((a, b) => byUrgency(a.status.tone, b.status.tone)).slice(0, MAX_SERVICES_OF_STACK),
      );
      const shown = rows.filter((row) => urgent.has(row));
      return {
        ...summary,
        shown: shown.map(({ id, name, status, ready, wanted }) => ({ id, name, status, ready, wanted })),
      };
    }),
    moreStacks: Math.max(0, stacks.length - MAX_STACKS),
  };
}

export const overviewView: View = (route) => ({
  overview: { compute: (context) => overviewData(assess(context), route, context.now()) },
  events: recentEventsPart(RECENT_EVENTS),
});
