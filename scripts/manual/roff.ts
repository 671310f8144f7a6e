/** Formats text with the macros of man(7). */

/** Escapes text for roff: hyphens stay copyable, and no line is taken for a request. */
export function escaped(text: string): string {
  return text
    .replaceAll("\\", "\\e")
    .replaceAll("-", "\\-")
    .replace(/^(['.])/gm, "\\&$1");
}

export const bold = (text: string): string => `\\fB${escaped(text)}\\fR`;

export interface PageHead {
  readonly name: string;
  readonly section: 1 | 8;
  readonly version: string;
}

/** Formats a page from its title and sections. It has no date, so that builds are reproducible. */
export function page({ name, section, version }: PageHead, sections: readonly (readonly [string, string])[]): string {
  const title = `.TH ${name.toUpperCase()} ${section} "" "tswarm ${version}" "tswarm"\n`;
  // Without hyphenation and justification, flags and paths can be read and searched for.
  const layout = ".nr HY 0\n.nh\n.ds AD l\n.ad l\n";
  return title + layout + sections.map(([heading, body]) => `.SH ${heading}\n${body.trimEnd()}\n`).join("");
}

/** Formats a flag or command and its description. */
export function definition(term: string, meaning: string): string {
  return `.TP\n${bold(term)}\n${escaped(meaning)}\n`;
}

/** Formats preformatted lines. */
export function literal(lines: readonly string[]): string {
  return `.PP\n.nf\n.RS 4\n${lines.map(escaped).join("\n")}\n.RE\n.fi\n`;
}
