/** Defines the syntax tree of a template, the limits on its cost, and its errors. */

export type Statement =
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "value"; readonly pipeline: Pipeline }
  | {
      readonly kind: "if" | "with" | "range";
      readonly pipeline: Pipeline;
      readonly body: readonly Statement[];
      readonly otherwise: readonly Statement[];
    }
  | { readonly kind: "template"; readonly name: string; readonly pipeline: Pipeline | undefined; readonly at: number }
  | { readonly kind: "break" | "continue" };

export interface Pipeline {
  /** The variables that get the value; the pipeline then writes nothing. */
  readonly variables: readonly string[];
  /** Whether the variables are declared (`$x := 1`) or only assigned (`$x = 1`). */
  readonly isNew: boolean;
  /** The commands of the pipeline; each gets the result of the one before as its last argument. */
  readonly commands: readonly Command[];
}

export interface Command {
  readonly operand: Operand;
  readonly args: readonly Operand[];
}

export type Operand = { readonly at: number } & (
  | { readonly kind: "constant"; readonly value: string | number | boolean | null }
  | { readonly kind: "dot" }
  | { readonly kind: "variable"; readonly name: string }
  | { readonly kind: "function"; readonly name: string }
  | { readonly kind: "pipeline"; readonly pipeline: Pipeline }
  | { readonly kind: "field"; readonly of: Operand; readonly name: string }
);

export interface Syntax {
  readonly body: readonly Statement[];
  /** The templates that `{{define "name"}}` and `{{block "name" .}}` define, by their names. */
  readonly definitions: ReadonlyMap<string, readonly Statement[]>;
}

/** Returns an operand as it was written, for error messages. */
export function operandText(operand: Operand): string {
  switch (operand.kind) {
    case "constant":
      return operand.value === null ? "nil" : JSON.stringify(operand.value);
    case "dot":
      return ".";
    case "field":
      return `${operand.of.kind === "dot" ? "" : operandText(operand.of)}.${operand.name}`;
    case "pipeline":
      return "(…)";
    default:
      return operand.name;
  }
}

/** The most statements and calls of one evaluation. It is ample for a configuration file, and keeps a loop from blocking a manager or an agent. */
export const MAX_STEPS = 100_000;
/** The longest output, which bounds a template's memory at about eight times the largest config. */
export const MAX_TEXT_LENGTH = 8 * 1024 * 1024;
/** The deepest nesting of actions and template calls, which keeps the recursive parser and evaluator far from a stack overflow. */
export const MAX_DEPTH = 100;

/** An error in a template, described in one line. */
export class TemplateError extends Error {
  override readonly name = "TemplateError";
  constructor(
    message: string,
    /** The position of the error in the template's text. */
    readonly at: number,
    /** Whether the template fails with any data: for a field that never exists, but not for an entry that a map may have. */
    readonly isCertain: boolean,
  ) {
    super(message);
  }
}
