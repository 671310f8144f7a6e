/** Keeps the result of a computation while its inputs are the same objects and values, which must never be changed. */
export class LastResult<T> {
  #last: { readonly inputs: readonly unknown[]; readonly result: T } | undefined;

  get(inputs: readonly unknown[], compute: () => T): T {
    const last = this.#last;
    if (last?.inputs.length === inputs.length && last.inputs.every((one, at) => one === inputs[at])) return last.result;
    this.#last = { inputs, result: compute() };
    return this.#last.result;
  }
}
