/** Collects the connections that allow lists have refused, and those that have failed. The module is pure. */
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { RefusalHistory, RefusedConnections } from "../../../api/generated/tswarm/v1/link.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { callsOf, endText, FAILURES } from "../../../diagnosis/connections/calls.js";
import { type ListRefusal, listOf } from "../../../diagnosis/connections/lists.js";
import { lookUpRefusal } from "../../../diagnosis/connections/outside-names.js";
import type { PeerFinder } from "../../../diagnosis/connections/peers.js";
import { presentRefusal, refusedNames } from "../../../diagnosis/connections/refused-calls.js";
import { isDown } from "../../../diagnosis/facts.js";
import { nodeError } from "../../../diagnosis/network/drift-counts.js";
import { ALLOW_FROM_LABEL, ALLOW_TO_LABEL, type AllowLabel, allowListOf } from "../../../model/network/allow-lists.js";
import { nameOrGatewayEntry } from "../../../model/network/listed-names.js";
import { serviceName } from "../../../operations/objects.js";
import { unknownNamesOf } from "../connections.js";
import type { Evidence } from "./evidence.js";

export interface List {
  readonly service: string;
  readonly label: AllowLabel;
  readonly entries: readonly string[];
  /** How many connections it has refused on all nodes, since it has changed. */
  readonly refused: number;
  /** Whether a node had no room for some of the peers. */
  readonly hasOmitted: boolean;
  /** The nodes that are down or have not answered, and may have an earlier list. */
  readonly unreadNodeIds: readonly string[];
}

/** The connections from one party to one port of another that have ended in the same way. */
export interface Failure {
  readonly from: string;
  readonly to: string;
  readonly outcome: AllowLabel | (typeof FAILURES)[number] | "name not found";
  readonly count: number;
  /** Undefined for what the nodes see now. */
  readonly ageMs: number | undefined;
  /** Why a list with names or `host-gateway` has refused them, unless it allows them by now. */
  readonly refusal?: ListRefusal;
  /** Where such a call has gone, if a name stands in `to`. */
  readonly ends?: readonly string[];
}

export function listsOf({ snapshot, services, observations }: Evidence): readonly List[] {
  const silent = new Set(observations.filter(nodeError).map(({ nodeId }) => nodeId));
  const unreadNodeIds = [...snapshot.nodes.values()].flatMap((one) =>
    isDown(one) || silent.has(one.id) ? one.id : [],
  );
  return services.flatMap((service) =>
    ([ALLOW_FROM_LABEL, ALLOW_TO_LABEL] as const).flatMap((label) => {
      const list = allowListOf(label, service.spec?.annotations?.labels);
      if (!list) return [];
      const counts = observations.flatMap(({ result }) =>
        (result?.refusals?.lists ?? [])
          .filter((one) => one.serviceId === service.id && one.label === label && one.connections > 0)
          .map(({ connections }) => ({ connections, history: result!.refusals!.history })),
      );
      return {
        service: serviceName(service),
        label,
        unreadNodeIds,
        entries: list.entries.map(({ text }) => text),
        refused: counts.reduce((sum, { connections }) => sum + connections, 0),
        hasOmitted: counts.some(({ history }) =>
          label === ALLOW_FROM_LABEL ? history?.hasOmittedClients : history?.hasOmittedDestinations,
        ),
      };
    }),
  );
}

/** @returns the latest first */
export function failuresOf(evidence: Evidence, peerOf: PeerFinder): readonly Failure[] {
  const refused = refusalsOf(evidence, peerOf);
  // A task sees a list's refusal as that of a closed port.
  const isRefusal = ({ from, to, outcome }: Failure): boolean =>
    outcome === "refused" && refused.some((one) => one.from === from && (one.to === to || one.ends?.includes(to)));
  const failed = evidence.services.flatMap((service) => [
    ...failedCalls(evidence, service, peerOf),
    ...missedNames(evidence, service),
  ]);
  // In a network, both ends of a connection may have seen it fail.
  const distinct = new Map(failed.map((one) => [keyOf(one), one]));
  return [...refused, ...[...distinct.values()].filter((one) => !isRefusal(one))].sort(
    (a, b) => (a.ageMs ?? 0) - (b.ageMs ?? 0) || b.count - a.count,
  );
}

