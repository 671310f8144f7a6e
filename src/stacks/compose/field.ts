/** Reads values out of Compose files: each method accepts what people write for that kind of value, or says what to write. */
import type { Duration } from "../../api/generated/google/protobuf/duration.js";
import { attempt } from "../../async/attempt.js";
import { readCpus, readSize } from "../../model/text/amount.js";
import { readLongDuration } from "../../model/text/duration.js";
import { splitWords } from "../../model/text/split-words.js";
import { plainValue } from "./meaning/plain-value.js";
import { splitAsCompose } from "./meaning/words.js";
import { errorAt, type Node, StackFileError } from "./node.js";
import { VariableError } from "./variables.js";

const TRUE = /^(?:true|yes|y|on)$/i;
const FALSE = /^(?:false|no|n|off)$/i;

/** The largest file mode: all permission bits with setuid, setgid and sticky; see chmod(2). */
const MAX_MODE = 0o7777;

/** A value of a Compose file with its key path, and typed accessors whose errors name the file, the line and the key. */
export class Field {
  readonly node: Node;
  readonly #parent: Field | undefined;
  readonly #key: string | number;

  /** Wraps a YAML node. @param key the key in the parent, or the index; for a value without one, the keys that lead to it */
  constructor(node: Node, key: string | number, parent?: Field) {
    this.node = node;
    this.#key = key;
    this.#parent = parent;
  }

