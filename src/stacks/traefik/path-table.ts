/** Keeps a value for each exact path and each prefix, where a prefix stands for all paths that start so. */
import type { PathTest } from "../../model/traefik/rule.js";

export class PathTable<Value> {
  readonly #prefixes = new Map<string, Value>();
  readonly #exact = new Map<string, Value>();

  get({ path, isExact }: PathTest): Value | undefined {
    return (isExact ? this.#exact : this.#prefixes).get(path);
  }

  set({ path, isExact }: PathTest, value: Value): Value {
    (isExact ? this.#exact : this.#prefixes).set(path, value);
    return value;
  }

  /** Lists the values that apply to all of these paths, the closest first. */
  covering(test: PathTest): Value[] {
    const found = [test.isExact ? this.get(test) : undefined];
    for (let end = test.path.length; end > 0; end--) found.push(this.#prefixes.get(test.path.slice(0, end)));
    return found.filter((value) => value !== undefined);
  }

  /** Each comes after those that cover it. */
  values(): Value[] {
    const prefixes = [...this.#prefixes].sort(([a], [b]) => (a < b ? -1 : 1));
    return [...prefixes, ...this.#exact].map(([, value]) => value);
  }
}

export function isIn(inner: PathTest, outer: PathTest): boolean {
  return outer.isExact ? inner.isExact === true && inner.path === outer.path : inner.path.startsWith(outer.path);
}
