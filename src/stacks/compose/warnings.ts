/** Collects what has no effect, or not the expected one, while files are read. */

/** Collects warnings while Compose files are read: ignored keys, unset variables, and settings with surprising effects. */
export class ComposeWarnings {
  /** The names of variables that were used without a value. */
  readonly unset = new Set<string>();
  /** What cannot work, one line each. */
  readonly obstacles = new Set<string>();
  readonly #lines = new Set<string>();
  /** The objects that use each ignored key. */
  readonly #ignored = new Map<string, string[]>();

  /** Adds a warning of one line. */
  warn(line: string): void {
    this.#lines.add(line);
  }

  /** Notes what cannot work, so that all of it can be refused in one message. */
  refuse({ message }: { readonly message: string }): void {
    this.obstacles.add(message);
  }

  /** Notes a key that has no effect. @param owner whose key it is, such as `web` for a service */
  ignore(key: string, owner: string): void {
    const owners = this.#ignored.get(key);
    if (owners) owners.push(owner);
    else this.#ignored.set(key, [owner]);
  }

  /** Returns all warnings; keys without effect share one. */
  warnings(): string[] {
    const unset = [...this.unset];
    const ignored = [...this.#ignored].map(([key, owners]) => `${key} (in ${shortList([...new Set(owners)])})`);
    return [
      ...(unset.length === 0
        ? []
        : [`these variables are not set and default to an empty string: ${shortList(unset)}${dollarAdvice(unset)}`]),
      ...(ignored.length === 0
        ? []
        : [`these keys of the Compose file have no effect in a cluster: ${ignored.join(", ")}`]),
      ...this.#lines,
    ];
  }
}

/** Variables are named in capitals, so another name is more likely the rest of a text such as pa$word. */
function dollarAdvice(unset: readonly string[]): string {
  const name = unset.find((one) => /[a-z]/.test(one));
  return name ? `; if $${name} is part of a text, such as a password, write $$${name} in the Compose file` : "";
}

/** How many names a warning lists, so that it stays short for a large stack. */
const MAX_NAMED = 5;

/** Names the first few of a list, and says how many others there are. */
export function shortList(names: readonly string[]): string {
  const others = names.length - MAX_NAMED;
  return others > 0 ? `${names.slice(0, MAX_NAMED).join(", ")} and ${others} more` : names.join(", ");
}
