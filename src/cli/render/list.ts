import type { Command } from "commander";
import { repeated } from "../command-maker.js";
import { UsageError } from "../failure.js";
import type { Invocation } from "../invocation.js";
import { withTemplates } from "../leaf-command.js";
import { type Column, renderTable, visible } from "./table.js";
import { wrap } from "./wrap.js";

export type Fields<Row> = Readonly<Record<string, (row: Row) => string | boolean>>;

/** The content of a list command, for each form of its output. */
export interface List<Row> {
  readonly rows: readonly Row[];
  readonly columns: readonly Column<Row>[];
  readonly id: (row: Row) => string;
  /** Returns one element of the JSON array; its keys are documented and must not change. */
  readonly json: (row: Row) => Record<string, unknown>;
  /** The additional fields for templates: those that have other names in docker's list than the columns here, or are not shown. */
  readonly fields?: Fields<Row>;
}

/** Adds the flags of every list command. */
export function addListFlags(command: Command): Command {
  return withTemplates(command)
    .option("-q, --quiet", "Only display full IDs")
    .option("--no-trunc", "Show all columns, and do not shorten values");
}

/** Prints a list: ids with --quiet, a JSON array, or a table. */
export async function printList<Row>(invocation: Invocation, list: List<Row>): Promise<void> {
  const { terminal, settings, flags } = invocation;
  if (settings.template !== undefined && flags.quiet !== true) {
    const { renderTemplate } = await import("./format-template.js");
    terminal.write(renderTemplate(settings.template, list.rows, fieldsOf(list)));
    return;
  }
  if (flags.quiet === true) {
    if (settings.format === "json") throw new UsageError("--quiet cannot be combined with --format json");
    terminal.write(list.rows.map((row) => `${list.id(row)}\n`).join(""));
  } else if (settings.format === "json") {
    printJson(invocation, list.rows.map(list.json));
  } else {
    const columns = flags.trunc === false ? undefined : terminal.outputColumns();
    terminal.write(renderTable(list.columns, list.rows, { columns }));
  }
}

/** Names the fields by the titles of the columns: "DESIRED STATE" is DesiredState. They are sorted, as docker prints them. */
function fieldsOf<Row>({ columns, fields = {} }: List<Row>): Fields<Row> {
  const byTitle = columns.map(({ title, value }) => {
    const words = title.split(" ").map((word) => (word === "ID" ? word : word[0] + word.slice(1).toLowerCase()));
    return [words.join(""), (row: Row) => visible(value(row))] as const;
  });
  const all = { ...Object.fromEntries(byTitle), ...fields };
  return Object.fromEntries(Object.entries(all).sort(([a], [b]) => (a < b ? -1 : 1)));
}

export function printJson(invocation: Invocation, value: unknown): void {
  invocation.terminal.write(`${JSON.stringify(value, null, 2)}\n`);
}

/** Prints which objects a command created, changed or removed: one name or id a line, or a JSON array of both. */
export function printChanged(
  invocation: Invocation,
  objects: readonly { readonly id: string; readonly name: string }[],
  what: "id" | "name",
): void {
  if (invocation.settings.format === "json") {
    printJson(
      invocation,
      objects.map(({ id, name }) => ({ id, name })),
    );
  } else {
    invocation.terminal.write(objects.map((object) => `${object[what] || object.id}\n`).join(""));
  }
}

/** The limit on remarks below a list, so that they do not push the table off the screen. */
const MAX_LINES = 10;

/**
 * Prints problems of the objects in a list to standard error, since programs read the table too.
 * @param command the command whose JSON contains all the remarks
 */
export function printRemarks(
  { terminal, flags, settings }: Invocation,
  lines: readonly string[],
  command: string,
): void {
  if (flags.quiet === true || settings.format === "json") return;
  const columns = terminal.isScreen ? terminal.columns() : Number.POSITIVE_INFINITY;
  for (const line of lines.slice(0, MAX_LINES)) terminal.writeError(`${wrap(visible(line), columns).join("\n")}\n`);
  const left = lines.length - MAX_LINES;
  if (left > 0) terminal.writeError(`and ${left} more; see "${command} --format json"\n`);
}

/** The length of a truncated id, the same as in Docker's lists. */
const SHORT_ID_LENGTH = 12;

/** Shortens an id to what a table shows, which is enough to find the object, since ids resolve by their prefix. */
export function shortId(invocation: Invocation, id: string): string {
  return invocation.flags.trunc === false ? id : id.slice(0, SHORT_ID_LENGTH);
}

/** Adds `--filter`. @param keys the keys that the command knows, as the help lists them */
export function addFilterFlag(command: Command, keys: string): Command {
  return command.option("-f, --filter <key=value>", `Filter output by ${keys} (repeatable)`, repeated);
}
