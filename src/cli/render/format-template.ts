/** Renders `--format` with a template, as docker's lists do: `{{.Name}}`, `{{json .}}`, `table {{.ID}}\t{{.Name}}`. */
import { TITLE_FUNCTIONS } from "../../model/template/functions.js";
import { TemplateError } from "../../model/template/syntax.js";
import { Template } from "../../model/template/template.js";
import type { Struct } from "../../model/template/values.js";
import { UsageError } from "../failure.js";
import type { Fields } from "./list.js";
import { displayWidth } from "./table.js";

/** The prefix that asks for a table: rows below titles, with columns separated by tabs. */
const TABLE = /^table(?:\s+|(?=\{\{))/;
/** The gap between columns, and the least width of a column with its gap, both as docker has them. */
const GAP = 3;
const MIN_WIDTH = 10;

/**
 * Renders a template for each row.
 * @throws UsageError for a template that fails for every row
 */
export function renderTemplate<Row>(format: string, rows: readonly Row[], fields: Fields<Row>): string {
  const text = unescaped(format.replace(TABLE, ""));
  try {
    // The template is filled in with the titles even when they are not shown, so that mistakes are found for an empty list too.
    const titles = new Template(text, TITLE_FUNCTIONS).fill(
      Object.fromEntries(Object.keys(fields).map((name) => [name, titleOf(name)])),
    );
    const template = new Template(text);
    const dataOf = (row: Row): Struct =>
      Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, value(row)]));
    const lines = rows.map((row) => template.fill(dataOf(row)));
    return TABLE.test(format) ? aligned([titles, ...lines]) : lines.map((line) => `${line}\n`).join("");
  } catch (error) {
    if (error instanceof TemplateError) throw new UsageError(`--format: ${error.message}`);
    throw error;
  }
}

/** Renders a template for one object. @throws UsageError */
export function fillTemplate(format: string, object: Struct): string {
  try {
    return new Template(unescaped(format)).fill(object);
  } catch (error) {
    if (error instanceof TemplateError) throw new UsageError(`--format: ${error.message}`);
    throw error;
  }
}

/** Replaces escape sequences, which shells pass on as they were typed. */
function unescaped(text: string): string {
  return text.replaceAll("\\t", "\t").replaceAll("\\n", "\n");
}

/** Derives a column's title from a field's name: "DesiredState" → "DESIRED STATE", "TLSStatus" → "TLS STATUS". */
function titleOf(field: string): string {
  return field
    .replace(/([a-z0-9])([A-Z])/g, "$1 $2")
    .replace(/([A-Z]+)([A-Z][a-z])/g, "$1 $2")
    .toUpperCase();
}

function aligned(lines: readonly string[]): string {
  const rows = lines.map((line) => line.split("\t"));
  const widths: number[] = [];
  for (const row of rows) {
    for (const [at, cell] of row.slice(0, -1).entries()) {
      widths[at] = Math.max(widths[at] ?? MIN_WIDTH, displayWidth(cell) + GAP);
    }
  }
  const pad = (cell: string, at: number, row: readonly string[]) =>
    at === row.length - 1 ? cell : cell + " ".repeat(widths[at]! - displayWidth(cell));
  return rows.map((row) => `${row.map(pad).join("").trimEnd()}\n`).join("");
}