function keyOf({ from, to, outcome }: Pick<Failure, "from" | "to" | "outcome">): string {
  return JSON.stringify([from, to, outcome]);
}

/** Sums up what the nodes remember. */
function refusalsOf(evidence: Evidence, peerOf: PeerFinder): readonly Failure[] {
  const { services, observations, nowMs } = evidence;
  const byId = new Map(services.map((service) => [service.id, service]));
  const sums = new Map<string, Failure>();
  for (const { nodeId, result } of observations) {
    const history = result?.refusals?.history;
    // The node's clock may differ from this one.
    const { entries = [], nowMs: nodeNowMs = nowMs } = history ?? {};
    for (const entry of entries) {
      const { serviceId, label, peer, protocol, port, count, lastMs, isLookUp, listedName } = entry;
      const service = byId.get(serviceId);
      if (!service) continue;
      const withPort = (host: string): string => (port > 0 ? endText(host, port, protocol) : host);
      const [own, atAddress] = [serviceName(service), isLookUp ? peer : peerOf(peer, nodeId).name];
      // A name without a port stands for its look-ups, so a ping keeps its address.
      const other = (port > 0 && listedName) || atAddress;
      const outcome = label === ALLOW_FROM_LABEL ? ALLOW_FROM_LABEL : ALLOW_TO_LABEL;
      const [from, called] = outcome === ALLOW_FROM_LABEL ? [other, own] : [own, other];
      const key = { from, to: withPort(called), outcome } as const;
      const ageMs = Math.max(0, nodeNowMs - lastMs);
      const sum = getOrAdd(sums, keyOf(key), () => ({ ...key, count: 0, ageMs }));
      const refusal = sum.refusal ?? (outcome === ALLOW_TO_LABEL && explained(evidence, service, entry, history!));
      sums.set(keyOf(key), {
        ...sum,
        count: sum.count + count,
        ageMs: Math.min(ageMs, sum.ageMs!),
        ...(refusal && { refusal }),
        ...(listedName !== undefined && { ends: [...(sum.ends ?? []), withPort(atAddress)] }),
      });
    }
  }
  return [...sums.values()];
}

/** With a list of addresses alone, the row says it all. Pings are left out, since each `net check` sends one. */
function explained(
  { snapshot, survey }: Evidence,
  service: Service,
  entry: RefusedConnections,
  history: RefusalHistory,
): ListRefusal | undefined {
  const { peer, protocol, isLookUp } = entry;
  if (isLookUp) {
    const isMissing = refusedNames(snapshot, service, [history]).some(({ name }) => name === peer);
    return isMissing ? lookUpRefusal(snapshot, service, [peer]) : undefined;
  }
  if (protocol === "" || nameOrGatewayEntry(listOf(ALLOW_TO_LABEL, service)) === undefined) return undefined;
  return presentRefusal(snapshot, service, entry, survey.byService.get(service.id) ?? []);
}

function failedCalls({ survey }: Evidence, service: Service, peerOf: PeerFinder): readonly Failure[] {
  return callsOf(service, survey.byService.get(service.id) ?? [], peerOf).flatMap((call) =>
    FAILURES.filter((outcome) => call[outcome] > 0).map((outcome) => ({
      from: call.from.name,
      to: endText(call.to.name, call.port, call.protocol),
      outcome,
      count: call[outcome],
      ageMs: undefined,
    })),
  );
}

function missedNames({ snapshot }: Evidence, service: Service): readonly Failure[] {
  return unknownNamesOf(snapshot, service).map(({ name, count, lastAgeMs }) => ({
    from: serviceName(service),
    to: name,
    outcome: "name not found",
    count,
    ageMs: lastAgeMs,
  }));
}
