/** What agents, managers and clients agree on about counted traffic. */
import type { TrafficAmounts } from "../../api/generated/tswarm/v1/link.js";

/** How often a node reads its counters. It is a multiple of the 2 s at which IPVS updates them, so that steady traffic has a steady rate. */
export const TRAFFIC_STEP_MS = 6000;
/** The steps that a node remembers: five minutes. */
export const TRAFFIC_STEPS = 50;
/** The most services that a request may name. */
export const MAX_TRAFFIC_SERVICES = 1000;
/** The limit on the text of a drift, which a node chooses. */
export const MAX_DRIFT_TEXT = 300;

export const NO_AMOUNTS: TrafficAmounts = { connections: 0, requestBytes: 0, responseBytes: 0 };

export function addAmounts(one = NO_AMOUNTS, other = NO_AMOUNTS): TrafficAmounts {
  return {
    connections: one.connections + other.connections,
    requestBytes: one.requestBytes + other.requestBytes,
    responseBytes: one.responseBytes + other.responseBytes,
  };
}

export function bytesOf({ requestBytes, responseBytes }: TrafficAmounts = NO_AMOUNTS): number {
  return requestBytes + responseBytes;
}

/** Orders by the present rate, and then by the total. */
export function busiestFirst<T extends { readonly rate?: TrafficAmounts; readonly total?: TrafficAmounts }>(
  one: T,
  other: T,
): number {
  return bytesOf(other.rate) - bytesOf(one.rate) || bytesOf(other.total) - bytesOf(one.total);
}

/** Adds two series that end at the same time. */
export function addSeries(one: readonly number[] = [], other: readonly number[] = []): number[] {
  const length = Math.min(Math.max(one.length, other.length), TRAFFIC_STEPS);
  return Array.from({ length }, (_, index) => (one.at(index - length) ?? 0) + (other.at(index - length) ?? 0));
}
