/** Quoting for generated shell scripts. */

/** Quotes a text so that the shell reads it as one word, whatever it contains. */
export function quote(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}
