/** Reads the parameter `filters`: `{"name":{"web":true}}`, or the older `{"name":["web"]}`. */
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

  /** Returns `{zone: "a"}` for the filter `label=zone=a`. */
  labels(key = "label"): { [name: string]: string } {
    return Object.fromEntries(
      this.get(key).map((given) => {
        const [name = "", ...value] = given.split("=");
        return [name, value.join("=")];
      }),
    );
  }

  /** Turns the words of a filter into values. @throws ApiError for an unknown word */
  words<T>(key: string, words: Readonly<Record<string, T>>): T[] {
    return this.get(key).map((word) => {
      const found = words[word.toLowerCase()];
      if (found === undefined) throw new ApiError(400, `Invalid ${key} filter: '${word}'`);
      return found;
    });
  }
}

/** Parses the parameter `filters` of a request. @param known the filters that the route has @throws ApiError for others, and for a malformed parameter */
export function filtersOf(call: ApiCall, known: readonly string[]): Filters {
  const given = call.query.get("filters") || "{}";
  const values = new Map<string, readonly string[]>();
  for (const [key, wanted] of Object.entries(parse(given))) {
    if (!known.includes(key)) throw new ApiError(400, `invalid filter '${key}'`);
    values.set(key, valuesOf(wanted));
  }
  return new Filters(values);
}

function parse(given: string): object {
  try {
    const parsed: unknown = JSON.parse(given);
    if (typeof parsed === "object" && parsed !== null && !Array.isArray(parsed)) return parsed;
  } catch {
    // The error below names what is wrong.
  }
  throw new ApiError(400, "invalid filter");
}

function valuesOf(wanted: unknown): readonly string[] {
  if (Array.isArray(wanted)) return wanted.map(String);
  if (typeof wanted !== "object" || wanted === null) throw new ApiError(400, "invalid filter");
  return Object.keys(wanted);
}
