/** Interpolates variables by the rules of the Compose specification: `$NAME`, `${NAME}`, `${NAME:-default}`, and `$$` for a dollar. */
import type { Meaning } from "../../model/stacks/compose-meaning.js";

type Values = Readonly<Record<string, string | undefined>>;

/** An error in a text with variables, as the end of a sentence. */
export class VariableError extends Error {
  override readonly name = "VariableError";
}

/**
 * Is asked about each variable that has neither a value nor a default, and may answer with a value.
 * @param isBare whether only its name is listed, as in `environment: [NAME]`
 */
export type WhenUnset = (name: string, isBare: boolean) => string | undefined;

/** Is told of each use of a variable. An empty one is not set for `${NAME:-default}`. */
export type WhenUsed = (name: string, isSet: boolean) => void;

/** The maximum nesting depth of default values, so that a text cannot exhaust the stack. */
const MAX_DEPTH = 50;
/** Values that double on each line would exhaust the memory. Neither a variable nor a config can be this long. */
const MAX_GROWTH = 2 ** 20;
const OPERATORS = [":-", ":?", ":+", "-", "?", "+"] as const;

export class Variables {
  /** By whose rules the texts that use these variables are read. */
  readonly meaning: Meaning | undefined;
  /** The first of these that has a value for a name counts. */
  #layers: readonly Values[];
  readonly #unset: Set<string>;
  readonly #whenUnset: WhenUnset | undefined;
  readonly #whenUsed: WhenUsed | undefined;

  /** Creates a set of variables for interpolation. @param unset receives the names of variables that were used without a value */
  constructor(values: Values, unset: Set<string>, whenUnset?: WhenUnset, meaning?: Meaning, whenUsed?: WhenUsed) {
    this.meaning = meaning;
    this.#whenUnset = whenUnset;
    this.#whenUsed = whenUsed;
    this.#layers = [values];
    this.#unset = unset;
  }

  get(name: string): string | undefined {
    return this.#layers.find((values) => Object.hasOwn(values, name) && values[name] !== undefined)?.[name];
  }

  /** Returns the value of a variable that a key names, as `environment` of a secret does. */
  use(name: string): string | undefined {
    const value = this.get(name);
    this.#whenUsed?.(name, value !== undefined);
    return value;
  }

  /** Returns the value for a name that is listed without one, as in `environment: [NAME]`. */
  ofBareName(name: string): string | undefined {
    this.#whenUsed?.(name, this.get(name) !== undefined);
    return this.get(name) ?? this.#whenUnset?.(name, true);
  }

  /** Returns these variables, with others for the names that have no value here. Later changes of those count. */
  withDefaults(defaults: Values): Variables {
    const variables = new Variables({}, this.#unset, this.#whenUnset, this.meaning, this.#whenUsed);
    variables.#layers = [...this.#layers, defaults];
    return variables;
  }

  /** Interpolates the variables in a text. @throws VariableError */
  fill(text: string, depth = 0): string {
    if (!text.includes("$")) return text;
    if (depth > MAX_DEPTH) throw new VariableError(`has more than ${MAX_DEPTH} nested defaults`);
    let filled = "";
    let from = 0;
    for (let at = text.indexOf("$"); at >= 0; at = text.indexOf("$", from)) {
      filled += text.slice(from, at);
      const next = text[at + 1];
      if (next === "$") {
        filled += "$";
        from = at + 2;
      } else if (next === "{") {
        const end = (this.meaning ? composeClosingBrace : closingBrace)(text, at + 2);
        if (end < 0) throw new VariableError("has an unclosed variable reference; use $$ for a literal $");
        filled += this.#expand(text.slice(at + 2, end), depth);
        from = end + 1;
      } else {
        const [name] = /^[a-zA-Z_]\w*/.exec(text.slice(at + 1, at + 257)) ?? [];
        // Docker takes a default as it is written, such as the hash of a password: its dollars are variables only if these exist.
        const isText = name === undefined || (depth > 0 && !this.meaning && this.get(name) === undefined);
        filled += isText ? `$${name ?? ""}` : this.#valueOf(name);
        from = at + 1 + (name?.length ?? 0);
      }
      if (filled.length > text.length + MAX_GROWTH)
        throw new VariableError("grows by more than 1 MiB when its variables are filled in; shorten their values");
    }
    return filled + text.slice(from);
  }

  #expand(inside: string, depth: number): string {
    const [name] = /^[a-zA-Z_]\w*/.exec(inside) ?? [];
    const rest = inside.slice(name?.length ?? 0);
    const operator = OPERATORS.find((one) => rest.startsWith(one));
    if (name === undefined || (rest !== "" && operator === undefined)) {
      throw new VariableError("has a variable reference without a name; use $$ for a literal $");
    }
    if (operator === undefined) return this.#valueOf(name);
    const value = this.get(name);
    const counts = value !== undefined && (value !== "" || !operator.startsWith(":"));
    this.#whenUsed?.(name, counts);
    const word = rest.slice(operator.length);
    if (operator.endsWith("-")) return counts ? value : this.fill(word, depth + 1);
    if (operator.endsWith("+")) return counts ? this.fill(word, depth + 1) : "";
    if (counts) return value;
    const why = this.fill(word, depth + 1);
    throw new VariableError(`needs the variable ${name}${why === "" ? ", which has no value" : `: ${why}`}`);
  }

  #valueOf(name: string): string {
    const value = this.get(name);
    this.#whenUsed?.(name, value !== undefined);
    if (value === undefined) this.#unset.add(name);
    return value ?? this.#whenUnset?.(name, false) ?? "";
  }
}

/** Variables that disable interpolation, for text that is literal or already interpolated. */
export class LiteralVariables extends Variables {
  readonly #others: Variables | undefined;

  /** Creates variables that leave every text unchanged. @param others provides the values of variables that are looked up by name */
  constructor(others?: Variables) {
    super({}, new Set(), undefined, others?.meaning);
    this.#others = others;
  }

  override get(name: string): string | undefined {
    return this.#others?.get(name);
  }

  override ofBareName(name: string): string | undefined {
    return this.#others?.ofBareName(name);
  }

  override fill(text: string): string {
    return text;
  }
}

/** Compose counts every brace, as in a default that is JSON, except the one after an opening one. */
function composeClosingBrace(text: string, from: number): number {
  let open = 1;
  let last = -1;
  for (let at = from, skipped = -1; at < text.length && text[at] !== "\n"; at++) {
    if (text[at] === "}") last = at;
    if (at === skipped) continue;
    if (text[at] === "}" && --open === 0) break;
    if (text[at] !== "{") continue;
    open++;
    skipped = at + 1;
  }
  return last;
}

/** Finds the brace that closes the one before `from`; those of variables and of templates such as `{{.Node.ID}}` within a default are left out. */
export function closingBrace(text: string, from: number): number {
  let open = 1;
  for (let at = from; at < text.length; at++) {
    const endOfTemplate = text.startsWith("{{", at) ? text.indexOf("}}", at) : -1;
    if (endOfTemplate >= 0) at = endOfTemplate + 1;
    else if (text[at] === "$" && text[at + 1] === "{") {
      open++;
      at++;
    } else if (text[at] === "}" && --open === 0) return at;
  }
  return -1;
}
