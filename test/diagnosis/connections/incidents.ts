/** Builds a service that calls a database, and what the nodes have seen of its connections. */
import test from "ava";
import { Network, type Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ContainerSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { RefusalHistory, type RefusedConnections } from "../../../src/api/generated/tswarm/v1/link.js";
import { HealthReport } from "../../../src/api/generated/tswarm/v1/node_reports.js";
import { TaskSample } from "../../../src/api/generated/tswarm/v1/task_traffic.js";
import { timestampOf } from "../../../src/api/time.js";
import type { ServiceTraffic } from "../../../src/cli/net/connections.js";
import { connectionProblems } from "../../../src/diagnosis/connections/problems.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import { asAnsweringOnly } from "../../../src/model/network/internal-tasks.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { idOf, NOW_MS, node, service, task } from "../sample-cluster.js";

export type Fields = Parameters<typeof TaskSample.fromPartial>[0];

export interface Incident {
  /** The service that is looked at; web by default. */
  readonly of?: "db";
  /** Undefined for a service whose task has failed. */
  readonly web?: Fields;
  readonly db?: Fields;
  readonly env?: readonly string[];
  /** Further settings of web's container. */
  readonly container?: Parameters<typeof ContainerSpec.fromPartial>[0];
  /** Whether the services were updated after all refusals. */
  readonly isUpdated?: boolean;
  readonly missed?: string;
  /** A name server of web that fails. */
  readonly failing?: string;
  /** Whether the node has not answered for db. */
  readonly isUnread?: boolean;
  readonly isInternal?: boolean;
  readonly answersOnly?: boolean;
  /** Of both services. */
  readonly labels?: Record<string, string>;
  /** What the node remembers of web. */
  readonly refused?: readonly Partial<RefusedConnections>[];
}

export const H1 = node("h1");
export const SHOP = Network.fromPartial({
  id: idOf("shop"),
  spec: { annotations: { name: "shop" } },
  driverState: { name: "overlay" },
  ipam: { configs: [{ subnet: "10.0.1.0/24" }] },
});
/** The node's clock differs from that of tsctl. */
export const NODE_NOW_MS = NOW_MS - 86_400_000;
export const [WEB_VIP, DB_VIP, DB_VIP6] = ["10.0.1.2", "10.0.1.3", "fd00::3"];

export function member(
  name: string,
  addresses: readonly string[],
  env: readonly string[] = [],
  network = SHOP.id,
): Service {
  const runtime = { $case: "container", value: { image: "a:1", env } } as const;
  const endpoint = {
    virtualIps: addresses.map((addr) => ({ networkId: network, addr: `${addr}/24` })),
    ports: name === "db" ? [{ publishedPort: 15432, targetPort: 5432 }] : [],
  };
  return service(name, { runtime, networks: [{ target: network }] }, { endpoint });
}

export function trafficOf(incident: Incident): ServiceTraffic {
  const services = { web: member("web", [WEB_VIP], incident.env), db: member("db", [DB_VIP, DB_VIP6]) };
  for (const { spec } of Object.values(services)) Object.assign(spec!.annotations!.labels, incident.labels);
  const container = ContainerSpec.fromPartial({ image: "a:1", env: incident.env, ...incident.container });
  Object.assign(services.web.spec!.task!, { runtime: { $case: "container", value: container } });
  if (incident.isUpdated) Object.assign(services.web, { meta: { updatedAt: timestampOf(NODE_NOW_MS) } });
  const parts = (["web", "db"] as const).map((name) => ({
    task: task(services[name], incident[name] ? {} : { state: TaskState.FAILED, err: "task: non-zero exit (1)" }),
    sample: incident[name] && TaskSample.fromPartial(incident[name]),
  }));
  if (incident.answersOnly) parts[0]!.task = asAnsweringOnly(parts[0]!.task);
  const miss = { serviceId: services.web.id, taskId: parts[0]!.task.id, name: incident.missed, count: 2 };
  const nameServers = incident.failing ? [{ ownerId: services.web.id, address: incident.failing }] : [];
  const report = HealthReport.fromPartial({ network: { missedNames: incident.missed ? [miss] : [], nameServers } });
  const other = Network.fromPartial({ id: idOf("other"), spec: { annotations: { name: "other" } } });
  const foreign = service(
    "media_files",
    { networks: [{ target: "media", aliases: ["files"] }] },
    { spec: { annotations: { name: "media_files", labels: { [STACK_LABEL]: "media" } } } },
  );
  const snapshot = snapshotOf({
    nodes: [H1],
    networks: [{ ...SHOP, spec: { ...SHOP.spec!, internal: incident.isInternal ?? false } }, other],
    services: [...Object.values(services), member("cache", [], [], other.id), foreign],
    tasks: parts.map((part) => part.task),
    reports: new Map([[H1.id, { report, askedMs: NOW_MS, answeredMs: NOW_MS }]]),
  });
  const sampled = parts.flatMap(({ task, sample }) => (sample ? [[task.serviceId, [{ task, sample }]] as const] : []));
  const entries = incident.refused?.map((one) => ({ serviceId: services.web.id, taskId: parts[0]!.task.id, ...one }));
  const refusals = [RefusalHistory.fromPartial({ entries, nowMs: NODE_NOW_MS })];
  return {
    snapshot,
    service: services[incident.of ?? "web"],
    survey: { byService: new Map(sampled.slice(0, incident.isUnread ? 1 : 2)), unread: [], unasked: 0, refusals },
  };
}

export const on = (address: string, more: object = {}): Fields => ({
  listeners: [{ protocol: "tcp", address, port: 5432, backlog: 128, ...more }],
});
export const DB = on("0.0.0.0");
export const calling = (peer: string, port: number, counts: object): Fields => ({
  flows: [{ protocol: "tcp", peer, port, ...counts }],
});
export const FAILED = { totals: { opened: 30, failedAttempts: 30 } };
export const REFUSING = { totals: { sentResets: 30 } };
export const PROXIED = { web: calling("203.0.113.9", 3128, { closed: 50 }), db: DB };
export const PROXY_ENV = ["http_proxy=http://203.0.113.9:3128", "API=http://db:5432/v1"];

/** @param seconds the ages of the first and of the last refusal */
export function refusedCall(count: number, seconds: readonly [number, number], more: Partial<RefusedConnections> = {}) {
  const [firstMs, lastMs] = seconds.map((age) => NODE_NOW_MS - 1000 * age);
  return { label: "tswarm.allow-to", peer: "192.168.7.5", protocol: "tcp", port: 25, count, firstMs, lastMs, ...more };
}
export const LISTED = { web: {}, labels: { "tswarm.allow-to": "public" } };
export const EVERY_20_S = refusedCall(6, [112, 12]);
export const [OUTSIDE, NAMES] = ["203.0.113.9", "api.example:443, *.mirror.example"];

export function named(more: Incident, list = NAMES): Incident {
  return { web: {}, ...more, labels: { "tswarm.allow-to": list, ...more.labels } };
}

export function refusedName(peer: string, count = 2, seconds = 10): Partial<RefusedConnections> {
  return refusedCall(count, [seconds, seconds], { peer, protocol: "", port: 0, isLookUp: true });
}

export function refusedAt(peer: string, port: number, listedName?: string): Incident {
  return { refused: [{ ...EVERY_20_S, peer, port, listedName }] };
}

export type Case = readonly [title: string, Incident, expected: RegExp | undefined];

/** Defines a test for each case. */
export function testIncidents(cases: readonly Case[]): void {
  for (const [title, incident, expected] of cases) {
    test(`${title} is ${expected ? "named" : "no problem"}`, (t) => {
      const { snapshot, service, survey } = trafficOf(incident);
      const found = connectionProblems(snapshot, [service], survey, NOW_MS).map(
        ({ kind, summary, cause, command }) => `${kind}: ${summary}: ${cause}: ${command}`,
      );
      t.is(found.length, expected ? 1 : 0, found.join("\n"));
      if (expected) t.regex(found[0]!, expected);
    });
  }
}
