/** Reads the parameter `filters`: `{"name":{"web":true}}`, or the older `{"name":["web"]}`. */

import type { Config, Secret } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { labelFilters, type Matchers, matchAll } from "../../operations/filters.js";
import { parseJson } from "../json.js";
import { type ApiCall, ApiError } from "../route.js";

/** The values of each filter that is given. */
export class Filters {
  readonly #values: ReadonlyMap<string, readonly string[]>;

  constructor(values: ReadonlyMap<string, readonly string[]>) {
    this.#values = values;
  }

  get(key: string): readonly string[] {
    return this.#values.get(key) ?? [];
  }

  /** Returns whether a value passes a filter; every value passes one that is not set. */
  allows(key: string, value: string): boolean {
    const values = this.get(key);
    return values.length === 0 || values.includes(value);
  }

  /** Returns whether a name passes the filter `name`, which has prefixes. The managers ignore their case, but Docker does not. */
  allowsName(name: string): boolean {
    const prefixes = this.get("name");
    return prefixes.length === 0 || prefixes.some((prefix) => name.startsWith(prefix));
  }

  /** Returns `{zone: "a"}` for the filter `label=zone=a`. */
  labels(key = "label"): { [name: string]: string } {
    return labelFilters(this.get(key));
  }

  /** Returns whether an object passes the filters that have a matcher. @param instead replaces the values of some filters */
  rule<T>(matchers: Matchers<T>, instead: Readonly<Record<string, readonly string[]>> = {}): (object: T) => boolean {
    return matchAll(new Map([...this.#values, ...Object.entries(instead)]), matchers);
  }

  /** Turns the words of a filter into values. @throws ApiError for an unknown word */
  words<T>(key: string, words: Readonly<Record<string, T>>): T[] {
    return this.get(key)
      .filter((word) => word !== "")
      .map((word) => {
        const found = Object.hasOwn(words, word.toLowerCase()) ? words[word.toLowerCase()] : undefined;
        if (found === undefined) throw new ApiError(400, `Invalid ${key} filter: '${word}'`);
        return found;
      });
  }
}

/** Parses the parameter `filters` of a request. @param known the filters that the route has @throws ApiError for others, and for a malformed parameter */
export function filtersOf(call: ApiCall, known: readonly string[]): Filters {
  const values = parseFilters(call);
  const unknown = [...values.keys()].find((key) => !known.includes(key));
  if (unknown !== undefined) throw new ApiError(400, `invalid filter '${unknown}'`);
  return new Filters(values);
}

/** Returns whether a secret or a config passes the filters `names`, `name` and `id`. For these objects one of them is enough, and names have no case. */
export function allowsPayload(filters: Filters, { id, spec }: Secret | Config): boolean {
  const name = spec?.annotations?.name.toLowerCase() ?? "";
  const passes = [
    ...filters.get("names").map((whole) => name === whole.toLowerCase()),
    ...filters.get("name").map((prefix) => name.startsWith(prefix.toLowerCase())),
    ...filters.get("id").map((prefix) => id.startsWith(prefix)),
  ];
  return passes.length === 0 || passes.includes(true);
}

/** Returns what the managers can apply of the filters of secrets and configs: they require each filter to match. */
export function payloadFilters(filters: Filters) {
  const given = { names: filters.get("names"), namePrefixes: filters.get("name"), idPrefixes: filters.get("id") };
  const isSingle = Object.values(given).filter(({ length }) => length > 0).length === 1;
  return { ...(isSingle ? given : {}), labels: filters.labels() };
}

/** Parses the parameter `filters`, whatever its keys are. @throws ApiError when it is malformed */
export function parseFilters(call: Pick<ApiCall, "query">): ReadonlyMap<string, readonly string[]> {
  const given = Object.entries(parse(call.query.get("filters") || "{}"));
  return new Map(given.map(([key, wanted]) => [key, valuesOf(wanted)]));
}

function parse(given: string): object {
  try {
    const parsed = parseJson(given) ?? {};
    if (typeof parsed === "object" && !Array.isArray(parsed)) return parsed;
  } catch {
    // The error below names what is wrong.
  }
  throw new ApiError(400, "invalid filter");
}

function valuesOf(wanted: unknown): readonly string[] {
  if (Array.isArray(wanted) && wanted.every((value) => typeof value === "string")) return wanted;
  if (wanted === null) return [];
  if (typeof wanted !== "object" || Array.isArray(wanted)) throw new ApiError(400, "invalid filter");
  return Object.keys(wanted);
}
