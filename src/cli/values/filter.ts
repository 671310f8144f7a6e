/** Parses `--filter KEY=VALUE` of lists, as docker does. */
import { type Matchers, matchAll } from "../../operations/filters.js";
import { UsageError } from "../failure.js";
import { splitPair } from "./pair.js";

/** Returns the values of each key. @throws UsageError for an unknown key or an invalid value */
export function filterValues(
  texts: readonly string[],
  known: Readonly<Record<string, { readonly words?: readonly string[] }>>,
  flag = "--filter",
): ReadonlyMap<string, readonly string[]> {
  const values = new Map<string, string[]>();
  for (const text of texts) {
    const [key, value] = splitPair(text);
    if (!Object.hasOwn(known, key) || !value) {
      const keys = Object.keys(known).map((one) => `${one}=`);
      throw new UsageError(`${flag}: "${text}" is not a valid filter; write ${choice(keys)}, followed by a value`);
    }
    const { words } = known[key]!;
    if (words && !words.includes(value)) {
      throw new UsageError(`${flag}: "${value}" is not a valid value for ${key}; use ${choice(words)}`);
    }
    values.set(key, [...(values.get(key) ?? []), value]);
  }
  return values;
}

/** Returns a function that tells whether an object matches all filters. @throws UsageError */
export function readFilters<T>(texts: readonly string[], matchers: Matchers<T>, flag?: string): (object: T) => boolean {
  return matchAll(filterValues(texts, matchers, flag), matchers);
}

function choice(words: readonly string[]): string {
  return words.join(", ").replace(/, (?!.*, )/, " or ");
}
