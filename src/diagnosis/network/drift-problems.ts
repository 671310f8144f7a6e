/** Asks nodes whether their kernels have the wanted network state. A difference, called drift, is a problem. */
import {
  InspectorService,
  type NodeObservation,
  type ObservedItem,
  ObserveRequest,
} from "../../api/generated/tswarm/v1/link.js";
import { counted } from "../../model/text/format.js";
import { quote } from "../../model/text/shell-quote.js";
import type { Connection } from "../../operations/connection.js";
import { networkName, serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { isDown } from "../facts.js";
import type { WordedProblem } from "../problem.js";
import { hostOf, onHost, readable, tsctl } from "../wording.js";
import { isDrifted, itemState, nodeError, wholeRemedy } from "./drift-counts.js";

export interface DriftScope {
  /** Limits the kernel objects to those that a service depends on. */
  readonly serviceId?: string;
  readonly nodeId?: string;
}

export interface DriftSurvey {
  /** One for each node with drift. */
  readonly problems: readonly WordedProblem[];
  /** How many nodes have answered. */
  readonly answered: number;
  /** The nodes that are not down and have not answered, each with the reason. */
  readonly silent: readonly { readonly node: string; readonly reason: string }[];
}

/** The share of the time limit that nodes get for each of the two looks. */
const LOOK_SHARE = 0.4;
const MAX_LOOK_MS = 600_000;
/** Matches a remedy that is one command for the node's firewall, and not advice in words. */
const FIREWALL_COMMAND = /^(?:ip6?tables[\w-]*|nft|ufw|firewall-cmd) [\w ./=&:,"{}-]+$/;
const TUNNEL_PATHS: readonly string[] = ["tunnels", "IPsec", "WireGuard"];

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
    const request = ObserveRequest.fromPartial({ ...fields, wantsSummary: true });
    const { nodes } = await connection.call(InspectorService.observe, request, limitMs);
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
): readonly WordedProblem[] {
  const concerns = scopeTest(snapshot, scope);
  const drifted = ({ result }: NodeObservation) =>
    (result?.items ?? []).filter((one) => isDrifted(one) && concerns(one));
  const keyOf = (nodeId: string, { kind, place, key }: ObservedItem) => `${nodeId} ${kind} ${place} ${key}`;
  const before = new Set(first.flatMap((one) => drifted(one).map((item) => keyOf(one.nodeId, item))));
  return second.flatMap((observation): WordedProblem | readonly WordedProblem[] => {
    const { nodeId } = observation;
    const node = snapshot.nodes.get(nodeId);
    const items = drifted(observation).filter((item) => before.has(keyOf(nodeId, item)));
    const item = items.find(({ remedy }) => remedy !== "") ?? items[0];
    if (!item || !node) return [];
    const subject = { kind: "node", id: nodeId, name: hostOf(snapshot, nodeId) } as const;
    const about = { severity: "warning", subject } as const;
    if (item.kind === "firewall") {
      const { key, found } = item;
      const remedy = wholeRemedy(item, items);
      const isCommand = FIREWALL_COMMAND.test(remedy);
      return {
        ...about,
        kind: TUNNEL_PATHS.includes(key) ? "tunnel-firewall" : "node-firewall",
        key: `node/${nodeId}/firewall`,
        summary: "its firewall blocks traffic of the cluster",
        cause: readable(snapshot, `${key}: ${found}${remedy && !isCommand ? `; ${remedy}` : ""}`),
        command: onHost(node, isCommand ? quote(remedy) : "tsctl doctor"),
      };
    }
    const service = snapshot.services.get(item.serviceId || (scope.serviceId ?? ""));
    const network =
      snapshot.networks.get(item.networkId) ?? [...snapshot.networks.values()].find((n) => n.spec?.ingress);
    const target = service ? serviceName(service) : network && networkName(network);
    return {
      ...about,
      kind: "node-drift",
      key: `node/${nodeId}/drift`,
      summary: `${counted(items.length, "kernel object")} drifted`,
      cause: readable(snapshot, itemText(item)),
      command: target ? tsctl("net inspect", target) : onHost(node, "tsctl doctor"),
    };
  });
}

/** Adds the problems that nodes have reported. A firewall's rule against tunnels is the cause of the node's broken paths, and no problem beside them. */
export function withDrift(
  problems: readonly WordedProblem[],
  drift: readonly WordedProblem[],
): readonly WordedProblem[] {
  const firewallOf = ({ kind, subject }: WordedProblem) =>
    drift.find((one) => kind === "node-path" && one.kind === "tunnel-firewall" && one.subject.id === subject.id);
  const joined = problems.map((problem) => {
    const firewall = firewallOf(problem);
    if (!firewall) return problem;
    return {
      ...problem,
      cause: `${problem.cause}; its firewall has a rule against ${firewall.cause}`,
      command: firewall.command,
    };
  });
  const rest = drift.filter((one) => !problems.some((problem) => firewallOf(problem) === one));
  // A node's report may name the same firewall, but without the command that opens it.
  return [...joined.filter(({ key }) => !rest.some((one) => one.key === key)), ...rest];
}

/** A node that is asked for all items also sends the objects of other services' networks and tasks. */
export function scopeTest(
  { tasksByService }: ClusterSnapshot,
  { serviceId }: DriftScope,
): (item: ObservedItem) => boolean {
  if (serviceId === undefined) return () => true;
  const tasks = tasksByService.get(serviceId) ?? [];
  const networkIds = new Set(tasks.flatMap(({ networks }) => networks.map(({ network }) => network?.id)));
  const isOnIngress = tasks.some(({ networks }) => networks.some(({ network }) => network?.spec?.ingress));
  const places = new Set(["host", ...(isOnIngress ? ["ingress"] : []), ...tasks.map(({ id }) => id)]);
  return ({ serviceId: of, networkId, place }) => {
    if (of !== "") return of === serviceId;
    return networkId !== "" ? networkIds.has(networkId) : places.has(place.split(".").at(-1)!);
  };
}

function itemText(item: ObservedItem): string {
  const { kind, key, place, wanted, found, remedy } = item;
  const values = itemState(item) === "different" ? ` (${found} instead of ${wanted})` : "";
  return `${kind} ${key} in ${place} is ${itemState(item)}${values}; ${remedy || "the node repairs that by itself"}`;
}
