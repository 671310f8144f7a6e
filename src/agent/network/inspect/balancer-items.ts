/** Reads the load balancer of one sandbox for `tsctl net inspect`, and turns its parts into items. */
import { isIP } from "node:net";
import type { DestinationDrift } from "../../../../ipvs/load-balancer.js";
import { EndpointState, type ObservedItem, RotationRole } from "../../../api/generated/tswarm/v1/link.js";
import type { Endpoint } from "../../cluster-view.js";
import type { DataPlane } from "../data-plane/data-plane.js";
import { INGRESS_SANDBOX } from "../wanted/node-wanted.js";
import { rowKeyOf } from "../wanted/virtual-services.js";
import { ITEM_STATES, observedItem } from "./observed-item.js";
import { DETOURS } from "./packet-paths.js";

/** Most parts have one of these names, which is faster to see than that they are no addresses. */
const OWN_PARTS: ReadonlySet<string> = new Set(["route", "mark", "service", "setting"]);

/**
 * Compares a sandbox's load balancer with the kernel. The thread must be in the sandbox.
 * @param flows the connections on direct paths, by address and port
 * @param serviceId the only service that is needed, if any; the result may have others too
 */
export function balancerDrift(
  plane: DataPlane,
  sandboxId: string,
  flows: ReadonlyMap<string, number>,
  serviceId = "",
): readonly DestinationDrift[] {
  const { direct } = plane.wanted;
  const balancer = plane.balancer(sandboxId);
  const all = plane.wantedServices(sandboxId);
  const prefix = `${serviceId}/`;
  const services = serviceId === "" ? all : all.filter(({ id }) => id.startsWith(prefix));
  const drifts = (serviceId !== "" && balancer?.confirm?.(all, services)) || (balancer?.observe(all) ?? []);
  if (sandboxId !== INGRESS_SANDBOX) return drifts;
  // The ingress sandbox does not know the tasks that have had only direct connections.
  const onlyDirect = services.flatMap(({ id, mark }) =>
    [...(direct.get(id)?.neverBalanced ?? [])].map(
      (part): DestinationDrift => ({ serviceId: id, mark, part, state: "present", weight: 0 }),
    ),
  );
  return [...drifts, ...onlyDirect].map((drift) => withDirect(drift, plane, flows));
}

export function balancerKind({ part }: DestinationDrift): "destination" | "load-balancer" {
  return OWN_PARTS.has(part) || isIP(part) === 0 ? "load-balancer" : "destination";
}

/** Adds what the host sends straight to a task to its destination in the ingress sandbox. */
function withDirect(
  drift: DestinationDrift,
  { wanted }: DataPlane,
  flows: ReadonlyMap<string, number>,
): DestinationDrift {
  const path = wanted.direct.get(drift.serviceId);
  const address = path?.kept.get(drift.part);
  if (!path || !address) return drift;
  const connections = path.ports.reduce(
    (sum, { port }) => sum + (flows.get(`${address} ${port}`) ?? 0),
    drift.connections ?? 0,
  );
  return { ...drift, connections, ...(path.direct.has(drift.part) && { weight: 1 }) };
}

export function balancerItem(place: string, drift: DestinationDrift, plane: DataPlane): ObservedItem {
  const [serviceId = "", networkId = ""] = drift.serviceId.split("/");
  const rowKey = rowKeyOf(drift.serviceId);
  const name = plane.wanted.rows.services.get(rowKey)?.name ?? serviceId;
  const isDestination = balancerKind(drift) === "destination";
  const endpoint = isDestination
    ? [...plane.wanted.rows.endpointsOfService(rowKey).values()].find(
        ({ address, address6 }) => address === drift.part || address6 === drift.part,
      )
    : undefined;
  const path = plane.wanted.direct.get(drift.serviceId);
  const detour = path?.detours.get(drift.part);
  return observedItem({
    kind: isDestination ? "destination" : "load-balancer",
    place,
    key: `${name} 0x${drift.mark.toString(16)} ${drift.part}`,
    wanted: drift.wanted ?? "",
    found:
      drift.found ?? (endpoint && drift.state === "present" && drift.weight === 0 ? whyOutOfRotation(endpoint) : ""),
    state: ITEM_STATES[drift.state],
    networkId,
    serviceId,
    endpointId: endpoint?.id ?? "",
    weight: drift.weight ?? 0,
    connections: drift.connections ?? 0,
    ...(path?.direct.has(drift.part) && { isDirect: true }),
    ...(detour && { detour: DETOURS[detour] }),
  });
}

function whyOutOfRotation({ state, rotation, isUnreachable }: Endpoint): string {
  if (state === EndpointState.ENDPOINT_DRAINING && rotation?.isStopping === false) {
    return rotation.role === RotationRole.ROLE_UNHEALTHY ? "unhealthy" : "unconfirmed";
  }
  if (state === EndpointState.ENDPOINT_DRAINING) return "draining";
  return isUnreachable ? "unreachable" : "not preferred";
}
