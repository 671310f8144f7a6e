import { type ComponentChildren, Fragment } from "preact";

export interface Column<Row> {
  readonly title: string;
  cell(row: Row): ComponentChildren;
  /** Aligns the column on the right, with digits of equal width. */
  readonly numeric?: boolean;
  /** Leaves the column out on a narrow screen. */
  readonly optional?: boolean;
  /** A CSS width, which keeps the columns still while their values change. */
  readonly width?: string;
}

interface TableProps<Row> {
  readonly label: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  /** Identifies a row through updates, so that its focus and its selected text survive them. */
  rowKey(row: Row): string;
  rowClass?(row: Row): string | undefined;
  /** Returns what is too long for a cell, such as an error. It is shown below the row. */
  note?(row: Row): ComponentChildren;
}

export function Table<Row>({ label, columns, rows, rowKey, rowClass, note }: TableProps<Row>) {
  const classOf = ({ numeric, optional }: Column<Row>) =>
    [numeric && "number", optional && "optional"].filter(Boolean).join(" ") || undefined;
  return (
    <table class="table" aria-label={label}>
      <thead>
        <tr>
          {columns.map((column) => (
            <th key={column.title} scope="col" class={classOf(column)} style={{ "--width": column.width }}>
              {column.title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row) => {
          const below = note?.(row);
          return (
            <Fragment key={rowKey(row)}>
              <tr class={rowClass?.(row)}>
                {columns.map((column) => (
                  <td key={column.title} class={classOf(column)}>
                    {column.cell(row)}
                  </td>
                ))}
              </tr>
              {below ? (
                <tr class={`note ${rowClass?.(row) ?? ""}`}>
                  <td colSpan={columns.length}>{below}</td>
                </tr>
              ) : null}
            </Fragment>
          );
        })}
      </tbody>
    </table>
  );
}
