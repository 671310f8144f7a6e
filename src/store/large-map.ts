/**
 * A map and a set for many thousands of entries. A Map doubles its table when that is full, and moves all entries at once: with 50,000 of them this
 * takes some milliseconds, and maps with the same keys do it at the same moment. These collections consist of parts, each of which grows by itself.
 * While they are small they have one part, and the order of their entries is that of a Map.
 */

/** The number of parts, which must be a power of two for the bit mask. With 100,000 entries, a rehash then moves fewer than 2,000 on average. */
const PARTS = 64;
/** The size at which a collection is divided: large enough that most never are, and small enough that moving all entries once is quick. */
const DIVIDED_AT = 4096;

/** Returns the part that has a key. The last characters are used, because names often begin alike, and ids are random. */
function partOf(key: string | number): number {
  if (typeof key === "number") return key & (PARTS - 1);
  const { length } = key;
  return (key.charCodeAt(length - 1) * 36 + key.charCodeAt(length - 2)) & (PARTS - 1);
}

export class LargeMap<Key extends string | number, Value> {
  readonly #parts: Map<Key, Value>[] = [new Map()];

  get size(): number {
    return sizeOf(this.#parts);
  }

  get(key: Key): Value | undefined {
    return this.#partWith(key).get(key);
  }

  has(key: Key): boolean {
    return this.#partWith(key).has(key);
  }

  set(key: Key, value: Value): this {
    const part = this.#partWith(key);
    part.set(key, value);
    if (this.#parts.length === 1 && part.size === DIVIDED_AT) {
      // The array stays the same one: V8 has optimized code for it as a constant.
      for (let at = 0; at < PARTS; at++) this.#parts[at] = new Map();
      for (const [one, its] of part) this.#partWith(one).set(one, its);
    }
    return this;
  }

  delete(key: Key): boolean {
    return this.#partWith(key).delete(key);
  }

  /** Returns all values. This is much faster than {@link values}, whose iteration can be continued in another turn of the event loop. */
  toArray(): Value[] {
    const none: Value[] = [];
    return none.concat(...this.#parts.map((part) => [...part.values()]));
  }

  *keys(): IterableIterator<Key> {
    for (const part of this.#parts) for (const key of part.keys()) yield key;
  }

  *values(): IterableIterator<Value> {
    for (const part of this.#parts) for (const value of part.values()) yield value;
  }

  #partWith(key: Key): Map<Key, Value> {
    return this.#parts.length === 1 ? this.#parts[0]! : this.#parts[partOf(key)]!;
  }
}

export class LargeSet<Key extends string | number> {
  readonly #parts: Set<Key>[] = [new Set()];

  constructor(keys: Iterable<Key> = []) {
    for (const key of keys) this.add(key);
  }

  get size(): number {
    return sizeOf(this.#parts);
  }

  has(key: Key): boolean {
    return this.#partWith(key).has(key);
  }

  add(key: Key): this {
    const part = this.#partWith(key);
    part.add(key);
    if (this.#parts.length === 1 && part.size === DIVIDED_AT) {
      for (let at = 0; at < PARTS; at++) this.#parts[at] = new Set();
      for (const one of part) this.#partWith(one).add(one);
    }
    return this;
  }

  delete(key: Key): boolean {
    return this.#partWith(key).delete(key);
  }

  toArray(): Key[] {
    const none: Key[] = [];
    return none.concat(...this.#parts.map((part) => [...part]));
  }

  #partWith(key: Key): Set<Key> {
    return this.#parts.length === 1 ? this.#parts[0]! : this.#parts[partOf(key)]!;
  }
}

function sizeOf(parts: readonly { readonly size: number }[]): number {
  if (parts.length === 1) return parts[0]!.size;
  let size = 0;
  for (const part of parts) size += part.size;
  return size;
}
