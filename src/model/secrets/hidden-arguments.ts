/** Hides the arguments of commands and checks, which may hold a password. The module is pure. */
import type { FieldChange } from "../../api/generated/tswarm/v1/history.js";
import { PRIMARY_CHECK_LABEL } from "../readiness/readiness-checks.js";

export const HIDDEN = "(hidden)";

/** A first word may also be an option, an assignment or a whole script. */
const PROGRAM = /^[\w./][\w./+-]*$/;

/** The fields of the history that hold a command. */
const COMMAND_FIELDS: ReadonlySet<string> = new Set([
  "command",
  "entrypoint",
  "args",
  "health-cmd",
  `container-label ${PRIMARY_CHECK_LABEL}`,
]);

/** Keeps the name of the program. One word stands for all of its arguments. */
export function withoutArguments(command: readonly string[]): readonly string[] {
  const [program, ...rest] = command;
  if (program === undefined) return [];
  if (!PROGRAM.test(program)) return [HIDDEN];
  return rest.length > 0 ? [program, HIDDEN] : [program];
}

/** After an entrypoint, the first word of a container's command is an argument too. */
export function argumentsAfter(entrypoint: readonly string[], command: readonly string[]): readonly string[] {
  return entrypoint.length > 0 && command.length > 0 ? [HIDDEN] : withoutArguments(command);
}

/** Lists what {@link withoutArguments} hides. A first word may be a whole command line, whose program an error should name. */
export function argumentsOf([first = "", ...rest]: readonly string[]): readonly string[] {
  const [program = ""] = first.split(/\s/, 1);
  return [PROGRAM.test(program) ? first.slice(program.length).trim() : first, ...rest];
}

/** As {@link withoutArguments}, for a command that a shell runs. */
export function scriptWithoutArguments(script: string): string {
  return withoutArguments(script.match(/\S+/g) ?? []).join(" ");
}

/** @param cells a row of ps(1), whose last column is the command line */
export function processWithoutArguments(cells: readonly string[]): readonly string[] {
  return cells.map((cell, at) => (at === cells.length - 1 ? scriptWithoutArguments(cell) : cell));
}

/** @param test of a health check; its first word says how the others are run */
export function checkWithoutArguments(test: readonly string[]): readonly string[] {
  const [kind, ...command] = test;
  if (kind === "CMD-SHELL") return [kind, scriptWithoutArguments(command.join(" "))];
  return kind === "CMD" ? [kind, ...withoutArguments(command)] : withoutArguments(test);
}

/** Says of a command only that it has changed. The history that 0.7.0 has stored holds whole commands. */
export function changeWithoutCommand(change: FieldChange): FieldChange {
  return COMMAND_FIELDS.has(change.field) ? { field: change.field, before: "", after: "", hidden: true } : change;
}
