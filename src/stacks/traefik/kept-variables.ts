/** Carries the variables of Compose files through a conversion. Each becomes a plain word, which is valid in a host, a path and a name. */
import { attempt } from "../../async/attempt.js";
import { quote } from "../../model/text/shell-quote.js";
import { closingBrace, VariableError, Variables } from "../compose/variables.js";

const WORD = /tsvar(\d+)x/g;

export class KeptVariables extends Variables {
  /** The variables whose values have decided something. */
  readonly used = new Set<string>();
  readonly #real: Variables;
  /** As they are written, such as ${DOMAIN:-localhost}. */
  readonly #references: string[] = [];

  constructor(real = new Variables({}, new Set())) {
    super({}, new Set());
    this.#real = real;
  }

  override withDefaults(): Variables {
    return this;
  }

  override fill(text: string): string {
    let end = 0;
    let kept = "";
    for (const { 0: start, index } of text.matchAll(/\$(?:\$|\{|[a-zA-Z_]\w*)/g)) {
      if (index < end) continue;
      kept += text.slice(end, index);
      end = start === "${" ? closingBrace(text, index + 2) + 1 : index + start.length;
      if (end === 0) throw new VariableError("has an unclosed variable reference; use $$ for a literal $");
      const reference = start === "${" ? text.slice(index, end) : `\${${start.slice(1)}}`;
      if (start !== "$$" && !this.#references.includes(reference)) this.#references.push(reference);
      kept += start === "$$" ? "$" : `tsvar${this.#references.indexOf(reference)}x`;
    }
    return kept + text.slice(end);
  }

  /** Returns the word for a Go template, which is like a variable without a value. */
  forTemplate(action: string): string {
    if (!this.#references.includes(action)) this.#references.push(action);
    return `tsvar${this.#references.indexOf(action)}x`;
  }

  /** Splits a text at its Go templates. */
  aroundTemplates(text: string): readonly string[] {
    return this.#replace(text, (reference) => (reference.startsWith("{{") ? "\0" : undefined)).split("\0");
  }

  /** Fills in the variables that have a value or a default. */
  filled(text: string): string {
    return this.#replace(text, (reference, name) => this.#valueOf(reference, name, true));
  }

  /** Fills in variables on which the conversion depends, and notes them. @param takesDefaults whether a default may stand for a value */
  decided(text: string, takesDefaults: boolean): string {
    return this.#replace(text, (reference, name) => {
      const value = this.#valueOf(reference, name, takesDefaults);
      if (value !== undefined) this.used.add(name);
      return value;
    });
  }

  /** Returns a text with values of the right form for a key, so that it can be checked. */
  sample(key: string, text: string): string {
    const filled = this.filled(text);
    const items = (pattern: RegExp, value: string) =>
      filled.replace(new RegExp(`(?<=^|,)${pattern.source}`, "g"), value);
    if (key === "port" || key === "rate-limit") return filled.replace(WORD, "1");
    if (key === "allow") return items(/[^,]*tsvar\d+x[^,]*/, "192.0.2.1");
    if (key === "path") return items(/(?=tsvar)/, "/");
    if (!["cors", "forward-auth", "upstream", "redirect"].includes(key)) return filled;
    return items(/(tsvar\d+x)(?::\/\/)?/, "https://$1").replace(/:tsvar\d+x/g, ":1");
  }

  /** Lists the words in a text that stand for variables. */
  wordsIn(text: string): string[] {
    return text.match(WORD) ?? [];
  }

  /** Returns a text for a message. */
  shown(text: string): string {
    return this.#replace(text, (reference) => reference);
  }

  /** Returns a text for a name, in which no variable can stand. */
  named(text: string): string {
    return this.#replace(this.filled(text), (_, name) => name.toLowerCase());
  }

  forCompose(text: string): string {
    return this.shown(text.replaceAll("$", () => "$$"));
  }

  forShell(text: string): string {
    if (this.shown(text) === text) return quote(text);
    return `"${this.shown(text.replace(/[\\"$`]/g, "\\$&").replaceAll("!", `"'!'"`))}"`;
  }

  #valueOf(reference: string, name: string, takesDefaults: boolean): string | undefined {
    const isKnown = this.#real.get(name) !== undefined || (takesDefaults && /^\$\{\w+:?[-+]/.test(reference));
    return isKnown ? attempt(() => this.#real.fill(reference), VariableError) : undefined;
  }

  #replace(text: string, by: (reference: string, name: string) => string | undefined): string {
    return text.replace(WORD, (word, at) => {
      const reference = this.#references[Number(at)];
      return (reference && by(reference, /\w+/.exec(reference)?.[0] ?? "")) ?? word;
    });
  }
}
