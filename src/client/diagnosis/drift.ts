/** Asks nodes whether their kernels hold what is wanted, and turns the differences into problems. */
import {
  InspectorService,
  type NodeObservation,
  type ObservedItem,
  ObserveRequest,
} from "../../api/generated/tswarm/v1/link.js";
import type { ClusterSnapshot } from "../cluster-snapshot.js";
import type { Connection } from "../connection.js";
import { isDrifted, itemState, nodeError } from "../drift.js";
import { networkName, serviceName } from "../objects.js";
import { isDown } from "./facts.js";
import type { Problem } from "./problem.js";
import { counted, hostOf, onHost, readable, tsctl } from "./wording.js";

export interface DriftScope {
  /** Limits the kernel objects to those that a service depends on. */
  readonly serviceId?: string;
  readonly nodeId?: string;
}

export interface DriftSurvey {
  /** One for each node with drift. */
  readonly problems: readonly Problem[];
  /** How many nodes have answered. */
  readonly answered: number;
  /** The nodes that are not down and have not answered, each with the reason. */
  readonly silent: readonly { readonly node: string; readonly reason: string }[];
}

const DEFAULT_LIMIT_MS = 4000;
/** The share of the time limit that nodes get for each of the two looks. */
const LOOK_SHARE = 0.4;
const MAX_LOOK_MS = 600_000;

/** Asks all nodes for drift. @throws ClientError when the leader does not answer */
export async function findDrift(connection: Connection, snapshot: ClusterSnapshot): Promise<readonly Problem[]> {
  return (await surveyDrift(connection, snapshot, {}, DEFAULT_LIMIT_MS)).problems;
}

/** Reports only what two looks in a row show, since objects come and go with every task. @throws ClientError when the leader does not answer */
export async function surveyDrift(
  connection: Connection,
  snapshot: ClusterSnapshot,
  scope: DriftScope,
  limitMs: number,
): Promise<DriftSurvey> {
  const timeoutMs = Math.min(Math.ceil(limitMs * LOOK_SHARE), MAX_LOOK_MS);
  const look = async (nodeIds: readonly string[]) => {
    const fields = { serviceId: scope.serviceId, timeoutMs, nodeId: nodeIds.length === 1 ? nodeIds[0] : undefined };
    const { nodes } = await connection.call(InspectorService.observe, ObserveRequest.fromPartial(fields), limitMs);
    return nodes.filter(({ nodeId }) => nodeIds.length === 0 || nodeIds.includes(nodeId));
  };
  const first = await look(scope.nodeId ? [scope.nodeId] : []);
  const suspects = driftProblems(snapshot, scope, first, first).map(({ subject }) => subject.id);
  const second = suspects.length > 0 ? await look(suspects) : [];
  const failed = [...first, ...second].filter((one) => nodeError(one) && !isDown(snapshot.nodes.get(one.nodeId)));
  return {
    problems: driftProblems(snapshot, scope, first, second),
    answered: first.filter((one) => one.result !== undefined && !nodeError(one)).length,
    silent: failed.map((one) => ({ node: hostOf(snapshot, one.nodeId), reason: readable(snapshot, nodeError(one)) })),
  };
}

/** Returns a problem for each node with objects that have drifted in both observations. This function is pure. */
export function driftProblems(
  snapshot: ClusterSnapshot,
  scope: DriftScope,
  first: readonly NodeObservation[],
  second: readonly NodeObservation[],
): readonly Problem[] {
  const concerns = scopeTest(snapshot, scope);
  const drifted = ({ result }: NodeObservation) =>
    (result?.items ?? []).filter((one) => isDrifted(one) && concerns(one));
  const keyOf = (nodeId: string, { kind, place, key }: ObservedItem) => `${nodeId} ${kind} ${place} ${key}`;
  const before = new Set(first.flatMap((one) => drifted(one).map((item) => keyOf(one.nodeId, item))));
  return second.flatMap((observation) => {
    const { nodeId } = observation;
    const node = snapshot.nodes.get(nodeId);
    const items = drifted(observation).filter((item) => before.has(keyOf(nodeId, item)));
    const item = items.find(({ remedy }) => remedy !== "") ?? items[0];
    if (!item || !node) return [];
    const service = snapshot.services.get(item.serviceId || (scope.serviceId ?? ""));
    const network =
      snapshot.networks.get(item.networkId) ?? [...snapshot.networks.values()].find((n) => n.spec?.ingress);
    const target = service ? serviceName(service) : network && networkName(network);
    const isFirewall = item.kind === "firewall";
    return {
      key: `node/${nodeId}/drift`,
      severity: "warning",
      subject: { kind: "node", id: nodeId, name: hostOf(snapshot, nodeId) },
      summary: isFirewall
        ? "its firewall blocks traffic of the cluster"
        : `${counted(items.length, "kernel object")} drifted`,
      cause: readable(snapshot, itemText(item)),
      command: target && !isFirewall ? tsctl("net inspect", target) : onHost(node, "tsctl doctor"),
      sinceMs: undefined,
    } satisfies Problem;
  });
}

/** Nodes leave out the load balancers of other services, but not the objects of their networks and tasks. */
function scopeTest({ tasksByService }: ClusterSnapshot, { serviceId }: DriftScope): (item: ObservedItem) => boolean {
  if (serviceId === undefined) return () => true;
  const tasks = tasksByService.get(serviceId) ?? [];
  const networkIds = new Set(tasks.flatMap(({ networks }) => networks.map(({ network }) => network?.id)));
  const taskIds = new Set(tasks.map(({ id }) => id));
  return ({ serviceId: of, networkId, place }) => {
    if (of !== "") return of === serviceId;
    return networkId !== "" ? networkIds.has(networkId) : place === "host" || taskIds.has(place.split(".").at(-1)!);
  };
}

function itemText(item: ObservedItem): string {
  const { kind, key, place, wanted, found, remedy } = item;
  if (kind === "firewall") return `${key} is ${found}${remedy && `: ${remedy}`}`;
  const values = itemState(item) === "different" ? ` (${found} instead of ${wanted})` : "";
  return `${kind} ${key} in ${place} is ${itemState(item)}${values}; ${remedy || "the node repairs that by itself"}`;
}
