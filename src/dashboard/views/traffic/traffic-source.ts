/** What both views of traffic do with the leader's answer. */

import type {
  NodeTraffic,
  TrafficAmounts,
  TrafficRequest,
  TrafficResponse,
} from "../../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { bytesOf, NO_AMOUNTS } from "../../../model/network/traffic.js";
import { nameList } from "../../../operations/name-list.js";
import { readTraffic } from "../../../operations/nodes/traffic.js";
import type { ViewContext } from "../view.js";

/** Per second. */
export interface Rate {
  readonly connections: number;
  readonly bytes: number;
}

export interface TrafficAnswer extends TrafficResponse {
  /** When it arrived. */
  readonly atMs: number;
}

/** Nodes count in steps of several seconds, and the leader reuses an answer for this long for each node. */
const REUSE = { atLeastMs: 1500, perNodeMs: 10 };

/** Returns a function that reads traffic, and asks the leader no more often than it can have news. Its promise rejects with a ClientError. */
export function trafficSource(): (context: ViewContext, request: Partial<TrafficRequest>) => Promise<TrafficAnswer> {
  let last: { readonly key: string; readonly untilMs: number; readonly answer: Promise<TrafficAnswer> } | undefined;
  return ({ connection, snapshot, now }, request) => {
    const key = JSON.stringify(request);
    if (last?.key !== key || now() >= last.untilMs) {
      const untilMs = now() + Math.max(REUSE.atLeastMs, snapshot().nodes.size * REUSE.perNodeMs);
      last = { key, untilMs, answer: readTraffic(connection, request).then((answer) => ({ ...answer, atMs: now() })) };
    }
    return last.answer;
  };
}

/** Keeps the three digits that the page shows, so that less is sent. */
export function rounded(value: number): number {
  return Number.isFinite(value) && value > 0 ? Number(value.toPrecision(3)) : 0;
}

export function rateOf(amounts: TrafficAmounts = NO_AMOUNTS): Rate {
  return { connections: rounded(amounts.connections), bytes: rounded(bytesOf(amounts)) };
}

/** Says which traffic the answer leaves out, one sentence for each reason. */
export function gapsOf({ nodes, isTruncated }: Pick<TrafficResponse, "nodes" | "isTruncated">): readonly string[] {
  const byReason = new Map<string, NodeTraffic[]>();
  for (const node of nodes) if (node.missing) getOrAdd(byReason, node.missing, () => []).push(node);
  const gaps = [...byReason].slice(0, 5).map(([reason, some]) => {
    const names = nameList(some.map(({ hostname, nodeId }) => hostname || nodeId));
    return `Traffic through the load balancer of ${names} is not counted: ${some.length > 1 ? "each of these nodes" : "that node"} ${reason}.`;
  });
  return isTruncated
    ? [...gaps, "The cluster is large, so each node reports only its busiest services and tasks."]
    : gaps;
}
