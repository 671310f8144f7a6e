/** Tells whether a key was probably meant as another: they differ in case and separators, or by one letter. */
export function isNear(key: string, known: string): boolean {
  const plain = (text: string) => text.toLowerCase().replace(/[-_./\s]/g, "");
  const a = plain(key);
  const b = plain(known);
  if (a === b) return true;
  if (Math.abs(a.length - b.length) > 1 || a.length < 3) return false;
  let start = 0;
  while (start < a.length && a[start] === b[start]) start++;
  let end = 0;
  while (end < a.length - start && end < b.length - start && a.at(-1 - end) === b.at(-1 - end)) end++;
  // What is left between the equal ends is one letter, or two that changed places.
  const left = a.slice(start, a.length - end);
  const other = b.slice(start, b.length - end);
  return Math.max(left.length, other.length) <= 1 || (left.length === 2 && left === `${other[1]}${other[0]}`);
}
