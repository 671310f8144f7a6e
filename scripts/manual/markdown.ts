/** Formats flag tables, and puts generated text into the pages of the manual. */
import type { Option } from "commander";

const BLOCK = /^<!-- generated: (.+) -->\n[\s\S]*?^<!-- end -->$/gm;

/** Formats flags as one table for each of their help groups. The general group has no title. */
export function flagTables(options: readonly Option[]): string {
  const visible = options.filter(({ hidden }) => !hidden);
  const headings = new Set(visible.map(headingOf));
  const tables = [...headings].map((heading) => {
    const members = visible.filter((option) => headingOf(option) === heading);
    const title = /^(?:Global )?options:$/i.test(heading) ? [] : [`**${heading.replace(/:$/, "")}**`, ""];
    return [...title, flagTable(members)].join("\n");
  });
  return tables.join("\n\n");
}

/** Formats flags as one table, whatever their help groups are. */
export function flagTable(options: readonly Option[]): string {
  const rows = options.map(({ flags, description }) => `| \`${cell(flags)}\` | ${cell(prose(description))} |`);
  return ["| Flag | Description |", "|---|---|", ...rows].join("\n");
}

/**
 * Replaces the text between each `<!-- generated: NAME -->` and the next `<!-- end -->` of a page.
 * @param blocks the texts, by NAME
 * @throws Error when the page lacks a block, or has an unknown one
 */
export function fillBlocks(page: string, blocks: ReadonlyMap<string, string>): string {
  const unplaced = new Set(blocks.keys());
  const filled = page.replace(BLOCK, (_, name: string) => {
    if (!unplaced.delete(name)) throw new Error(`the block "${name}" is unknown or repeated: remove it`);
    return `<!-- generated: ${name} -->\n${blocks.get(name)}\n\n<!-- end -->`;
  });
  for (const name of unplaced) throw new Error(`add the lines "<!-- generated: ${name} -->" and "<!-- end -->"`);
  return filled;
}

const headingOf = (option: Option): string => option.helpGroupHeading ?? "Options:";
const cell = (text: string): string => text.replaceAll("|", "\\|");
const prose = (text: string): string => text.replace(/[<*]/g, "\\$&");
