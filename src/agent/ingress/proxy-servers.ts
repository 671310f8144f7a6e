/** Chooses the tasks to which a proxy sends new requests, as the load balancers choose theirs. This module is pure. */
import { EndpointKind, EndpointState } from "../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { resultOf } from "../../model/ingress/check-history.js";
import { awaitsFirstPass, fails, isMajority } from "../../model/ingress/check-results.js";
import { portNumbers, withPorts } from "../../model/ingress/http-targets.js";
import { type Endpoint, isPreferred, preferReachable, type ServiceRow } from "../cluster-view.js";
import type { NetworkFacts } from "../network/network-facts.js";
import { serviceKey } from "../network/rows/row-table.js";
import { type RowContext, usableRows } from "../network/wanted/usable-rows.js";
import type { ProxyWanted, WantedServer } from "./wanted.js";

type Servers = ProxyWanted["servers"];

/** Rows are written by other nodes, and their ids become names in HAProxy's commands. */
const ID = /^[A-Za-z0-9]{1,64}$/;

/**
 * Returns the servers of each service that has any, in the order of their task ids.
 * @param ingress the ingress network; undefined while the node is on none
 * @param services the rows that say which services prefer the node's own tasks, by their keys
 */
export function proxyServers(
  rows: Iterable<Endpoint>,
  ingress: Pick<NetworkFacts, "id" | "subnet" | "gatewayPrefix"> | undefined,
  node: Omit<RowContext, "network">,
  services?: ReadonlyMap<string, ServiceRow>,
): Servers {
  const endpoints = [...rows].filter(({ networkId }) => networkId === ingress?.id);
  const byService = new Map<string, Endpoint[]>();
  // A row that the data plane ignores has no forwarding entry, or its address leads to another task.
  for (const row of usableRows({ endpoints, services: [] }, { ...node, network: ingress }).endpoints) {
    const proven = withoutUnprovenPorts(row);
    if (takesRequests(proven)) getOrAdd(byService, row.serviceId, () => []).push(proven);
  }
  const serversOf = (active: readonly Endpoint[]): readonly WantedServer[] =>
    preferReachable(active)
      .flatMap((row, _, serving) => {
        const failing = portsOutOfRotation(row, serving);
        const target = withPorts(row.http!, (port) => isPort(port) && !failing.includes(port));
        if (!target) return [];
        const server = { taskId: row.taskId, address: row.address, ...target };
        const preferredNodeId = services?.get(serviceKey(row))?.prefersSameNode ? node.nodeId : undefined;
        return isPreferred(row, preferredNodeId) ? { ...server, isPreferred: true } : server;
      })
      .sort((a, b) => (a.taskId < b.taskId ? -1 : 1));
  return new Map([...byService].map(([serviceId, active]) => [serviceId, serversOf(active)]));
}

/** Returns the ids of the services whose requests wait while they have no server. */
export function servicesBetweenTasks(services: Iterable<ServiceRow>): ReadonlySet<string> {
  const rows = Iterator.from(services).filter(({ isBetweenTasks }) => isBetweenTasks);
  return new Set(rows.map(({ serviceId }) => serviceId));
}

/** Leaves out the ports at which a new task has yet to pass the check that its predecessor passed. */
function withoutUnprovenPorts(row: Endpoint): Endpoint {
  const unproven = (row.checks?.results ?? []).filter(awaitsFirstPass).map(({ port }) => port);
  if (!row.http || unproven.length === 0) return row;
  return { ...row, http: withPorts(row.http, (port) => !unproven.includes(port)) };
}

/** Returns the ports at which a task fails a route check, unless most tasks that serve the same routes fail too. */
function portsOutOfRotation({ checks }: Endpoint, serving: readonly Endpoint[]): readonly number[] {
  return (checks?.results ?? []).filter(fails).flatMap((check) => {
    const verdicts = serving.flatMap(({ http, checks: { results = [] } = {} }) => {
      const { port } = resultOf(check, results) ?? check;
      return portNumbers(http).includes(port) ? results.some((one) => one.port === port && fails(one)) : [];
    });
    return isMajority(verdicts.filter(Boolean).length, verdicts.length) ? [] : check.port;
  });
}

function takesRequests({ kind, state, http, taskId, serviceId }: Endpoint): boolean {
  if (kind !== EndpointKind.ENDPOINT_TASK || state !== EndpointState.ENDPOINT_ACTIVE || !http) return false;
  return withPorts(http, isPort) !== undefined && ID.test(taskId) && ID.test(serviceId);
}

function isPort(port: number): boolean {
  return port >= 1 && port <= 65_535;
}
