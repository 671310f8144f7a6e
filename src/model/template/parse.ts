/** Parses the tokens of a template into its syntax tree, by the grammar of Go's text/template. */
import {
  type Command,
  MAX_DEPTH,
  type Operand,
  type Pipeline,
  type Statement,
  type Syntax,
  TemplateError,
} from "./syntax.js";
import { type Token, type TokenKind, tokenize } from "./tokens.js";

type End = "end" | "else" | "end of template";

/** Parses a template. @param functions the names of the functions that exist @throws TemplateError */
export function parse(template: string, functions: ReadonlySet<string>): Syntax {
  const parser = new Parser(tokenize(template), functions);
  return { body: parser.template(), definitions: parser.definitions };
}

class Parser {
  readonly definitions = new Map<string, readonly Statement[]>();
  readonly #tokens: readonly Token[];
  readonly #functions: ReadonlySet<string>;
  #next = 0;
  #variables: string[] = ["$"];
  #depth = 0;
  #ranges = 0;

  constructor(tokens: readonly Token[], functions: ReadonlySet<string>) {
    this.#tokens = tokens;
    this.#functions = functions;
  }

  template(): readonly Statement[] {
    const { statements, end } = this.#statements();
    if (end !== "end of template") this.#fail(`unexpected {{${end}}}`, this.#tokens[this.#next - 1]!);
    return statements;
  }

