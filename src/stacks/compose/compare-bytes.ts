/** Compares strings without a locale, as Docker sorts its lists. The same file must give the same order, or tasks would restart needlessly. */
export function compareBytes(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0;
}
