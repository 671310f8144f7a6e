import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../api/generated/docker/swarmkit/v1/types.js";
import { bracketed, isEveryAddress, parseHostAddress } from "../../model/ports/host-address.js";
import { type PortRange, portRanges, publishedText, targetText } from "../../model/ports/port-ranges.js";
import {
  type AskedPort,
  MAX_PORT,
  type PortErrors,
  PROTOCOLS,
  PUBLISH_MODES,
  parseShortPorts,
  portRange,
} from "../../model/ports/ports.js";
import { type AddressesOf, publishingOf, restrictionOf } from "../../model/ports/publish-label.js";
import { UsageError } from "../failure.js";
import { splitPair } from "./pair.js";

/**
 * Reads what to publish: `8080:80`, `80` (the cluster chooses the published port), `8080-8082:80-82`, each with an optional
 * `/udp` or `/sctp`; or `published=8080,target=80,protocol=tcp,mode=host`. An address, a prefix or an interface comes first in the one
 * form, and is `host_ip` in the other.
 * @throws UsageError
 */
export function parseAskedPorts(text: string, flag: string): AskedPort[] {
  const error = (message: string) => new UsageError(`${flag}: ${message}`);
  const errors: PortErrors = { error, wrong: (reason) => error(`"${text}" ${reason}`) };
  return text.includes("=") ? parseLong(text, errors) : parseShortPorts(text, errors, true);
}

function parseLong(text: string, errors: PortErrors): AskedPort[] {
  const { wrong } = errors;
  const values = new Map<string, string>();
  for (const [given, value] of text.split(",").map(splitPair)) {
    const key = /^host[-_]?ip$/i.test(given) ? "host_ip" : given;
    if (value === undefined || !["published", "target", "protocol", "mode", "name", "host_ip"].includes(key)) {
      throw wrong(`has an invalid field "${key}"; use published=, target=, protocol=, mode=, host_ip= or name=`);
    }
    if (values.has(key)) throw wrong(`sets ${key} twice`);
    values.set(key, value);
  }
  if (!values.has("target")) throw wrong("has no target=PORT");
  const protocol = PROTOCOLS[(values.get("protocol") ?? "tcp").toLowerCase() as keyof typeof PROTOCOLS];
  if (typeof protocol !== "number") throw wrong("has an unknown protocol; use tcp, udp or sctp");
  const publishMode = PUBLISH_MODES[(values.get("mode") ?? "ingress").toLowerCase() as keyof typeof PUBLISH_MODES];
  if (typeof publishMode !== "number") throw wrong("has an unknown mode; use ingress or host");
  const [target, published] = ["target", "published"].map((key) =>
    values.has(key) ? portRange(values.get(key)!) : [0],
  );
  if (!target || !published) {
    throw wrong(`has an invalid port; use a number from 1 to ${MAX_PORT}`);
  }
  if (target.length !== published.length) throw wrong("needs ranges of the same length in published= and target=");
  const hostIp = values.get("host_ip");
  const address = hostIp ? { address: parseHostAddress(hostIp, errors) } : {};
  const name = values.get("name") ?? "";
  return target.map((targetPort, at) => ({
    name,
    protocol,
    targetPort,
    publishedPort: published[at]!,
    publishMode,
    ...address,
  }));
}

/** Selects the ports that `--publish-rm` removes: a target port, or a published and a target port, of one protocol. */
export interface PortSelector {
  readonly targetPort: number;
  /** The published port; any port when absent. */
  readonly publishedPort?: number;
  readonly protocol: Protocol;
  /** The one address to remove from a restricted port; the whole port when absent. */
  readonly address?: string;
}

/** Reads `80`, `80/udp`, `8080:80` or `127.0.0.1:8080:80`. @throws UsageError */
export function parsePortSelector(text: string, flag: string): PortSelector[] {
  return parseAskedPorts(text, flag).map(({ targetPort, publishedPort, protocol, address = "" }) => ({
    targetPort,
    ...(publishedPort !== 0 && { publishedPort }),
    protocol,
    ...(!isEveryAddress(address) && { address }),
  }));
}

