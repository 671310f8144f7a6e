/** Decides which columns of a table a screen shows, and how wide each is. It knows only widths, and no texts. */

/** On a narrow screen, columns of low priority are left out first. "always" keeps even a column without values. */
export type Priority = "low" | "medium" | "high" | "always";

/** The widths of a column in cells, with its heading. */
export interface Measure {
  /** The width that its values need as they are. */
  readonly full: number;
  /** The width that its values need when they are wrapped or in their short form. */
  readonly least: number;
  readonly isEmpty: boolean;
  readonly isSentence: boolean;
  readonly priority: Priority | undefined;
}

export interface Layout<Column> {
  /** The columns that stand side by side, in their order, with their widths. */
  readonly widths: ReadonlyMap<Column, number>;
  /** The columns whose values stand below their rows. */
  readonly below: readonly Column[];
  readonly gap: number;
}

/** The gap between columns in cells, the same as in Docker's lists. */
const GAP = 3;
const NARROW_GAP = 2;
/** The priorities of the columns that may be left out, in the order in which they get room. */
const OPTIONAL: readonly Priority[] = ["high", "medium", "low"];

/**
 * Lays out a table. If it is too wide, it loses its empty columns, and sentences move below their rows. The columns
 * without a priority always get their room, and the others get what is left, by priority.
 * @param available the width of the screen in cells
 */
export function layOut<Column extends Measure>(all: readonly Column[], available: number): Layout<Column> {
  const hasValues = all.some(({ isEmpty }) => !isEmpty);
  const filled = all.filter(({ isEmpty, priority }) => !isEmpty || !hasValues || priority === "always");
  for (const columns of [all, filled]) {
    if (widthOf(columns, "full", GAP) <= available) return arrange(columns, [], available);
  }
  if (widthOf(filled, "full", NARROW_GAP) <= available) return arrange(filled, [], available);

  const fits = (columns: readonly Column[]) => widthOf(columns, "least", NARROW_GAP) <= available;
  const isOptional = ({ priority }: Column) => OPTIONAL.some((one) => one === priority);
  const needed = filled.filter((column) => !isOptional(column));
  const shown = needed.filter(({ isSentence, isEmpty }) => !isSentence || isEmpty);
  while (shown.length > 1 && !fits(shown)) shown.pop();
  for (const priority of OPTIONAL) {
    for (const column of filled) {
      if (column.priority === priority && fits([...shown, column])) shown.push(column);
    }
  }
  return arrange(
    filled.filter((column) => shown.includes(column)),
    needed.filter((column) => !shown.includes(column)),
    available,
  );
}

function widthOf(columns: readonly Measure[], which: "full" | "least", gap: number): number {
  return columns.reduce((sum, column) => sum + column[which] + gap, -gap);
}

/** Shares out the spare cells. The column that lacks the fewest comes first, so that most values stay as they are. */
function arrange<Column extends Measure>(
  columns: readonly Column[],
  below: readonly Column[],
  available: number,
): Layout<Column> {
  const gap = widthOf(columns, "full", GAP) <= available ? GAP : NARROW_GAP;
  const lack = ({ full, least }: Measure) => full - least;
  const widths = new Map(columns.map((column) => [column, column.least]));
  let spare = Math.max(0, available - widthOf(columns, "least", gap));
  for (const column of columns.toSorted((a, b) => lack(a) - lack(b))) {
    const more = Math.min(spare, lack(column));
    widths.set(column, column.least + more);
    spare -= more;
  }
  return { widths, below, gap };
}
