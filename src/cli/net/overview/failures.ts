/** Collects the connections that allow lists have refused, and those that have failed. The module is pure. */
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { callsOf, endText, FAILURES } from "../../../diagnosis/connections/calls.js";
import type { PeerFinder } from "../../../diagnosis/connections/peers.js";
import { isDown } from "../../../diagnosis/facts.js";
import { nodeError } from "../../../diagnosis/network/drift-counts.js";
import { ALLOW_FROM_LABEL, ALLOW_TO_LABEL, type AllowLabel, allowListOf } from "../../../model/network/allow-lists.js";
import { serviceName } from "../../../operations/objects.js";
import { unknownNamesOf } from "../connections.js";
import type { Evidence } from "./evidence.js";

export interface List {
  readonly service: string;
  readonly label: AllowLabel;
  readonly entries: readonly string[];
  /** How many connections it has refused on all nodes, since it has changed. */
  readonly refused: number;
  /** The nodes that count refusals, but are too old to remember them. */
  readonly forgetfulNodeIds: readonly string[];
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
      const counts = observations.flatMap(({ nodeId, result }) =>
        (result?.refusals?.lists ?? [])
          .filter((one) => one.serviceId === service.id && one.label === label && one.connections > 0)
          .map(({ connections }) => ({ nodeId, connections, history: result!.refusals!.history })),
      );
      return {
        service: serviceName(service),
        label,
        unreadNodeIds,
        entries: list.entries.map(({ text }) => text),
        refused: counts.reduce((sum, { connections }) => sum + connections, 0),
        forgetfulNodeIds: counts.flatMap(({ nodeId, history }) => (history ? [] : nodeId)),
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
    outcome === "refused" && refused.some((one) => one.from === from && one.to === to);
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
function refusalsOf({ services, observations, nowMs }: Evidence, peerOf: PeerFinder): readonly Failure[] {
  const names = new Map(services.map((service) => [service.id, serviceName(service)]));
  const sums = new Map<string, Failure>();
  for (const { nodeId, result } of observations) {
    // The node's clock may differ from this one.
    const { entries = [], nowMs: nodeNowMs = nowMs } = result?.refusals?.history ?? {};
    for (const { serviceId, label, peer, protocol, port, count, lastMs } of entries) {
      const own = names.get(serviceId);
      if (own === undefined) continue;
      const other = peerOf(peer, nodeId).name;
      const outcome = label === ALLOW_FROM_LABEL ? ALLOW_FROM_LABEL : ALLOW_TO_LABEL;
      const [from, called] = outcome === ALLOW_FROM_LABEL ? [other, own] : [own, other];
      const ends = { from, to: port > 0 ? endText(called, port, protocol) : called, outcome } as const;
      const ageMs = Math.max(0, nodeNowMs - lastMs);
      const sum = getOrAdd(sums, keyOf(ends), () => ({ ...ends, count: 0, ageMs }));
      sums.set(keyOf(ends), { ...ends, count: sum.count + count, ageMs: Math.min(ageMs, sum.ageMs!) });
    }
  }
  return [...sums.values()];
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
