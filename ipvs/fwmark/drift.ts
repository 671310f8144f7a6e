/** Compares the wanted services with IPVS and its mark rules, and reports each part separately. All functions are pure. */
import { describeServiceKey } from "../../native-bindings/ipvs/objects.js";
import { type DriftPart, extraFrontends, markPart, routePart } from "../drift-parts.js";
import type { DestinationDrift, VirtualService } from "../load-balancer.js";
import type { VirtualRoutes } from "../virtual-routes.js";
import { type IpvsServiceState, type KernelIpvs, keyOf, sameDestination, wantedIpvs } from "./ipvs-state.js";
import { isUdpMark, type MarkedFrontends, udpServicesOf } from "./udp-services.js";

export interface FwmarkObservation {
  readonly ipvs: KernelIpvs;
  /** The frontends (virtual addresses and published ports) that the kernel's rules match. */
  readonly ways: MarkedFrontends;
  /** Whether the chains have exactly the wanted rules, and the jumps to them exist. */
  readonly rulesAsWanted: boolean;
  readonly routes: VirtualRoutes;
}

/** Reports each part of a service once, although UDP has an IPVS service of its own. */
export function fwmarkDrift(wanted: readonly VirtualService[], found: FwmarkObservation): DestinationDrift[] {
  const withoutUdp = wanted.map((service) => ({
    ...service,
    published: service.published.filter(({ protocol }) => protocol !== "udp"),
  }));
  const keyOfRow = ({ serviceId, part, state, found = "" }: DestinationDrift) =>
    `${serviceId} ${part} ${state === "extra" ? found : ""}`;
  const drifts = servicesDrift(withoutUdp, sideOf(found, false));
  const places = new Map(drifts.map((drift, index) => [keyOfRow(drift), index]));
  for (const udp of servicesDrift(udpServicesOf(wanted), sideOf(found, true))) {
    const place = places.get(keyOfRow(udp));
    if (place === undefined) drifts.push(udp);
    else drifts[place] = joinRows(drifts[place]!, udp);
  }
  for (const text of found.ipvs.foreign) {
    drifts.push({
      serviceId: "",
      mark: 0,
      part: "service",
      state: "extra",
      found: `${text}, not managed by tswarm: kept`,
    });
  }
  if (!found.rulesAsWanted && drifts.every(({ part, state }) => part !== "mark" || state === "present")) {
    drifts.push({
      serviceId: "",
      mark: 0,
      part: "mark",
      state: "different",
      found: "chains or jumps of the mark rules",
    });
  }
  return drifts;
}

function joinRows(row: DestinationDrift, udp: DestinationDrift): DestinationDrift {
  const shown = row.state === "present" && udp.state !== "present" ? udp : row;
  return row.connections === undefined ? shown : { ...shown, connections: row.connections + (udp.connections ?? 0) };
}

/** Selects what the kernel has for UDP, or for the other protocols. */
function sideOf(found: FwmarkObservation, isUdp: boolean): FwmarkObservation {
  const { ipvs, ways } = found;
  const isOwnPort = (port: string) => port.startsWith("udp") === isUdp;
  return {
    ...found,
    ipvs: { ...ipvs, services: new Map([...ipvs.services].filter(([, { key }]) => isUdpMark(key.mark) === isUdp)) },
    ways: {
      virtualServices: isUdp ? (ways.udpServices ?? new Map()) : ways.virtualServices,
      virtualAddresses: ways.virtualAddresses,
      publishedServices: new Map([...ways.publishedServices].filter(([port]) => isOwnPort(port))),
      refusedPorts: new Set([...ways.refusedPorts].filter(isOwnPort)),
    },
  };
}

function servicesDrift(wanted: readonly VirtualService[], found: FwmarkObservation): DestinationDrift[] {
  const drifts: DestinationDrift[] = [];
  const states = wantedIpvs(wanted);
  for (const service of wanted) {
    const add = (part: DriftPart) => drifts.push({ serviceId: service.id, mark: service.mark, ...part });
    const name = describeServiceKey(keyOf(service));
    const actual = found.ipvs.services.get(name);
    const state = states.get(name)!;
    if (service.virtual) add(routePart(service.virtual, found.routes));
    add(markPart(service, found.ways));
    add(servicePart(state, actual));
    for (const part of destinationParts(state, actual)) add(part);
  }
  for (const [name, { key, scheduler }] of found.ipvs.services) {
    if (states.has(name)) continue;
    drifts.push({ serviceId: "", mark: key.mark, part: "service", state: "extra", found: `${name} ${scheduler}` });
  }
  return [...drifts, ...extraFrontends(wanted, found.ways, found.routes)];
}

function servicePart(wanted: IpvsServiceState, actual: IpvsServiceState | undefined): DriftPart {
  if (!actual) return { part: "service", state: "missing", wanted: wanted.scheduler };
  if (actual.scheduler === wanted.scheduler && actual.plain) return { part: "service", state: "present" };
  const found = actual.plain ? actual.scheduler : `${actual.scheduler} with other flags or persistence`;
  return { part: "service", state: "different", wanted: wanted.scheduler, found };
}

function destinationParts(wanted: IpvsServiceState, actual: IpvsServiceState | undefined): DriftPart[] {
  const parts: DriftPart[] = [];
  for (const [name, destination] of wanted.destinations) {
    const { address, weight } = destination;
    const existing = actual?.destinations.get(name);
    const common = { part: address, weight, connections: actual?.connections?.get(name) ?? 0 };
    if (!existing) parts.push({ ...common, state: "missing", wanted: `masquerade weight ${weight}` });
    else if (sameDestination(existing, destination)) parts.push({ ...common, state: "present" });
    else {
      const foundText = `${existing.forwarding} weight ${existing.weight}`;
      parts.push({ ...common, state: "different", wanted: `masquerade weight ${weight}`, found: foundText });
    }
  }
  for (const [name, { address, port, forwarding, weight }] of actual?.destinations ?? []) {
    if (wanted.destinations.has(name)) continue;
    const text = port === 0 ? address : name;
    parts.push({ part: text, state: "extra", found: `${forwarding} weight ${weight}` });
  }
  return parts;
}
