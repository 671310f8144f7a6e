/** The drawing of a network: `?view=network&id=NETWORK`, and with `&service=SERVICE` that of one service with less folded. */

import type { Network, Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import { currentPortNote } from "../../../diagnosis/services/current-port-note.js";
import { encryptionOf } from "../../../model/encryption/network-encryption.js";
import { addressUseText, scarcest } from "../../../model/network/address-use.js";
import { networkDriver, nodeLocalDriver } from "../../../model/network/node-local-networks.js";
import { serviceNetworks } from "../../../model/service-spec.js";
import { ClientError, NotFoundError } from "../../../operations/failure.js";
import { byName } from "../../../operations/objects.js";
import { addressUseIn } from "../../../operations/snapshot/address-use.js";
import type { ClusterSnapshot } from "../../../operations/snapshot/cluster-snapshot.js";
import type { Route } from "../../protocol.js";
import { mapPage, type Page, pageOf, searchOf } from "../paging.js";
import { gapsOf, type TrafficAnswer, trafficSource } from "../traffic/traffic-source.js";
import type { View } from "../view.js";
import type { NetworkDrawing } from "./drawing.js";
import { findingsOf } from "./findings.js";
import { buildLane, type Limits } from "./lane.js";
import { NetworkState, placedTasks, TUNNEL_NAMES } from "./network-state.js";
import { isUnserved } from "./task-boxes.js";

const LANES = 8;
const LIMITS: Readonly<Record<"all" | "one", Limits>> = { all: { nodes: 5, tasks: 3 }, one: { nodes: 16, tasks: 12 } };
const MAX_FINDINGS = 5;
/** A drawing is kept this many times as long as it took, which matters only on a network with thousands of tasks. */
const REST_FACTOR = 10;

/** The services of a network, and those that a route draws. */
export interface Selection {
  readonly network: Network;
  readonly services: readonly Service[];
  readonly drawn: Page<Service>;
  readonly limits: Limits;
}

interface LastDrawing {
  readonly snapshot: ClusterSnapshot;
  readonly selection: Selection;
  readonly answer: TrafficAnswer | ClientError;
  readonly drawing: NetworkDrawing;
  readonly restUntilMs: number;
}

export const networkView: View = () => {
  const read = trafficSource();
  let last: LastDrawing | undefined;
  return {
    drawing: {
      intervalMs: 1000,
      async compute(context) {
        const snapshot = context.snapshot();
        if (last && performance.now() < last.restUntilMs) return last.drawing;
        const selection = last?.snapshot === snapshot ? last.selection : selectServices(snapshot, context.route);
        const serviceIds = selection.drawn.rows.map(({ id }) => id).sort();
        // Without any id, the request would be for all services.
        const request = serviceIds.length > 0 ? { serviceIds, flows: true } : { serviceIds: ["none"] };
        const answer = await read(context, request).catch((error: unknown) => {
          if (error instanceof ClientError) return error;
          throw error;
        });
        if (last?.snapshot === snapshot && last.answer === answer) return last.drawing;
        const beganMs = performance.now();
        const drawing = drawNetwork(snapshot, selection, answer);
        const restUntilMs = beganMs + (performance.now() - beganMs) * REST_FACTOR;
        last = { snapshot, selection, answer, drawing, restUntilMs };
        return drawing;
      },
    },
  };
};

/** Puts services in trouble first, and then those with published ports. @throws NotFoundError */
export function selectServices(snapshot: ClusterSnapshot, route: Route): Selection {
  const { id = "" } = route;
  const network =
    snapshot.networks.get(id) ?? [...snapshot.networks.values()].find(({ spec }) => spec?.annotations?.name === id);
  if (!network) throw new NotFoundError(`no such network: ${id}`);
  const services = [...snapshot.services.values()].filter(
    ({ spec, endpoint }) =>
      serviceNetworks(spec).some(({ target }) => target === network.id) ||
      endpoint?.virtualIps.some(({ networkId }) => networkId === network.id),
  );
  const matches = searchOf(route);
  const ranked = services
    .map((service) => {
      const tasks = placedTasks(snapshot, service);
      const isWrong = isUnserved(service, tasks) || tasks.some((task) => currentPortNote(snapshot, task));
      const rank = isWrong ? 0 : service.endpoint?.ports.length ? 1 : 2;
      return { service, rank, name: service.spec?.annotations?.name ?? "" };
    })
    .filter(({ service, name }) => (route.service ? service.id === route.service : matches(() => [name])))
    .sort((a, b) => a.rank - b.rank || byName(a.name, b.name));
  const drawn = mapPage(pageOf(ranked, route, LANES), ({ service }) => service);
  return { network, services, drawn, limits: route.service ? LIMITS.one : LIMITS.all };
}

/** The function is pure. @param answer an error when the leader has none: the drawing then has no counters */
export function drawNetwork(
  snapshot: ClusterSnapshot,
  { network, services, drawn, limits }: Selection,
  answer: TrafficAnswer | ClientError,
): NetworkDrawing {
  const state = new NetworkState(snapshot, network, services, answer instanceof ClientError ? undefined : answer);
  const isOverlay = nodeLocalDriver(network) === undefined;
  const tunnel = isOverlay ? TUNNEL_NAMES[state.kind]! : "";
  const findings = isOverlay && services.length > 0 ? findingsOf(state) : [];
  const use = scarcest(addressUseIn(snapshot, network));
  const { annotations, ingress, internal, attachable, driverConfig } = network.spec ?? {};
  return {
    name: annotations?.name ?? network.id,
    facts: [
      `${networkDriver(network)} network`,
      ...(network.ipam?.configs.map(({ subnet }) => subnet) ?? []),
      use && `${addressUseText(use)} in use`,
      isOverlay && (encryptionOf(driverConfig?.options) ? `encrypted with ${tunnel}` : "not encrypted"),
      ingress && "carries the published ports",
      internal && "internal",
      attachable && "attachable",
    ].filter((fact): fact is string => Boolean(fact)),
    tunnel,
    findings: findings.slice(0, MAX_FINDINGS),
    moreFindings: Math.max(0, findings.length - MAX_FINDINGS),
    gaps:
      answer instanceof ClientError
        ? [
            `Traffic counters, changes to kernel settings (drift) and paths between nodes are not shown: ${answer.message}.`,
          ]
        : gapsOf(answer),
    lanes: mapPage(isOverlay ? drawn : { ...drawn, rows: [], total: 0 }, (service) =>
      buildLane(state, service, limits),
    ),
    services: services.length,
  };
}
