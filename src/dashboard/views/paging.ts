/** Searches and pages lists on the server, so that the size of a view does not grow with the cluster. */
import type { Route } from "../protocol.js";

export const PAGE_SIZE = 50;

export interface Page<Row> {
  readonly rows: readonly Row[];
  /** The number of the page, from 1. */
  readonly number: number;
  readonly size: number;
  /** The number of rows on all pages. */
  readonly total: number;
}

/** Returns the page that the route's `page` names, or the nearest one that exists. */
export function pageOf<Row>(rows: readonly Row[], route: Route, size = PAGE_SIZE): Page<Row> {
  const last = Math.max(1, Math.ceil(rows.length / size));
  const number = Math.min(last, Math.max(1, Math.trunc(Number(route.page)) || 1));
  const start = (number - 1) * size;
  return { rows: rows.slice(start, start + size), number, size, total: rows.length };
}

export function mapPage<From, To>(page: Page<From>, convert: (row: From) => To): Page<To> {
  return { ...page, rows: page.rows.map(convert) };
}

/** Returns a test for the route's search `q`: each of its words must be in one of a row's texts, in any case. */
export function searchOf({ q = "" }: Route): (texts: () => readonly string[]) => boolean {
  const words = q.toLowerCase().split(/\s+/).filter(Boolean);
  return (texts) => {
    if (words.length === 0) return true;
    const text = texts().join("\n").toLowerCase();
    return words.every((word) => text.includes(word));
  };
}
