/**
 * The label that publishes ports of a service on some addresses only, which SwarmKit's specification cannot express. It lists them as `--publish` does:
 * `127.0.0.1:5432, [::1]:5432, 10.0.0.0/24:8000-8010/udp, wg0::80`. The last form names, by its target, a port whose number the cluster chooses.
 * The module is pure.
 */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { type PortConfig, PortConfig_Protocol as Protocol } from "../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { LastResult } from "../../async/last-result.js";
import { type Label, serviceLabel } from "../labels/label.js";
import { entryTexts } from "../text/split-words.js";
import { bracketed, combineAddresses, parseHostAddress } from "./host-address.js";
import { hasNativeIpv6 } from "./native-ipv6.js";
import { MAX_PORT, PROTOCOLS, rangeEnds } from "./ports.js";

export const PUBLISH_LABEL = "tswarm.publish-on";

export const PUBLISH_LABELS: readonly Label[] = [
  serviceLabel(PUBLISH_LABEL, "the only addresses on which ports are published", {
    form: "a list such as 127.0.0.1:5432,wg0:8000-8010/udp",
    restrictsAccess: true,
    reserves: /^(?:com\.)?tswarm[._-]publish/i,
  }),
];

/** Each address of a port costs every node rules, and a place in the service's row. */
const MAX_ADDRESSES = 16;
const MAX_ENTRIES = 256;
/** `ADDRESS:PUBLISHED`, `ADDRESS:PUBLISHED:TARGET` or `ADDRESS::TARGET`, each with an optional `/PROTOCOL`. */
const ENTRY = /^(\[[^\]]+\]|[^:[\]]+):([\d-]*)(?::([\d-]+))?(?:\/(\w+))?$/;

/** Returns the only addresses on which a port is published: undefined for all, and none for a port that stays closed. */
export type AddressesOf = (port: PortNumbers) => readonly string[] | undefined;

export type PortNumbers = Pick<PortConfig, "protocol" | "publishedPort" | "targetPort">;

export interface Restriction {
  /** Takes a port of the specification, or one with the number that the cluster has chosen. */
  readonly addressesOf: AddressesOf;
  /** What is wrong with the label. All ports stay closed then, since any of them may be the one that was meant. */
  readonly problem?: string;
}

/** A service's specification, or what a task has of it. */
export type PublishingSpec = Partial<Pick<ServiceSpec, "annotations" | "endpoint">>;

const UNRESTRICTED: Restriction = { addressesOf: () => undefined };

/** Many steps ask about the same specification, and reading the label takes time for each port. */
const restrictions = new WeakMap<readonly PortNumbers[], LastResult<Restriction>>();

class LabelError extends Error {}

/** Reads the label. @param ports those of the specification */
export function readRestriction(label: string | undefined, ports: readonly PortNumbers[]): Restriction {
  if (label === undefined) return UNRESTRICTED;
  try {
    const byKey = parseLabel(label, ports);
    return {
      addressesOf(port) {
        const own = portKey(port);
        const key = byKey.has(own) ? own : portKey({ ...port, publishedPort: 0 });
        return byKey.has(key) ? byKey.get(key) : [];
      },
    };
  } catch (error) {
    if (!(error instanceof LabelError)) throw error;
    return { addressesOf: () => [], problem: `label ${PUBLISH_LABEL}: ${error.message}` };
  }
}

export function restrictionOf(spec: PublishingSpec | undefined): Restriction {
  const label = spec?.annotations?.labels[PUBLISH_LABEL];
  if (label === undefined) return UNRESTRICTED;
  const ports = spec?.endpoint?.ports ?? [];
  return getOrAdd(restrictions, ports, () => new LastResult()).get([label], () => readRestriction(label, ports));
}

/** Returns the label and the ports that a task was given. They stay the same for as long as it runs. */
export function publishingOf({
  serviceAnnotations,
  endpoint,
}: Pick<Task, "serviceAnnotations" | "endpoint">): PublishingSpec {
  return { annotations: serviceAnnotations, endpoint: endpoint?.spec };
}

/** Whether any port is not open on all addresses. */
export function restrictsPorts(spec: PublishingSpec | undefined): boolean {
  const { addressesOf } = restrictionOf(spec);
  return spec?.endpoint?.ports.some((port) => addressesOf(port) !== undefined) ?? false;
}

/** Returns the keys of the ports that the label names, be it with 0.0.0.0. */
export function namedPorts(spec: PublishingSpec): ReadonlySet<string> {
  const label = restrictionOf(spec).problem === undefined ? spec.annotations?.labels[PUBLISH_LABEL] : undefined;
  const ports = entryTexts(label ?? "").flatMap((entry) => parseEntry(entry, spec.endpoint?.ports ?? []).selected);
  return new Set(ports.map(portKey));
}

/** Whether tasks of `known` publish their ports where and how `wanted` asks. A label that cannot be read asks for nothing, so that an upgrade replaces no task. */
export function publishesAlike(known: PublishingSpec | undefined, wanted: PublishingSpec | undefined): boolean {
  if (hasNativeIpv6(known) !== hasNativeIpv6(wanted)) return false;
  if (known?.annotations?.labels[PUBLISH_LABEL] === wanted?.annotations?.labels[PUBLISH_LABEL]) return true;
  const before = restrictionOf(known);
  const after = restrictionOf(wanted);
  const isSame = (port: PortNumbers) => before.addressesOf(port)?.join() === after.addressesOf(port)?.join();
  return after.problem !== undefined || (wanted?.endpoint?.ports ?? []).every(isSame);
}

