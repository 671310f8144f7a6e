/** Relates the entries of a list of addresses to ports. The module is pure. */
import { PortConfig_Protocol as Protocol } from "../../api/generated/docker/swarmkit/v1/types.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { type PortNumbers, type PublishingSpec, restrictionOf } from "../ports/publish-label.js";
import {
  ALLOW_FROM_LABEL,
  type AllowEntry,
  type AllowList,
  allowListOf,
  coversPort,
  DEFAULT_CLIENTS_LABEL,
  type PortScope,
  scopeText,
  type TransportPort,
} from "./allow-lists.js";

type Scopes = readonly (PortScope | undefined)[];

const scopes = new WeakMap<AllowList, Scopes>();

/** A port whose number the cluster chooses has 0, so that only the entries for all ports are about it. */
export function transportPort({ protocol, publishedPort }: PortNumbers): TransportPort {
  return { protocol: Protocol[protocol]?.toLowerCase() as TransportPort["protocol"], port: publishedPort };
}

/** Returns the different ports of a list's entries, of which even a long list has few. */
export function scopesOf(list: AllowList | undefined): Scopes {
  return list ? getOrAdd(scopes, list, () => distinctScopes(list.entries)) : [];
}

export function isAbout(list: AllowList | undefined, port: TransportPort): boolean {
  return scopesOf(list).some((scope) => coversPort(scope, port));
}

export function isListed(spec: PublishingSpec | undefined, port: PortNumbers): boolean {
  return isAbout(allowListOf(ALLOW_FROM_LABEL, spec?.annotations?.labels), transportPort(port));
}

/** Whether a port has neither a list of clients nor an address of its own. "0.0.0.0/0" stands for all addresses. */
export function isOpenToAll(spec: PublishingSpec | undefined, port: PortNumbers): boolean {
  const addresses = restrictionOf(spec).addressesOf(port);
  return !isListed(spec, port) && (addresses?.some((address) => address.endsWith("/0")) ?? true);
}

/** Returns the ports in a list of clients that the service does not publish. */
export function unpublishedScopes(spec: PublishingSpec | undefined): readonly PortScope[] {
  const named = scopesOf(allowListOf(ALLOW_FROM_LABEL, spec?.annotations?.labels)).flatMap((scope) => scope ?? []);
  const published = named.length > 0 ? (spec?.endpoint?.ports.map(transportPort) ?? []) : [];
  return named.filter((scope) => !published.some((port) => coversPort(scope, port)));
}

/** Returns the list of clients that nodes enforce. One with a wrong port closes all, since any may have been meant. */
export function enforcedClients(spec: PublishingSpec | undefined): string | undefined {
  if (unpublishedScopes(spec).length > 0) return "none";
  const { [ALLOW_FROM_LABEL]: own, [DEFAULT_CLIENTS_LABEL]: byDefault } = spec?.annotations?.labels ?? {};
  return own !== undefined && byDefault !== undefined ? `${own},${byDefault}` : (own ?? byDefault);
}

export function includesScope(outer: PortScope | undefined, inner: PortScope | undefined): boolean {
  if (!outer || !inner) return !outer;
  return (
    (outer.protocol ?? inner.protocol) === inner.protocol && outer.first <= inner.first && inner.last <= outer.last
  );
}

/** Lists the entries `none` that close nothing, because others allow addresses for all their ports. */
export function idleNones(entries: readonly AllowEntry[]): readonly AllowEntry[] {
  const allowing = distinctScopes(entries.filter(({ addresses }) => addresses !== "none"));
  return entries.filter(
    ({ addresses, ports }) => addresses === "none" && allowing.some((scope) => includesScope(scope, ports)),
  );
}

/** Writes ports as they stand after an entry's colon, with consecutive ones as ranges. */
export function scopeTexts(ports: readonly TransportPort[]): readonly string[] {
  const ranges: { first: number; last: number; protocol: TransportPort["protocol"] }[] = [];
  for (const { protocol, port } of ports.toSorted((a, b) => a.protocol.localeCompare(b.protocol) || a.port - b.port)) {
    const range = ranges.at(-1);
    if (range?.protocol === protocol && port <= range.last + 1) range.last = port;
    else ranges.push({ first: port, last: port, protocol });
  }
  return ranges.map(scopeText);
}

function distinctScopes(entries: readonly AllowEntry[]): Scopes {
  return [...new Map(entries.map(({ ports }) => [scopeText(ports), ports])).values()];
}
