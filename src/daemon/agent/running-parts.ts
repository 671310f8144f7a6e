/** Makes and starts the parts of a list, and stops them in reverse order. */
import { getOrAdd } from "../../async/get-or-add.js";
import type { Offers, Part, PartContext, PartList } from "./part.js";

export class RunningParts {
  readonly context: PartContext;
  readonly #list: PartList;
  readonly #made = new Map<string, Part>();
  #all: readonly Part[] = [];

  constructor(list: PartList, given: Omit<PartContext, "parts" | "all">) {
    this.#list = list;
    const parts = {};
    for (const name of Object.keys(list)) Object.defineProperty(parts, name, { get: () => this.#make(name).offers });
    this.context = { ...given, parts: parts as Offers, all: () => this.#all };
  }

  /** The caller has to {@link stop} the parts, also when this fails. */
  async start(): Promise<void> {
    this.#all = Object.keys(this.#list).map((name) => this.#make(name));
    for (const part of this.#all) await part.start?.();
  }

  /** Stops every part that was made. @throws the first error, after all have had their turn */
  async stop(): Promise<void> {
    const errors: unknown[] = [];
    for (const name of Object.keys(this.#list).reverse()) {
      try {
        await this.#made.get(name)?.stop?.();
      } catch (error) {
        this.context.options.log(`cannot stop the agent's part "${name}": ${(error as Error).message}`, "warning");
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }

  #make(name: string): Part {
    return getOrAdd(this.#made, name, () => this.#list[name]!(this.context));
  }
}