  /** Parses up to and including the next {{end}} or {{else}}; the words that follow `else` in the same action are not consumed yet. */
  #statements(): { readonly statements: readonly Statement[]; readonly end: End } {
    const statements: Statement[] = [];
    for (;;) {
      const token = this.#take();
      if (token.kind === "end of template") return { statements, end: token.kind };
      if (token.kind === "text") {
        statements.push({ kind: "text", text: token.text });
        continue;
      }
      if (token.kind === "word" && (token.text === "end" || token.text === "else")) {
        if (token.text === "end") this.#endAction();
        return { statements, end: token.text };
      }
      const statement = this.#deeper(token, () => this.#action(token));
      if (statement) statements.push(statement);
    }
  }

  #action(token: Token): Statement | undefined {
    const keyword = token.kind === "word" ? token.text : "";
    switch (keyword) {
      case "if":
      case "with":
      case "range":
        return this.#control(keyword, token);
      case "break":
      case "continue":
        if (this.#ranges === 0) this.#fail(`{{${keyword}}} outside {{range}}`, token);
        this.#endAction();
        return { kind: keyword };
      case "define":
        this.#define(this.#name(token), token);
        return undefined;
      case "template":
      case "block": {
        const name = this.#name(token);
        const pipeline = this.#peek().kind === "end of action" ? undefined : this.#pipeline(false);
        if (keyword === "block") this.#define(name, token);
        else this.#endAction();
        return { kind: "template", name, pipeline, at: token.at };
      }
      default: {
        this.#next--;
        const pipeline = this.#pipeline(false);
        this.#endAction();
        return { kind: "value", pipeline };
      }
    }
  }

  /** Parses what follows `if`, `with` or `range`. A statement that begins with `else if` ends at the same {{end}}. */
  #control(kind: "if" | "with" | "range", token: Token): Statement {
    const variables = this.#variables.length;
    const pipeline = this.#pipeline(kind === "range");
    this.#endAction();
    if (kind === "range") this.#ranges++;
    const ofPipeline = this.#variables.length;
    const { statements: body, end } = this.#statements();
    this.#variables.length = ofPipeline;
    if (kind === "range") this.#ranges--;
    let otherwise: readonly Statement[] = [];
    if (end === "else") {
      const next = this.#peek();
      if (next.kind === "word" && next.text === kind && kind !== "range") {
        this.#next++;
        otherwise = [this.#deeper(next, () => this.#control(kind, next))];
      } else {
        this.#endAction();
        otherwise = this.#toEnd(token);
      }
    } else if (end !== "end") this.#fail(`{{${token.text}}} has no {{end}}`, token);
    this.#variables.length = variables;
    return { kind, pipeline, body, otherwise };
  }

  #toEnd(token: Token): readonly Statement[] {
    const { statements, end } = this.#statements();
    if (end !== "end") this.#fail(`{{${token.text}}} has no {{end}}`, token);
    return statements;
  }

  /** Parses a definition. A defined template sees no variables except its own `$`. */
  #define(name: string, token: Token): void {
    this.#endAction();
    const variables = this.#variables;
    const ranges = this.#ranges;
    this.#variables = ["$"];
    this.#ranges = 0;
    this.definitions.set(name, this.#toEnd(token));
    this.#variables = variables;
    this.#ranges = ranges;
  }

  #name(keyword: Token): string {
    const token = this.#take();
    return token.kind === "string" ? token.text : this.#fail(`${keyword.text} needs a name in quotes`, token);
  }

  #pipeline(isRange: boolean): Pipeline {
    const { variables, isNew } = this.#declaration(isRange);
    const commands = [this.#command()];
    while (this.#takeMark("|")) {
      const command = this.#command();
      if (["constant", "dot"].includes(command.operand.kind))
        this.#fail("only a function can follow |", command.operand);
      commands.push(command);
    }
    // A variable is visible only after its own declaration.
    if (isNew) this.#variables.push(...variables);
    return { variables, isNew, commands };
  }

  /** Parses a declaration: `$x :=`, `$x =`, or in a range `$key, $value :=`. */
  #declaration(isRange: boolean): Pick<Pipeline, "variables" | "isNew"> {
    const start = this.#next;
    const variables: string[] = [];
    while (this.#peek().kind === "variable") {
      variables.push(this.#take().text);
      if (!(isRange && variables.length === 1 && this.#takeMark(","))) break;
    }
    const mark = variables.length > 0 ? this.#take() : undefined;
    if (mark?.kind === "mark" && mark.text === ":=") return { variables, isNew: true };
    if (mark?.kind === "mark" && mark.text === "=") {
      for (const name of variables) this.#checkVariable(name, mark);
      return { variables, isNew: false };
    }
    this.#next = start;
    return { variables: [], isNew: false };
  }

  #command(): Command {
    const operand = this.#operand();
    if (operand.kind === "constant" && operand.value === null) this.#fail("nil can only be an argument", operand);
    const args: Operand[] = [];
    while (this.#beginsOperand()) {
      const next = this.#peek();
      if (!next.isApart) this.#fail(`a space is missing before ${next.text}`, next);
      args.push(this.#operand());
    }
    return { operand, args };
  }

  #beginsOperand(): boolean {
    const { kind, text } = this.#peek();
    const others: readonly TokenKind[] = ["string", "number", "variable", "field", "word"];
    return others.includes(kind) || (kind === "mark" && (text === "." || text === "("));
  }

  /** Parses an operand. Fields that follow it without a space belong to it. */
  #operand(): Operand {
    const token = this.#take();
    let operand = this.#deeper(token, () => this.#term(token));
    for (let next = this.#peek(); next.kind === "field" && !next.isApart; next = this.#peek()) {
      if (operand.kind === "constant") this.#fail(`${token.text} has no fields`, next);
      operand = { kind: "field", of: operand, name: next.text, at: next.at };
      this.#next++;
    }
    return operand;
  }

  #term(token: Token): Operand {
    const { kind, text, at } = token;
    if (kind === "string") return { kind: "constant", value: text, at };
    if (kind === "number") return { kind: "constant", value: this.#number(token), at };
    if (kind === "field") return { kind: "field", of: { kind: "dot", at }, name: text, at };
    if (kind === "variable") {
      this.#checkVariable(text, token);
      return { kind: "variable", name: text, at };
    }
    if (kind === "word") {
      if (text === "nil") return { kind: "constant", value: null, at };
      if (text === "true" || text === "false") return { kind: "constant", value: text === "true", at };
      if (this.#functions.has(text)) return { kind: "function", name: text, at };
      return this.#fail(`function ${text} not defined: use ${[...this.#functions].sort().join(", ")}`, token);
    }
    if (kind === "mark" && text === ".") return { kind: "dot", at };
    if (kind === "mark" && text === "(") {
      const pipeline = this.#pipeline(false);
      if (!this.#takeMark(")")) this.#fail("unclosed (", token);
      return { kind: "pipeline", pipeline, at };
    }
    return this.#fail(kind === "end of action" ? "a value is missing before }}" : `unexpected ${text}`, token);
  }

  #number(token: Token): number {
    const sign = token.text.startsWith("-") ? -1 : 1;
    const value = Number(token.text.replace(/^[+-]/, "").replaceAll("_", ""));
    return Number.isNaN(value) ? this.#fail(`${token.text} is not a number`, token) : sign * value;
  }

  #checkVariable(name: string, token: Token): void {
    if (!this.#variables.includes(name)) this.#fail(`undefined variable ${name}`, token);
  }

  #endAction(): void {
    const token = this.#take();
    if (token.kind !== "end of action") this.#fail(`unexpected ${token.text}`, token);
  }

  #takeMark(text: string): boolean {
    const token = this.#peek();
    const isIt = token.kind === "mark" && token.text === text;
    if (isIt) this.#next++;
    return isIt;
  }

  #peek(): Token {
    return this.#tokens[this.#next]!;
  }

  #take(): Token {
    const token = this.#peek();
    if (token.kind !== "end of template") this.#next++;
    return token;
  }

  #deeper<T>(token: Token, read: () => T): T {
    if (++this.#depth > MAX_DEPTH) this.#fail("the template is nested too deeply", token);
    const result = read();
    this.#depth--;
    return result;
  }

  #fail(reason: string, { at }: { readonly at: number }): never {
    throw new TemplateError(reason, at, true);
  }
}
