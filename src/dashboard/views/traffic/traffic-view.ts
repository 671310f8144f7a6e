/** Traffic by service over the last minutes, for the cluster and for one service. */

import type { RequestCounts } from "../../../api/generated/tswarm/v1/ingress.js";
import type { ServiceTraffic, TrafficAmounts } from "../../../api/generated/tswarm/v1/link.js";
import { routesOf } from "../../../diagnosis/ingress/routes.js";
import { NO_COUNTS } from "../../../model/ingress/request-outcomes.js";
import { serviceRow } from "../../../model/network/service-row.js";
import {
  addAmounts,
  addSeries,
  bytesOf,
  NO_AMOUNTS,
  TRAFFIC_STEP_MS,
  TRAFFIC_STEPS,
} from "../../../model/network/traffic.js";
import { addressesPrefix } from "../../../model/ports/host-address.js";
import { portRanges, publishedText } from "../../../model/ports/port-ranges.js";
import { rowPorts } from "../../../model/ports/publish-rows.js";
import { byName } from "../../../operations/objects.js";
import type { ClusterSnapshot } from "../../../operations/snapshot/cluster-snapshot.js";
import type { Route } from "../../protocol.js";
import { type Reference, serviceReference } from "../objects.js";
import { mapPage, type Page, pageOf, searchOf } from "../paging.js";
import type { ComputedPart, View } from "../view.js";
import { gapsOf, rounded, type TrafficAnswer, trafficSource } from "./traffic-source.js";

/** Rates per second, one for each step, the newest last. */
export type Series = Readonly<Record<keyof TrafficAmounts, readonly number[]>>;

export interface TrafficRow {
  /** A service; in the traffic of one service, a network. */
  readonly id: string;
  readonly name: string;
  /** Its published ports and virtual IPs. */
  readonly via: string;
  readonly rate: TrafficAmounts;
  /** Since the agents started. */
  readonly total: TrafficAmounts;
  /** The bytes per second of each step. */
  readonly bytes: readonly number[];
}

/** A service's requests through the HTTPS proxy, which pass no load balancer. */
export interface RequestRow extends Reference {
  readonly lastMinute: RequestCounts;
  readonly total: RequestCounts;
}

export interface TrafficData {
  /** Absent while the proxy has passed on no request, whatever the search. */
  readonly requests?: readonly RequestRow[];
  readonly stepMs: number;
  readonly series: Series;
  readonly rows: Page<TrafficRow>;
  /** Whether there is any row, whatever the search. */
  readonly hasTraffic: boolean;
  readonly nodes: { readonly counting: number; readonly all: number };
  readonly gaps: readonly string[];
}

const MAX_REQUEST_ROWS = 50;
const INTERVAL_MS = 2000;
const SILENCE: readonly number[] = Array(TRAFFIC_STEPS).fill(0);

export const trafficView: View = () => ({ traffic: trafficPart() });

/** The part "traffic": of all services, or of one by its networks. */
export function trafficPart(serviceId?: string): ComputedPart {
  const read = trafficSource();
  return {
    intervalMs: INTERVAL_MS,
    async compute(context) {
      const answer = await read(context, { serviceIds: serviceId === undefined ? [] : [serviceId], history: true });
      const snapshot = context.snapshot();
      const route = serviceId === undefined ? context.route : undefined;
      return { ...trafficData(snapshot, answer, route), requests: requestRows(snapshot, route ?? {}, serviceId) };
    },
  };
}

export function requestRows(snapshot: ClusterSnapshot, query: Route, serviceId?: string): TrafficData["requests"] {
  const rows = [...routesOf(snapshot).byService].flatMap(([id, [route]]) => {
    const { service, backend } = route!.shares.find((share) => share.service.id === id)!;
    const { counts: total = NO_COUNTS, lastMinute = NO_COUNTS } = backend ?? {};
    return total.requests > 0 && id === (serviceId ?? id) ? { ...serviceReference(service), lastMinute, total } : [];
  });
  if (rows.length === 0) return undefined;
  const matches = searchOf(query);
  return rows
    .filter(({ name }) => matches(() => [name]))
    .sort((a, b) => b.total.requests - a.total.requests || byName(a.name, b.name))
    .slice(0, MAX_REQUEST_ROWS);
}

/** @param route searches and pages the services; without one the rows are networks */
export function trafficData(snapshot: ClusterSnapshot, answer: TrafficAnswer, route: Route | undefined): TrafficData {
  const known = answer.services.filter(({ serviceId }) => snapshot.services.has(serviceId));
  const groups = Map.groupBy(known, (one) => (route ? one.serviceId : one.networkId));
  const matches = searchOf(route ?? {});
  const rows = [...groups]
    .map(([id, parts]) => {
      const name = (route ? snapshot.services : snapshot.networks).get(id)?.spec?.annotations?.name ?? id;
      const { requestBytes, responseBytes } = seriesOf(parts);
      const bytes = addSeries(requestBytes, responseBytes);
      // By the whole period, so that rows do not change places at every step.
      return { id, name, parts, bytes, weight: bytes.reduce((sum, value) => sum + value, 0) };
    })
    .filter(({ name }) => matches(() => [name]))
    .sort((a, b) => b.weight - a.weight || byName(a.name, b.name));
  return {
    stepMs: TRAFFIC_STEP_MS,
    series: seriesOf(known),
    rows: mapPage(pageOf(rows, route ?? {}), ({ id, name, parts, bytes }) => ({
      id,
      name,
      bytes: bytes.map(rounded),
      via: [...new Set(parts.flatMap((one) => entriesOf(snapshot, one)))].sort(byName).slice(0, 4).join(", "),
      rate: parts.reduce((sum, { rate }) => addAmounts(sum, rate), NO_AMOUNTS),
      total: parts.reduce((sum, { total }) => addAmounts(sum, total), NO_AMOUNTS),
    })),
    hasTraffic: known.some(({ total }) => bytesOf(total) > 0),
    nodes: { counting: answer.nodes.filter(({ missing }) => !missing).length, all: answer.nodes.length },
    gaps: gapsOf(answer),
  };
}

function seriesOf(parts: readonly ServiceTraffic[]): Series {
  const sum = (measure: keyof Series) =>
    parts.reduce((series, { history }) => addSeries(series, history?.[measure]), SILENCE).map(rounded);
  return { connections: sum("connections"), requestBytes: sum("requestBytes"), responseBytes: sum("responseBytes") };
}

function entriesOf(
  { services, networks }: ClusterSnapshot,
  { serviceId, networkId }: ServiceTraffic,
): readonly string[] {
  const row = serviceRow(services.get(serviceId)!, networkId, networks.get(networkId)?.spec?.ingress ?? false);
  if (!row) return [];
  const ports = portRanges(rowPorts(row));
  return ports.length > 0
    ? ports.map((port) => `${addressesPrefix(port.addresses) || ":"}${publishedText(port)}/${port.protocol}`)
    : [row.virtualAddress];
}
