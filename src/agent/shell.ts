/** What the shell scripts of the agent have in common. */

/** The PATH for programs of the set-up, which are looked up nowhere else. */
export const SETUP_PATH = "/usr/sbin:/usr/bin:/sbin:/bin";

/** Quotes a text so that the shell reads it as one word, whatever it contains. */
export function quote(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}
