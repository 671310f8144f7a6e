/** These filters select the results of List calls: one value of each list must match. An empty list matches everything. */

import type { Cluster, Config, Network, Secret, Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { nameKey } from "../../store/tables.js";

export interface CommonFilters {
  readonly names: readonly string[];
  readonly idPrefixes: readonly string[];
  readonly namePrefixes: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

export interface Named {
  readonly id: string;
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
}

export function fitsFilters(filters: CommonFilters | undefined, object: Named): boolean {
  if (!filters) return true;
  const name = nameKey(object.name);
  return (
    anyOf(filters.names, (wanted) => nameKey(wanted) === name) &&
    anyOf(filters.namePrefixes, (prefix) => name.startsWith(nameKey(prefix))) &&
    anyOf(filters.idPrefixes, (prefix) => object.id.startsWith(prefix)) &&
    hasLabels(object.labels, filters.labels)
  );
}

/** The filters of secrets and configs. As in SwarmKit, names and prefixes are alternatives: clients ask for an argument as both a name and an id. */
export function fitsPayloadFilters(filters: CommonFilters | undefined, object: Named): boolean {
  if (!filters) return true;
  const given = (["names", "namePrefixes", "idPrefixes"] as const).filter((key) => filters[key].length > 0);
  const ofLabels = { ...filters, names: [], namePrefixes: [], idPrefixes: [] };
  if (given.length === 0) return fitsFilters(ofLabels, object);
  return given.some((key) => fitsFilters({ ...ofLabels, [key]: filters[key] }, object));
}

/** Returns true when `fits` holds for one of the values, or when there are no values. */
export function anyOf<T>(values: readonly T[] | undefined, fits: (value: T) => boolean): boolean {
  return values === undefined || values.length === 0 || values.some(fits);
}

/** Returns whether the labels match; a wanted label without a value matches any value. */
export function hasLabels(
  labels: Readonly<Record<string, string>>,
  wanted: Readonly<Record<string, string>> | undefined,
): boolean {
  return Object.entries(wanted ?? {}).every(
    ([key, value]) => Object.hasOwn(labels, key) && (value === "" || labels[key] === value),
  );
}

export function namedBySpec({ id, spec }: Cluster | Network | Service | Secret | Config): Named {
  return { id, name: spec?.annotations?.name ?? "", labels: spec?.annotations?.labels ?? {} };
}