  /** The keys that lead here, such as `services.web.ports[0]`. They are joined only for messages, since most values have none. */
  get path(): string {
    const before = this.#parent?.path ?? "";
    if (typeof this.#key === "number") return `${before}[${this.#key}]`;
    return before === "" ? this.#key : `${before}.${this.#key}`;
  }

  /** Returns an error about this value. */
  error(reason: string): StackFileError {
    return errorAt(this.node, this.path, reason);
  }

  /** Returns an error that quotes the value. Never used for what may be a secret. */
  wrong(reason: string): StackFileError {
    const text = this.optionalText() ?? "";
    const raw = this.node.kind === "scalar" ? (this.node.raw ?? "") : "";
    // The user does not find a value that comes from variables in the file, so the message quotes both.
    const origin = raw === text ? "" : ` (from ${shortened(raw)})`;
    return this.error(`${JSON.stringify(shortened(text))}${origin} ${reason}`);
  }

  get isNull(): boolean {
    return this.node.kind === "scalar" && this.node.raw === undefined;
  }

  get isList(): boolean {
    return this.node.kind === "list";
  }

  get isMapping(): boolean {
    return this.node.kind === "mapping";
  }

  /** Returns the value of a key; undefined when it is absent or null. */
  get(key: string): Field | undefined {
    const field = this.child(key);
    return field?.isNull ? undefined : field;
  }

  /** Returns the value of a key, also when it is null; undefined when the key is absent. */
  child(key: string): Field | undefined {
    const node = this.#entries().get(key);
    return node === undefined || node.directive === "reset" ? undefined : new Field(node, key, this);
  }

  /** Returns the mapping without some of its keys. */
  without(keys: readonly string[]): Field {
    if (this.node.kind !== "mapping" || keys.length === 0) return this;
    const entries = new Map([...this.node.entries].filter(([key]) => !keys.includes(key)));
    return new Field({ ...this.node, entries }, this.#key, this.#parent);
  }

  /** Returns all keys, also those whose values are null. */
  keys(): Iterable<string> {
    return this.#entries().keys();
  }

  /** Returns all keys with their values, also those that are null. */
  entries(): [key: string, value: Field][] {
    return [...this.#entries()]
      .filter(([, node]) => node.directive !== "reset")
      .map(([key, node]) => [key, new Field(node, key, this)]);
  }

  /** Returns the values of a list. A single value counts as a list of one where `orOne` is set. */
  list(orOne?: "orOne"): Field[] {
    if (this.node.kind === "list") {
      return this.node.items.map((node, at) => new Field(node, at, this));
    }
    if (this.node.kind === "scalar" && orOne) return [this];
    throw this.error('must be a list; put each entry on its own line, as "- ENTRY"');
  }

  /** Returns the text with its variables filled in; undefined for null. */
  optionalText(): string | undefined {
    const { node } = this;
    if (node.kind !== "scalar")
      throw this.error(`must be a string, not ${node.kind === "list" ? "a list" : "a mapping"}`);
    if (node.raw === undefined) return undefined;
    try {
      return node.source.variables.fill(node.raw);
    } catch (error) {
      if (error instanceof VariableError) throw this.error(`the value ${error.message}`);
      throw error;
    }
  }

  text(): string {
    const text = this.optionalText();
    if (text === undefined) throw this.error("the value is missing");
    return text;
  }

  /** Returns the trimmed text of a key; empty when there is none, as with a variable that is not set. */
  textOf(key: string): string {
    return this.get(key)?.text().trim() ?? "";
  }

  texts(orOne?: "orOne"): string[] {
    return this.list(orOne).map((field) => field.text());
  }

  /** Reads a command: a list of words, or one line that is split as a shell does. */
  words(): string[] {
    if (this.isList) return this.texts();
    const words = this.node.source.variables.meaning ? splitAsCompose(this.text())?.words : splitWords(this.text());
    if (!words) throw this.error("the command has an unclosed quote or a trailing backslash");
    return words;
  }

  /** Reads an enum value. As in Docker, an empty string, for example from an unset variable, counts as unset. */
  oneOf<T>(choices: Readonly<Record<string, T>>): T | undefined {
    const text = this.text().trim().toLowerCase();
    if (text === "") return undefined;
    if (Object.hasOwn(choices, text)) return choices[text]!;
    const error = this.wrong(`is not one of ${Object.keys(choices).join(", ")}`);
    error.choices = Object.keys(choices);
    throw error;
  }

  /** Reads a boolean, including the spellings of YAML 1.1 such as `yes` and `off`. */
  flag(): boolean {
    const text = this.text().trim();
    if (TRUE.test(text)) return true;
    if (FALSE.test(text)) return false;
    throw this.wrong("is not true or false");
  }

  /** Reads an integer within inclusive bounds. */
  whole(min = 0, max: number = Number.MAX_SAFE_INTEGER): number {
    const text = this.text().trim();
    const value = /^-?\d{1,16}(?:\.0+)?$/.test(text) ? Number(text) : Number.NaN;
    if (value >= min && value <= max) return value;
    const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
    throw this.wrong(`is not an integer ${range}`);
  }

  /** Reads a share from 0 to 1. */
  ratio(): number {
    const text = this.text().trim();
    const value = /^(?:\d+(?:\.\d*)?|\.\d+)(?:e-?\d+)?$/i.test(text) ? Number(text) : Number.NaN;
    if (!(value >= 0 && value <= 1)) throw this.wrong("is not a number from 0 to 1");
    return value;
  }

  duration(): Duration {
    const duration = readLongDuration(this.text().trim());
    if (!duration) throw this.wrong("is not a duration; use a number with a unit, such as 500ms, 10s or 1m30s");
    return duration;
  }

  /** Reads the mode of a file. As Docker does, it takes a number without a leading 0 and without quotes for a decimal one. */
  fileMode(): { readonly mode: number; readonly isDoubtful: boolean } {
    const text = this.text().trim().replace(/^0o/, "0");
    const isDecimal = this.node.kind === "scalar" && this.node.isPlain && /^[1-9]\d*$/.test(text);
    const mode = /^\d{1,5}$/.test(text) ? Number.parseInt(text, isDecimal ? 10 : 8) : Number.NaN;
    if (!(mode <= MAX_MODE) || (!isDecimal && /[89]/.test(text)))
      throw this.wrong("is not a file mode; use an octal number such as 0400");
    return { mode, isDoubtful: isDecimal && /^[4-7][04-7][04-7]$/.test(text) };
  }

  bytes(): number {
    const bytes = readSize(this.text().trim());
    if (bytes === undefined) throw this.wrong("is not a size; use a number with a unit b, k, m, g or t, such as 64M");
    return bytes;
  }

  nanoCpus(): number {
    const text = this.text().trim();
    // As for Docker, an empty text is no limit.
    const nano = text === "" ? 0 : readCpus(text);
    if (nano === undefined) throw this.wrong("is not a number of CPUs; use a number such as 0.5 or 2");
    return nano;
  }

  /** Reads `KEY=VALUE` pairs, which may be written as an object or as a list. The value of a key without one is undefined. */
  pairs(): Map<string, { readonly value: string | undefined; readonly field: Field }> {
    const pairs = new Map<string, { readonly value: string | undefined; readonly field: Field }>();
    if (!this.isList) {
      for (const [key, field] of this.entries()) pairs.set(key, { value: field.#valueOfPair(), field });
      return pairs;
    }
    for (const field of this.list()) {
      if (field.isMapping)
        throw field.error('the entry must not be a mapping; write "- KEY=VALUE", or "KEY: VALUE" without the dash');
      const text = field.text();
      const at = text.indexOf("=");
      const key = at < 0 ? text : text.slice(0, at);
      if (key.trim() === "") throw field.error("the entry is not KEY=VALUE");
      pairs.set(key, { value: at < 0 ? undefined : text.slice(at + 1), field });
    }
    return pairs;
  }

  /** Reads labels, options and the like. A key without a value has an empty one. */
  labels(): Record<string, string> {
    return Object.fromEntries([...this.pairs()].map(([key, { value }]) => [key, value ?? ""]));
  }

  #valueOfPair(): string | undefined {
    const { node } = this;
    const text = this.optionalText();
    const isTyped = node.source.variables.meaning && node.kind === "scalar" && node.isPlain && text === node.raw;
    return isTyped && text ? plainValue(text) : text;
  }

  #entries(): ReadonlyMap<string, Node> {
    if (this.node.kind === "mapping") return this.node.entries;
    if (this.isNull) return NO_ENTRIES;
    throw this.error('must be a mapping; indent its keys below it, as "KEY: VALUE"');
  }
}

/**
 * Returns a text with its variables filled in; undefined for anything else. Errors are left to the reader of the
 * value.
 */
export function filled(node: Node | undefined): string | undefined {
  return node?.kind === "scalar" ? attempt(() => new Field(node, "").optionalText(), StackFileError) : undefined;
}

/** How many characters of a value an error quotes: enough to recognize it, while the message stays short. */
const MAX_QUOTE = 100;

function shortened(text: string): string {
  return text.length > MAX_QUOTE ? `${text.slice(0, MAX_QUOTE)}…` : text;
}

const NO_ENTRIES: ReadonlyMap<string, Node> = new Map();
