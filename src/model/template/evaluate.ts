/** Evaluates a parsed template with its data. */
import type { Functions } from "./functions.js";
import {
  type Command,
  MAX_DEPTH,
  MAX_STEPS,
  MAX_TEXT_LENGTH,
  type Operand,
  operandText,
  type Pipeline,
  type Statement,
  type Syntax,
  TemplateError,
} from "./syntax.js";
import { entriesOf, isList, isMap, isStruct, isTrue, kindOf, textOf, type Value } from "./values.js";

/** The text that Go writes for a missing value. */
const NO_VALUE = "<no value>";

type Flow = "on" | "break" | "continue";

interface Variable {
  readonly name: string;
  value: Value;
}

export class Evaluation {
  readonly #syntax: Syntax;
  readonly #functions: Functions;
  /** In a check, statements that these data do not reach are evaluated as well, to find errors that would occur with any data. */
  #isCheck = false;
  #written = "";
  #variables: Variable[];
  #steps = 0;
  #depth = 0;
  /** The depth of nested code that the data do not reach; 0 in code that they do reach. */
  #unreachedDepth = 0;
  /** Templates that were already checked in unreached code: recursive calls there would not end, since only data end them. */
  readonly #checkedUnreached = new Set<string>();

  constructor(syntax: Syntax, functions: Functions, data: Value) {
    this.#syntax = syntax;
    this.#functions = functions;
    this.#variables = [{ name: "$", value: data }];
  }

  /** Evaluates the template and returns the text. @throws TemplateError */
  run(): string {
    this.#statements(this.#syntax.body, this.#variables[0]!.value);
    return this.#written;
  }

  /** Checks the template. @param isSample see Template @throws TemplateError */
  check(isSample: boolean): void {
    this.#isCheck = true;
    if (isSample) this.#checkUnreached(() => this.run());
    else this.run();
  }

  #statements(statements: readonly Statement[], dot: Value): Flow {
    for (const statement of statements) {
      try {
        const flow = this.#statement(statement, dot);
        if (flow !== "on" && this.#unreachedDepth === 0) return flow;
      } catch (error) {
        if (this.#unreachedDepth === 0 || (error as TemplateError).isCertain) throw error;
      }
    }
    return "on";
  }

  #statement(statement: Statement, dot: Value): Flow {
    if (++this.#steps > MAX_STEPS) throw new TemplateError("the template exceeds the execution limit", 0, true);
    switch (statement.kind) {
      case "text":
        this.#write(statement.text, 0);
        return "on";
      case "value": {
        const { pipeline } = statement;
        const value = this.#pipeline(pipeline, dot);
        const { at } = pipeline.commands[0]!.operand;
        if (pipeline.variables.length === 0)
          this.#write(value === null || value === undefined ? NO_VALUE : textOf(value), at);
        return "on";
      }
      case "template":
        this.#template(statement, dot);
        return "on";
      case "break":
      case "continue":
        return statement.kind;
      default:
        return this.#block(() => this.#control(statement, dot));
    }
  }

  #control(statement: Statement & { readonly kind: "if" | "with" | "range" }, dot: Value): Flow {
    const { kind, pipeline, body, otherwise } = statement;
    const value = this.#pipeline(pipeline, dot);
    if (kind === "range") return this.#range(statement, value, dot);
    const inside = kind === "with" ? value : dot;
    if (isTrue(value)) {
      this.#checkUnreached(() => this.#statements(otherwise, dot));
      return this.#statements(body, inside);
    }
    this.#checkUnreached(() => this.#statements(body, inside));
    return this.#statements(otherwise, dot);
  }

  #range(statement: Statement & { readonly kind: "if" | "with" | "range" }, value: Value, dot: Value): Flow {
    const { pipeline, body, otherwise } = statement;
    const items = this.#items(value, pipeline);
    if (items.length === 0) {
      this.#checkUnreached(() => this.#statements(body, undefined));
      return this.#statements(otherwise, dot);
    }
    this.#checkUnreached(() => this.#statements(otherwise, dot));
    for (const [key, item] of items) {
      const names = pipeline.variables;
      if (names.length > 0) this.#set(names.at(-1)!, item);
      if (names.length > 1) this.#set(names[0]!, key);
      if (this.#block(() => this.#statements(body, item)) === "break") break;
    }
    return "on";
  }

