/** A column of a table. */
export interface Column<Row> {
  readonly title: string;
  readonly value: (row: Row) => string;
  /** Returns the value in at most the given number of cells, for a screen that is too narrow for the whole value. */
  readonly narrow?: (row: Row, cells: number) => string;
  /** Cuts a value when nothing else helps; by default a name loses its middle, and any other value its end. */
  readonly cut?: (text: string, cells: number) => string;
  readonly align?: "left" | "right";
}

/** The gap between columns in cells, the same as in Docker's lists. */
const GAP = 3;
/** The least width that a column's own `narrow` function gets, which still holds a short id and its marker. */
const MIN_SHORTENED_CELLS = 16;
/** The least width of a column when all columns have to shrink; with fewer cells, little but the ellipsis would remain. */
const MIN_CELLS = 6;
/** The width to which ids are cut before names are. Objects are found by the beginning of their id. */
const CUT_ID_CELLS = 8;

/**
 * Renders rows below a header, with columns aligned by their width on a terminal (wide characters count two cells). An empty list gives only the
 * header. A table that is too wide for the screen loses its empty columns before anything is cut.
 * @param columns the width of the screen in cells; absent for a file or a pipe, where nothing is cut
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
  const available = (options.columns ?? Number.POSITIVE_INFINITY) - (options.indent ?? 0);
  const columns = shownColumns(allColumns, rows, available);
  const cells = rows.map((row) => columns.map((column) => visible(column.value(row))));
  const widthOf = (at: number) =>
    Math.max(displayWidth(columns[at]!.title), ...cells.map((row) => displayWidth(row[at]!)));
  const widths = columns.map((_, at) => widthOf(at));
  for (const [at, { narrow }] of columns.entries()) {
    const excess = widths.reduce((sum, width) => sum + width + GAP, -GAP) - available;
    if (!narrow || excess <= 0 || widths[at]! <= MIN_SHORTENED_CELLS) continue;
    const most = Math.max(MIN_SHORTENED_CELLS, widths[at]! - excess);
    for (const [number, row] of rows.entries()) cells[number]![at] = visible(narrow(row, most));
    widths[at] = widthOf(at);
  }
  const needed = columns.map((_, at) => Math.max(0, ...cells.map((row) => displayWidth(row[at]!))));
  const gap = squeeze(
    widths,
    needed,
    columns.map(({ title }) => title),
    available,
  );
  // A value that has lost its beginning must not lose its end too.
  for (const [at, { narrow }] of columns.entries()) {
    if (!narrow || needed[at]! <= widths[at]!) continue;
    for (const [number, row] of rows.entries()) cells[number]![at] = visible(narrow(row, widths[at]!));
  }
  const cuts = columns.map(({ cut, title }) => cut ?? (title === "NAME" ? cutName : cutTo));
  const line = (texts: readonly string[]) =>
    (
      " ".repeat(options.indent ?? 0) +
      texts.map((text, at) => pad(cuts[at]!(text, widths[at]!), widths[at]!, columns[at]!)).join(" ".repeat(gap))
    ).trimEnd();
  const lines = [line(columns.map(({ title }) => title))];
  for (const [at, row] of rows.entries()) {
    const text = line(cells[at]!);
    lines.push(options.paint ? options.paint(text, row) : text);
  }
  return `${lines.join("\n")}\n`;
}

/** Leaves out the columns without any value, if the table does not fit with them. */
function shownColumns<Row>(
  columns: readonly Column<Row>[],
  rows: readonly Row[],
  available: number,
): readonly Column<Row>[] {
  if (available === Number.POSITIVE_INFINITY) return columns;
  const needed = columns.map(({ value }) => Math.max(0, ...rows.map((row) => displayWidth(visible(value(row))))));
  const wanted = columns.reduce((sum, { title }, at) => sum + Math.max(displayWidth(title), needed[at]!) + GAP, -GAP);
  const filled = columns.filter((_, at) => needed[at]! > 0);
  return wanted <= available || filled.length === 0 ? columns : filled;
}

/**
 * Shrinks columns until the table fits, since wrapped lines are hard to read. Names come last, because the next command
 * needs them whole: first titles are cut, then long values, then ids, and then the widest of all columns.
 * @param needed the widths that the values alone need
 * @returns the gap between the columns
 */
function squeeze(widths: number[], needed: readonly number[], titles: readonly string[], available: number): number {
  const wanted = (gap: number) => widths.reduce((sum, width) => sum + width + gap, -gap);
  if (wanted(GAP) <= available) return GAP;
  const gap = wanted(GAP - 1) <= available ? GAP - 1 : 1;
  const spare = () => widths.map((width, at) => width - Math.max(MIN_CELLS, needed[at]!));
  while (wanted(gap) > available) {
    const most = Math.max(...spare());
    if (most <= 0) break;
    widths[spare().indexOf(most)]!--;
  }
  const shrink = (least: number, mayShrink: (title: string) => boolean) => {
    while (wanted(gap) > available) {
      const candidates = widths.map((width, at) => (mayShrink(titles[at]!) ? width : 0));
      const widest = Math.max(...candidates);
      if (widest <= least) break;
      widths[candidates.indexOf(widest)]!--;
    }
  };
  const nameTitle = titles.find((title) => title.endsWith("NAME"));
  if (nameTitle) {
    shrink(MIN_SHORTENED_CELLS, (title) => title !== nameTitle);
    shrink(CUT_ID_CELLS, (title) => title === "ID");
  }
  shrink(MIN_CELLS, () => true);
  return gap;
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