/** Tells whether the selector selects a port. */
export function selectsPort(selector: PortSelector, port: PortConfig): boolean {
  return (
    port.targetPort === selector.targetPort &&
    port.protocol === selector.protocol &&
    (selector.publishedPort === undefined || selector.publishedPort === port.publishedPort)
  );
}

/** Returns a function that finds the ports of a selector, in a time that does not grow with a range. */
export function portFinder<T extends PortConfig>(ports: readonly T[]): (selector: PortSelector) => readonly T[] {
  const byTarget = Map.groupBy(ports, ({ targetPort }) => targetPort);
  return (selector) => byTarget.get(selector.targetPort)?.filter((port) => selectsPort(selector, port)) ?? [];
}

/** Rejects two ports of one service with the same published port. @throws UsageError */
export function refuseDuplicatePorts(ports: readonly PortConfig[], flag: string): void {
  const seen = new Set<string>();
  for (const port of ports) {
    if (port.publishedPort === 0) continue;
    const key = `${port.publishedPort}/${protocolName(port.protocol)}`;
    if (seen.has(key)) throw new UsageError(`${flag}: port ${key} is published twice`);
    seen.add(key);
  }
}

/** Names a protocol: `tcp`, `udp` or `sctp`. */
export function protocolName(protocol: Protocol): string {
  return Protocol[protocol]?.toLowerCase() ?? String(protocol);
}

/** Names a publish mode: `ingress` or `host`. */
export function publishModeName(mode: PublishMode): string {
  return PublishMode[mode]?.toLowerCase() ?? String(mode);
}

/** Writes ports, and those that are consecutive on both sides as one range: `*:8080-8082->80-82/tcp`. A restricted port is written for each of its addresses. */
export function formatPorts(ports: readonly PortConfig[], addressesOf?: AddressesOf): string[] {
  const sorted = [...ports].sort(
    (a, b) => a.protocol - b.protocol || a.publishedPort - b.publishedPort || a.targetPort - b.targetPort,
  );
  const runs: PortConfig[][] = [];
  for (const port of sorted) {
    const last = runs.at(-1)?.at(-1);
    const follows =
      last !== undefined &&
      last.protocol === port.protocol &&
      last.publishMode === port.publishMode &&
      addressesOf?.(last)?.join() === addressesOf?.(port)?.join() &&
      last.publishedPort > 0 &&
      last.publishedPort + 1 === port.publishedPort &&
      last.targetPort + 1 === port.targetPort;
    if (follows) runs.at(-1)!.push(port);
    else runs.push([port]);
  }
  return runs.flatMap((run) => formatRange({ ...run[0]!, count: run.length }, addressesOf));
}

/** Writes a port or a range, once for each of its addresses. */
export function formatRange(range: PortRange<PortConfig>, addressesOf?: AddressesOf): string[] {
  const addresses = addressesOf?.(range);
  if (range.count === 1 && !addresses) return [formatPort(range)];
  const hosts = addresses?.length === 0 ? ["closed"] : (addresses?.map(bracketed) ?? ["*"]);
  return hosts.map((host) => `${host}:${publishedText(range)}->${targetText(range)}/${protocolName(range.protocol)}`);
}

/** Writes ports of a task in their order, with the addresses that it publishes them on. */
export function formatTaskPorts(task: Task, ports: readonly PortConfig[]): string[] {
  const { addressesOf } = restrictionOf(publishingOf(task));
  return portRanges(ports, addressesOf).flatMap((range) => formatRange(range, addressesOf));
}

/** Writes a port as docker does, `*:8080->80/tcp`. */
export function formatPort(port: PortConfig): string {
  const published = port.publishedPort === 0 ? "" : `*:${port.publishedPort}->`;
  return `${published}${port.targetPort}/${protocolName(port.protocol)}`;
}
