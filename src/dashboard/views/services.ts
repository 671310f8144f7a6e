/** The list of services, by stack. */

import { routesOf, siteName } from "../../diagnosis/ingress/routes.js";
import { byName } from "../../operations/objects.js";
import type { Route } from "../protocol.js";
import { LOGS_PART } from "./logs.js";
import { type Page, pageOf, searchOf } from "./paging.js";
import { type Assessment, assess } from "./problems.js";
import { searchedRoutes } from "./route-links.js";
import { type ServiceRow, serviceRows } from "./service-rows.js";
import { stackHeaderParts, stackParts } from "./stack.js";
import { byUrgency, needsAttention, type Tone } from "./tone.js";
import { sparklinesPart } from "./usage-graphs.js";
import type { View } from "./view.js";

export interface StackSummary {
  /** Empty for the services that are in no stack. */
  readonly name: string;
  /** The tone of the service that most needs attention. */
  readonly tone: Tone;
  readonly services: number;
  /** The replicas of its services, without those of jobs. */
  readonly running: number;
  readonly wanted: number;
}

export interface Stack extends StackSummary {
  readonly rows: readonly ServiceRow[];
}

export interface ServicesData {
  readonly page: Page<ServiceRow>;
  /** The stacks of the page's services. */
  readonly stacks: readonly StackSummary[];
  readonly total: number;
  readonly troubled: number;
}

/** Returns the stacks, those in trouble first. Otherwise names decide the order, so that rows stay in place during a rollout. */
export function stacksOf(assessment: Assessment): readonly Stack[] {
  const byStack = Map.groupBy(serviceRows(assessment).values(), ({ stack }) => stack);
  const stacks = [...byStack].map(([name, rows]): Stack => {
    const lasting = rows.filter(({ isJob }) => !isJob);
    return {
      name,
      tone: rows.map(({ status }) => status.tone).sort(byUrgency)[0]!,
      services: rows.length,
      running: lasting.reduce((sum, { ready, wanted }) => sum + Math.min(ready, wanted), 0),
      wanted: lasting.reduce((sum, { wanted }) => sum + wanted, 0),
      rows: rows.sort(
        (a, b) =>
          Number(needsAttention(b.status.tone)) - Number(needsAttention(a.status.tone)) || byName(a.name, b.name),
      ),
    };
  });
  return stacks.sort(
    (a, b) =>
      Number(needsAttention(b.tone)) - Number(needsAttention(a.tone)) ||
      Number(a.name === "") - Number(b.name === "") ||
      byName(a.name, b.name),
  );
}

/** The route's `stack` chooses one stack, `show=trouble` the services that need attention, and `q` searches. */
export function servicesData(assessment: Assessment, route: Route): ServicesData {
  const stacks = stacksOf(assessment).filter(({ name }) => route.stack === undefined || name === route.stack);
  const all = stacks.flatMap(({ rows }) => rows);
  const troubled = all.filter(({ status }) => needsAttention(status.tone));
  const matches = searchOf(route);
  const routes = routesOf(assessment.snapshot);
  const asked = searchedRoutes(routes, route);
  const routesOfRow = ({ id }: ServiceRow) => routes.byService.get(id) ?? [];
  const found = (route.show === "trouble" ? troubled : all).filter(
    (row) =>
      routesOfRow(row).some((one) => asked.includes(one)) ||
      matches(() => [row.name, row.stack, row.runs, row.status.text, ...row.ports, ...routesOfRow(row).map(siteName)]),
  );
  const page = pageOf(found, route);
  const shown = new Set(page.rows.map(({ stack }) => stack));
  const summaries = stacks.filter(({ name }) => shown.has(name)).map(({ rows: _, ...summary }) => summary);
  return { page, stacks: summaries, total: all.length, troubled: troubled.length };
}

export const servicesView: View = (route) => {
  if (route.stack && route.tab === "logs") return { ...stackHeaderParts(route.stack), logs: LOGS_PART };
  return {
    services: { compute: (context) => servicesData(assess(context), route) },
    sparklines: sparklinesPart("service", (context) => servicesData(assess(context), route).page),
    ...(route.stack && stackParts(route.stack)),
  };
};
