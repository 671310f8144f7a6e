/** The view of one service. Only the parts of the route's `tab` are sent. */

import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { FieldChange } from "../../api/generated/tswarm/v1/history.js";
import { timestampMs } from "../../api/time.js";
import { routesOf } from "../../diagnosis/ingress/routes.js";
import { shownTaskName } from "../../diagnosis/wording.js";
import { specSettings } from "../../model/history/spec-changes.js";
import { bareAddress } from "../../model/network/address.js";
import { viewerSpec } from "../../model/secrets/viewer-forms.js";
import { serviceNetworks } from "../../model/service-spec.js";
import { containerOf, readWorkload } from "../../model/workload.js";
import { byName, networkName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { Role, Route } from "../protocol.js";
import { diagnosisPart } from "./diagnosis.js";
import { eventsPart, revisionsPart } from "./history.js";
import { LOGS_PART } from "./logs.js";
import { cut, nodeReference, type Reference, routeService } from "./objects.js";
import { mapPage, PAGE_SIZE, type Page, pageOf, searchOf } from "./paging.js";
import { type Assessment, assess, type ProblemRow, problemRowsOf } from "./problems.js";
import { type RouteLink, routeLink } from "./route-links.js";
import { outdatedTest, type ServiceRow, serviceRow } from "./service-rows.js";
import { failedAttempt, isRunning, slotStatus, slotsOf, type TaskRow, taskRow } from "./task-rows.js";
import { byUrgency, type Status } from "./tone.js";
import { trafficPart } from "./traffic/traffic-view.js";
import { graphsPart } from "./usage-graphs.js";
import type { Part, View } from "./view.js";

/** The number of earlier tasks that a slot lists, which is what a cluster keeps by default. */
const MAX_EARLIER = 5;
const MAX_ROUTES = 4;

export interface ServiceData extends ServiceRow {
  readonly problems: readonly ProblemRow[];
  readonly networks: readonly (Reference & { readonly virtualIp: string })[];
  /** The first of its routes. */
  readonly routes: readonly RouteLink[];
  readonly moreRoutes: number;
  /** The image as the specification has it; empty for a service that runs no containers. */
  readonly image: string;
  readonly hasPrevious: boolean;
  readonly changedMs: number;
  /** The expression with its time zone; empty for a service without a schedule. */
  readonly schedule: string;
  /** The time of the next run; 0 for none. */
  readonly nextRunMs: number;
}

export interface SlotRow {
  readonly key: string;
  readonly status: Status;
  readonly current: TaskRow;
  /** Whether a rollout has yet to replace the current task. */
  readonly isOutdated: boolean;
  /** The task whose failure the slot is recovering from. */
  readonly failed: TaskRow | undefined;
  /** The newest come first. */
  readonly earlier: readonly TaskRow[];
  /** How many of those still run, as during an update that starts first. */
  readonly leaving: number;
}

export interface Setting {
  readonly field: string;
  /** Undefined for a value that may be secret. */
  readonly value: string | undefined;
}

export function serviceData(assessment: Assessment, service: Service): ServiceData {
  const { networks } = assessment.snapshot;
  const virtualIps = new Map(service.endpoint?.virtualIps.map(({ networkId, addr }) => [networkId, bareAddress(addr)]));
  const ids = new Set([...serviceNetworks(service.spec).map(({ target }) => target), ...virtualIps.keys()]);
  const routes = routesOf(assessment.snapshot).byService.get(service.id) ?? [];
  const { expression, timeZone, next } = assessment.snapshot.schedules.get(service.id) ?? {};
  return {
    ...serviceRow(assessment, service),
    problems: problemRowsOf(assessment, service.id),
    networks: [...ids].flatMap((id) => {
      const network = networks.get(id);
      return network ? { id, name: networkName(network), virtualIp: virtualIps.get(id) ?? "" } : [];
    }),
    routes: routes.slice(0, MAX_ROUTES).map(routeLink),
    moreRoutes: Math.max(0, routes.length - MAX_ROUTES),
    image: containerOf(service.spec?.task)?.image ?? "",
    hasPrevious: service.previousSpec !== undefined,
    changedMs: timestampMs(service.meta?.updatedAt),
    schedule: expression ? `${expression} (${timeZone})` : "",
    nextRunMs: timestampMs(next),
  };
}

/** Lists the slots by name. Where they need several pages, those that need attention come first. */
export function slotRows(snapshot: ClusterSnapshot, service: Service, route: Route): Page<SlotRow> {
  const matches = searchOf(route);
  const found = slotsOf(snapshot.tasksByService.get(service.id) ?? [])
    .map((slot) => ({ slot, status: slotStatus(snapshot, slot), name: shownTaskName(snapshot, slot.current) }))
    .filter(({ slot: { current }, status, name }) =>
      matches(() => [name, status.text, nodeReference(snapshot, current.nodeId).name]),
    );
  const isLong = found.length > PAGE_SIZE;
  found.sort(
    (a, b) =>
      (isLong ? byUrgency(a.status.tone, b.status.tone) : 0) ||
      a.slot.current.slot - b.slot.current.slot ||
      byName(a.name, b.name),
  );
  const isOutdated = outdatedTest(service);
  return mapPage(pageOf(found, route), ({ slot, status }) => {
    const failed = failedAttempt(snapshot, slot);
    const earlier = slot.earlier.slice(0, MAX_EARLIER);
    return {
      key: slot.key,
      status,
      current: taskRow(snapshot, slot.current),
      isOutdated: isOutdated(slot.current),
      failed: failed && taskRow(snapshot, failed),
      earlier: earlier.map((task) => taskRow(snapshot, task)),
      leaving: earlier.filter((task) => isRunning(snapshot, task)).length,
    };
  });
}

/** Lists the fields that are set, in the words of tsctl's flags. Only an operator gets environment values and arguments. */
export function settingsOf({ networks }: ClusterSnapshot, { spec }: Service, role: Role): readonly Setting[] {
  if (!spec) return [];
  const nameOf = (id: string) => networks.get(id)?.spec?.annotations?.name ?? id;
  const variables = role === "operator" ? readWorkload(spec.task).settings.env : [];
  const values = new Map(variables.map((entry) => [`env ${entry.split("=", 1)[0]}`, entry.replace(/^[^=]*=?/, "")]));
  const settingOf = ({ field, after, hidden }: FieldChange): Setting => {
    const value = hidden ? values.get(field) : after;
    return { field, value: value && cut(value) };
  };
  return specSettings(role === "operator" ? spec : viewerSpec(spec), nameOf).map(settingOf);
}

function tabPart(route: Route): Readonly<Record<string, Part>> {
  const serviceId = route.id ?? "";
  switch (route.tab) {
    case "logs":
      return { logs: LOGS_PART };
    case "traffic":
      return { traffic: trafficPart(serviceId) };
    case "revisions":
      return { revisions: revisionsPart() };
    case "history":
      return { events: eventsPart(route, { serviceId }) };
    case "usage":
      return { graphs: graphsPart("service") };
    case "why":
      return { diagnosis: diagnosisPart("service") };
    case "settings":
      return {
        settings: { compute: (context) => settingsOf(context.snapshot(), routeService(context), context.role) },
      };
    default:
      return { slots: { compute: (context) => slotRows(context.snapshot(), routeService(context), route) } };
  }
}

export const serviceView: View = (route) => ({
  service: { compute: (context) => serviceData(assess(context), routeService(context)) },
  ...tabPart(route),
});
