/** A bounded queue in which clients take turns, so that one who sends much delays the others little. This module is pure. */

export class FairQueue<Item> {
  /** The clients in the order of their turns. No list is empty. */
  readonly #lists = new Map<string, Item[]>();
  #size = 0;

  constructor(private readonly limits: { readonly each: number; readonly all: number }) {}

  /** @returns the item for which there is no room: this one, or the newest of a client that has more */
  add(client: string, item: Item): Item | undefined {
    const own = this.#lists.get(client) ?? [];
    if (own.length >= this.limits.each) return item;
    const longest =
      this.#size < this.limits.all
        ? undefined
        : [...this.#lists.values()].reduce((a, b) => (b.length > a.length ? b : a));
    if (longest && longest.length <= own.length + 1) return item;
    this.#lists.set(client, [...own, item]);
    if (!longest) this.#size++;
    return longest?.pop();
  }

  take(): Item | undefined {
    const [turn] = this.#lists;
    if (!turn) return undefined;
    const [client, [item, ...rest]] = turn;
    this.#lists.delete(client);
    if (rest.length > 0) this.#lists.set(client, rest);
    this.#size--;
    return item;
  }
}