/** Writes the label, with consecutive ports as ranges. @returns undefined when all ports are open on all addresses */
export function writeLabel(ports: readonly PortNumbers[], addressesOf: AddressesOf): string | undefined {
  const runs = new Map<string, { readonly before: string; readonly after: string; first: number; last: number }[]>();
  const numberOf = ({ publishedPort, targetPort }: PortNumbers) => publishedPort || targetPort;
  for (const port of ports.toSorted((a, b) => numberOf(a) - numberOf(b) || a.protocol - b.protocol)) {
    for (const address of addressesOf(port) ?? []) {
      const before = `${bracketed(address)}:${port.publishedPort === 0 ? ":" : ""}`;
      const after = `/${Protocol[port.protocol].toLowerCase()}`;
      const own = getOrAdd(runs, before + after, () => []);
      const run = own.at(-1);
      const number = numberOf(port);
      if (run && number <= run.last + 1) run.last = number;
      else own.push({ before, after, first: number, last: number });
    }
  }
  const entries = [...runs.values()]
    .flat()
    .map(({ before, after, first, last }) => `${before}${first}${last === first ? "" : `-${last}`}${after}`);
  return entries.length === 0 ? undefined : entries.join(",");
}

/** Identifies a port as the label does. */
export function portKey({ protocol, publishedPort, targetPort }: PortNumbers): string {
  return `${publishedPort || `:${targetPort}`}/${Protocol[protocol]?.toLowerCase()}`;
}

/** Returns the addresses of every port, by its key. @throws LabelError */
function parseLabel(label: string, ports: readonly PortNumbers[]): ReadonlyMap<string, readonly string[] | undefined> {
  const entries = entryTexts(label);
  if (entries.length === 0)
    throw new LabelError("the value is empty; name an address and a port, such as 127.0.0.1:5432");
  if (entries.length > MAX_ENTRIES) throw new LabelError(`the list has more than ${MAX_ENTRIES} entries; use ranges`);
  const named = new Map<string, string[]>(ports.map((port) => [portKey(port), []]));
  for (const entry of entries) {
    const { address, selected } = parseEntry(entry, ports);
    for (const port of selected) named.get(portKey(port))!.push(address);
  }
  const combined = new Map<string, readonly string[] | undefined>();
  return new Map(
    [...named].map(([key, given]) => {
      const addresses = getOrAdd(combined, given.join(), () => combineAddresses(given));
      if ((addresses?.length ?? 0) <= MAX_ADDRESSES) return [key, addresses];
      throw new LabelError(`port ${key} has more than ${MAX_ADDRESSES} addresses; use a prefix or an interface`);
    }),
  );
}

/** An entry without a protocol selects the ports of all protocols, so that none is left open by oversight. @throws LabelError */
function parseEntry(
  entry: string,
  ports: readonly PortNumbers[],
): { readonly address: string; readonly selected: readonly PortNumbers[] } {
  const wrong = (reason: string) => new LabelError(`${JSON.stringify(entry)} ${reason}`);
  const [, addressText = "", published = "", target, protocolText] = ENTRY.exec(entry) ?? [];
  const [first, last] = rangeEnds(published || target || "") ?? [0, 0];
  const targets = target === undefined ? undefined : rangeEnds(target);
  if (first < 1 || last < first || last > MAX_PORT || (target !== undefined && !targets)) {
    throw wrong("is not ADDRESS:PORT, such as 127.0.0.1:5432, [::1]:5432 or eth1:8000-8010/udp");
  }
  const protocol = protocolText && PROTOCOLS[protocolText.toLowerCase() as keyof typeof PROTOCOLS];
  if (protocolText && typeof protocol !== "number") throw wrong("has an unknown protocol; use tcp, udp or sctp");
  const address = parseHostAddress(addressText, { error: (message) => new LabelError(message) });
  const isChosen = published === "";
  const numberOf = (port: PortNumbers) => (isChosen ? port.targetPort : port.publishedPort);
  const selected = ports.filter(
    (port) =>
      isChosen === (port.publishedPort === 0) &&
      (!protocolText || port.protocol === protocol) &&
      numberOf(port) >= first &&
      numberOf(port) <= last &&
      (!targets || (port.targetPort >= targets[0] && port.targetPort <= targets[1])),
  );
  if (new Set(selected.map(numberOf)).size <= last - first) {
    throw wrong(`names a port that the service does not publish; ${publishedText(ports)}`);
  }
  return { address, selected };
}

function publishedText(ports: readonly PortNumbers[]): string {
  const shown = ports.slice(0, 4).map((port) => portKey(port).replace(/^:/, "::"));
  return ports.length === 0 ? "it publishes none" : `it has ${shown.join(", ")}${ports.length > 4 ? ", …" : ""}`;
}

/**
 * Returns a function that gives the earlier port which a port continues after a change: the one with its number, or
 * else one with its target that is gone. @param candidates the earlier ports that may be given
 */
export function continuedPorts<Port extends PortNumbers>(
  before: readonly Port[],
  after: readonly Port[],
  candidates = before,
): (port: Port) => Port | undefined {
  const targetOf = ({ targetPort, protocol }: PortNumbers) => `${targetPort}/${protocol}`;
  const [had, has] = [before, after].map((ports) => new Set(ports.map(portKey)));
  const byKey = new Map(candidates.map((port) => [portKey(port), port]));
  const gone = new Map(candidates.filter((port) => !has!.has(portKey(port))).map((port) => [targetOf(port), port]));
  return (port) => (had!.has(portKey(port)) ? byKey.get(portKey(port)) : gone.get(targetOf(port)));
}
