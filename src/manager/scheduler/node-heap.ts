/**
 * A heap of nodes, given by their rows, in which any node can be moved or removed. The sort keys are kept in columns that several heaps share,
 * as a node is in one of them at most. The priority queue of src/async can do neither: it would be built anew for every task that is placed.
 */
const NOT_IN_HEAP = -1;
const MIN_ROWS = 64;

export class NodeColumns {
  rows = 0;
  /** The sort keys, which are compared in this order; lower ones are better. */
  first = new Float64Array(0);
  second = new Float64Array(0);
  third = new Float64Array(0);
  /** The position of each node in its heap. */
  position = new Int32Array(0);

  /** Makes room for rows below `count`. */
  grow(count: number): void {
    if (count <= this.rows) return;
    const rows = Math.max(count, this.rows * 2, MIN_ROWS);
    const wider = <A extends { set(from: A): void }>(made: A, from: A): A => {
      made.set(from);
      return made;
    };
    this.first = wider(new Float64Array(rows), this.first);
    this.second = wider(new Float64Array(rows), this.second);
    this.third = wider(new Float64Array(rows), this.third);
    this.position = wider(new Int32Array(rows).fill(NOT_IN_HEAP), this.position);
    this.rows = rows;
  }
}

export class NodeHeap {
  readonly #columns: NodeColumns;
  readonly #items: number[] = [];

  constructor(columns: NodeColumns) {
    this.#columns = columns;
  }

  get size(): number {
    return this.#items.length;
  }

  /** The best node; undefined when the heap is empty. */
  get top(): number | undefined {
    return this.#items[0];
  }

  has(row: number): boolean {
    return this.#columns.position[row] !== NOT_IN_HEAP;
  }

  /** Iterates over the nodes in no particular order. */
  [Symbol.iterator](): IterableIterator<number> {
    return this.#items.values();
  }

  /** Moves the node to where its sort keys put it, and adds it if it is not in the heap. */
  place(row: number): void {
    const { position } = this.#columns;
    if (position[row] === NOT_IN_HEAP) {
      position[row] = this.#items.length;
      this.#items.push(row);
      this.#siftUp(row);
    } else if (!this.#siftUp(row)) {
      this.#siftDown(row);
    }
  }

  remove(row: number): void {
    const { position } = this.#columns;
    const at = position[row]!;
    if (at === NOT_IN_HEAP) return;
    position[row] = NOT_IN_HEAP;
    const last = this.#items.pop()!;
    if (last === row) return;
    this.#items[at] = last;
    position[last] = at;
    if (!this.#siftUp(last)) this.#siftDown(last);
  }

  #isBefore(a: number, b: number): boolean {
    const { first, second, third } = this.#columns;
    if (first[a] !== first[b]) return first[a]! < first[b]!;
    if (second[a] !== second[b]) return second[a]! < second[b]!;
    if (third[a] !== third[b]) return third[a]! < third[b]!;
    return a < b;
  }

  /** @returns whether the node has moved */
  #siftUp(row: number): boolean {
    const items = this.#items;
    const { position } = this.#columns;
    const start = position[row]!;
    let at = start;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const other = items[parent]!;
      if (!this.#isBefore(row, other)) break;
      items[at] = other;
      position[other] = at;
      at = parent;
    }
    items[at] = row;
    position[row] = at;
    return at !== start;
  }

  #siftDown(row: number): void {
    const items = this.#items;
    const { position } = this.#columns;
    let at = position[row]!;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= items.length) break;
      if (child + 1 < items.length && this.#isBefore(items[child + 1]!, items[child]!)) child++;
      const other = items[child]!;
      if (!this.#isBefore(other, row)) break;
      items[at] = other;
      position[other] = at;
      at = child;
    }
    items[at] = row;
    position[row] = at;
  }
}
