import { layOut, type Measure, type Priority } from "./table-layout.js";

/** A column of a table. All but its title, value and alignment matter only on a screen that is too narrow. */
export interface Column<Row> {
  readonly title: string;
  readonly value: (row: Row) => string;
  readonly align?: "left" | "right";
  /** Allows the table to leave the column out. A column without a priority is left out only if it is empty. */
  readonly priority?: Priority | undefined;
  /** Returns a short form of the value, if possible in the given number of cells. */
  readonly narrow?: (row: Row, cells: number) => string;
  /** A list continues on further lines of its column. A sentence moves below its row, where it has the whole width. */
  readonly holds?: "list" | "sentence";
}

/** The least width that a list or a column's `narrow` function gets, which still holds a short id and its marker. */
const MIN_SHORTENED_CELLS = 16;
const BELOW_INDENT = "    ";

/**
 * Renders rows below a header, with columns aligned by their width on a terminal (wide characters count two cells). An
 * empty list gives only the header. No heading or value is cut: table-layout.ts has the rule for a narrow screen.
 * @param columns the width of the screen in cells; absent for a file or a pipe, which gets one whole line for each row
 * @param paint colours a whole line of the table, for example a drifted one
 */
export function renderTable<Row>(
  allColumns: readonly Column<Row>[],
  rows: readonly Row[],
  options: {
    readonly indent?: number;
    readonly columns?: number | undefined;
    readonly paint?: (line: string, row: Row) => string;
  } = {},
): string {
  const { indent = 0, paint = (line) => line } = options;
  // A terminal that does not know its size reports 0.
  const available = (options.columns || Number.POSITIVE_INFINITY) - indent;
  const measured = allColumns.map((column) => measure(column, rows, available));
  const { widths, below, gap } = layOut(measured, available);
  const shown = [...widths].map(([{ column, full }, room]) => {
    const cells = rows.map((row) => (room < full ? shortened(column, row, room) : [visible(column.value(row))]));
    return { column, cells, width: widest([column.title, ...cells.flat()]) };
  });
  const line = (texts: readonly string[]) =>
    shown.map(({ column, width }, at) => pad(texts[at]!, width, column)).join(" ".repeat(gap));
  const indented = (text: string) => (" ".repeat(indent) + text).trimEnd();
  const body = rows.flatMap((row, number) => {
    const own = shown.map(({ cells }) => cells[number]!);
    const height = Math.max(1, ...own.map(({ length }) => length));
    const lines = Array.from({ length: height }, (_, at) => line(own.map((cell) => cell[at] ?? "")));
    const notes = below.flatMap(({ column }) => linesBelow(column, row, available));
    return [...lines, ...notes].map((text) => paint(indented(text), row));
  });
  return `${[indented(line(shown.map(({ column }) => column.title))), ...body].join("\n")}\n`;
}

function measure<Row>(
  column: Column<Row>,
  rows: readonly Row[],
  available: number,
): Measure & { readonly column: Column<Row> } {
  const values = rows.map((row) => visible(column.value(row)));
  const full = widest([column.title, ...values]);
  const mayShrink = available !== Number.POSITIVE_INFINITY && full > MIN_SHORTENED_CELLS;
  const shortest = mayShrink ? rows.flatMap((row) => shortened(column, row, MIN_SHORTENED_CELLS)) : values;
  return {
    column,
    full,
    least: Math.min(full, widest([column.title, ...shortest])),
    isEmpty: values.every((value) => value === ""),
    isSentence: column.holds === "sentence",
    priority: column.priority,
  };
}

function widest(texts: readonly string[]): number {
  return texts.reduce((most, text) => Math.max(most, displayWidth(text)), 0);
}

/** Returns the lines of a cell whose column has less room than its values need. */
function shortened<Row>({ value, narrow, holds }: Column<Row>, row: Row, cells: number): readonly string[] {
  const text = visible(narrow ? narrow(row, cells) : value(row));
  return holds === "list" ? joinWithin(text.split(/(?<=, |,(?! ))/), cells) : [text];
}

/** Returns a value with its heading, for the lines below its row; none for an empty value. */
function linesBelow<Row>({ title, value }: Column<Row>, row: Row, available: number): readonly string[] {
  const text = visible(value(row));
  if (text === "") return [];
  const words = `${title}: ${text}`.split(/(?<= )/);
  return joinWithin(words, available - BELOW_INDENT.length).map((line) => BELOW_INDENT + line);
}

/** Fills lines with pieces of a text, which end with their own spaces. A piece longer than a line stays whole. */
function joinWithin(pieces: readonly string[], cells: number): readonly string[] {
  const lines: string[] = [];
  for (const piece of pieces) {
    const last = lines.at(-1);
    if (last !== undefined && displayWidth((last + piece).trimEnd()) <= cells) lines[lines.length - 1] = last + piece;
    else lines.push(piece);
  }
  return lines.map((line) => line.trimEnd());
}

export function pad(text: string, width: number, column: { readonly align?: "left" | "right" }): string {
  const fill = " ".repeat(width - displayWidth(text));
  return column.align === "right" ? fill + text : text + fill;
}

/** Escapes control characters, so that text from a server cannot move the terminal's cursor. */
export function visible(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what is looked for
  return text.replace(/[\t\r\n]+/g, " ").replace(/[\u0000-\u001f\u007f-\u009f]/g, (character) => {
    return `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`;
  });
}

const WIDE =
  /[\p{Script=Han}\p{Script=Hiragana}\p{Script=Katakana}\p{Script=Hangul}\p{Emoji_Presentation}\u3000-\u303f\uff01-\uff60\uffe0-\uffe6]/u;
const NO_WIDTH = /[\p{Mn}\p{Me}\p{Cf}]/u;

/** Returns how many cells of a terminal a text takes. */
export function displayWidth(text: string): number {
  let width = 0;
  for (const character of text) {
    if (NO_WIDTH.test(character)) continue;
    width += WIDE.test(character) ? 2 : 1;
  }
  return width;
}

/** Cuts a text in the middle, for texts that differ at their end: `web-fro….12`. */
export function cutMiddle(text: string, cells: number): string {
  const end = /[^.]*$/.exec(text)![0];
  const tail = end.length < text.length && displayWidth(end) + 3 < cells ? `.${end}` : "";
  return displayWidth(text) <= cells ? text : `${cutTo(text, cells - displayWidth(tail))}${tail}`;
}

/** Keeps mostly the end of a name, since the objects of a stack all begin with the stack's: `my-c…er-emails`. */
export function cutName(text: string, cells: number): string {
  if (displayWidth(text) <= cells) return text;
  const start = cutTo(text, Math.ceil(cells / 3));
  const end = [...text];
  while (displayWidth(start + end.join("")) > cells) end.shift();
  return start + end.join("");
}

/** Cuts a text to a number of cells, with an ellipsis where something was cut. */
export function cutTo(text: string, cells: number): string {
  if (displayWidth(text) <= cells) return text;
  let kept = "";
  let width = 0;
  for (const character of text) {
    width += displayWidth(character);
    if (width > cells - 1) break;
    kept += character;
  }
  return `${kept}…`;
}
