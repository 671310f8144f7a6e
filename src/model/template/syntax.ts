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