  #items(value: Value, pipeline: Pipeline): readonly (readonly [string | number, Value])[] {
    if (value === null || value === undefined) return [];
    if (typeof value === "number" && value <= MAX_STEPS) return Array.from({ length: value }, (_, at) => [at, at]);
    if (isList(value)) return [...value.entries()];
    if (isMap(value)) return entriesOf(value);
    return this.#fail(`range needs a list or a map, not ${kindOf(value)}`, pipeline.commands[0]!.operand, false);
  }

  /** Evaluates a template that another one calls; it sees only its own `$`. */
  #template({ name, pipeline, at }: Statement & { readonly kind: "template" }, dot: Value): void {
    const body = this.#syntax.definitions.get(name);
    if (!body) throw new TemplateError(`undefined template ${JSON.stringify(name)}`, at, true);
    if (this.#depth >= MAX_DEPTH) throw new TemplateError("template calls are nested too deeply", at, true);
    const value = pipeline && this.#pipeline(pipeline, dot);
    if (this.#unreachedDepth > 0) {
      if (this.#checkedUnreached.has(name)) return;
      this.#checkedUnreached.add(name);
    }
    const variables = this.#variables;
    this.#variables = [{ name: "$", value }];
    this.#depth++;
    this.#statements(body, value);
    this.#depth--;
    this.#variables = variables;
  }

  /** In a check, evaluates code that these data do not reach. Its effects are undone, and only errors that would occur with any data are kept. */
  #checkUnreached(run: () => void): void {
    if (!this.#isCheck) return;
    const variables = this.#variables;
    const written = this.#written;
    this.#variables = variables.map((variable) => ({ ...variable }));
    this.#unreachedDepth++;
    try {
      run();
    } catch (error) {
      if ((error as TemplateError).isCertain) throw error;
    }
    this.#unreachedDepth--;
    this.#variables = variables;
    this.#written = written;
  }

  /** Runs a block; variables that are declared in it are removed afterwards. */
  #block(run: () => Flow): Flow {
    const { length } = this.#variables;
    const flow = run();
    this.#variables.length = length;
    return flow;
  }

  #pipeline({ variables, isNew, commands }: Pipeline, dot: Value): Value {
    let last: readonly Value[] = [];
    for (const command of commands) last = [this.#command(command, dot, last)];
    for (const name of variables) {
      if (isNew) this.#variables.push({ name, value: last[0] });
      else this.#set(name, last[0]);
    }
    return last[0];
  }

  #command({ operand, args }: Command, dot: Value, last: readonly Value[]): Value {
    if (operand.kind === "function") return this.#call(operand, args, dot, last);
    if (args.length + last.length > 0)
      this.#fail(`${operandText(operand)} is not a function: it takes no arguments`, operand, true);
    return this.#operand(operand, dot);
  }

  #call(
    operand: Operand & { readonly kind: "function" },
    args: readonly Operand[],
    dot: Value,
    last: readonly Value[],
  ): Value {
    if (++this.#steps > MAX_STEPS) this.#fail("the template exceeds the execution limit", operand, true);
    const { name } = operand;
    const { least, most, call } = this.#functions[name]!;
    const count = args.length + last.length;
    if (count < least || count > most) {
      const limit = count < least ? `at least ${least}` : `at most ${most}`;
      this.#fail(`${name} takes ${limit} argument${limit.endsWith(" 1") ? "" : "s"}, not ${count}`, operand, true);
    }
    const values: Value[] = [];
    for (const [at, arg] of args.entries()) {
      const value = this.#operand(arg, dot);
      values.push(value);
      // The arguments after the first one that decides the result are not evaluated.
      if ((name === "and" && !isTrue(value)) || (name === "or" && isTrue(value))) {
        for (const other of args.slice(at + 1)) this.#checkUnreached(() => this.#operand(other, dot));
        return value;
      }
    }
    try {
      const value = call(...values, ...last);
      if (typeof value !== "string" || value.length <= MAX_TEXT_LENGTH) return value;
    } catch (error) {
      if (error instanceof TemplateError) throw error;
      const { message } = error as Error;
      // These two name the kind and the file themselves.
      this.#fail(name === "secret" || name === "config" ? message : `${name}: ${message}`, operand, false);
    }
    return this.#fail(`${name}: the output is too long`, operand, true);
  }

  #operand(operand: Operand, dot: Value): Value {
    switch (operand.kind) {
      case "constant":
        return operand.value;
      case "dot":
        return dot;
      case "variable":
        return this.#variables.findLast(({ name }) => name === operand.name)?.value;
      case "function":
        return this.#call(operand, [], dot, []);
      case "pipeline":
        return this.#pipeline(operand.pipeline, dot);
      case "field":
        return this.#field(this.#operand(operand.of, dot), operand);
    }
  }

  #field(value: Value, operand: Operand & { readonly kind: "field" }): Value {
    const { name, of } = operand;
    const owner = operandText(of);
    if (isMap(value)) {
      if (value.has(name)) return value.get(name);
      return this.#fail(
        `${owner} has no key ${name} (for an optional key, write index ${owner} "${name}", which gives an empty value)`,
        operand,
        false,
      );
    }
    if (isStruct(value)) {
      if (Object.hasOwn(value, name)) return value[name];
      const names = Object.keys(value).map((one) => `.${one}`);
      const fields = owner === "." ? "the available fields" : `the fields of ${owner}`;
      return this.#fail(`unknown field ${operandText(operand)}: ${fields} are ${names.join(", ")}`, operand, true);
    }
    const isCertain = value !== null && value !== undefined;
    return this.#fail(`unknown field ${operandText(operand)}: ${owner} is ${kindOf(value)}`, operand, isCertain);
  }

  #set(name: string, value: Value): void {
    const variable = this.#variables.findLast((one) => one.name === name);
    if (variable) variable.value = value;
  }

  #write(text: string, at: number): void {
    if (this.#written.length + text.length > MAX_TEXT_LENGTH)
      throw new TemplateError("the output is too long", at, true);
    this.#written += text;
  }

  #fail(reason: string, { at }: Operand, isCertain: boolean): never {
    throw new TemplateError(reason, at, isCertain);
  }
}
