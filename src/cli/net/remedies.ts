/** Lays out the remedies of the network's checks, so that the commands in them can be pasted. The module is pure. */
import { clausesOf } from "../../model/text/message-parts.js";
import { commandLines } from "../render/paragraphs.js";
import { displayWidth, visible } from "../render/table.js";
import { wrap } from "../render/wrap.js";

/** Nodes send their remedies as plain text, so only the name of a program shows where a command begins. */
const PROGRAM = String.raw`(?:tsctl|ip6?tables(?:-\w+)?|nft|ufw|firewall-cmd|ip|ping|ethtool|sysctl|systemctl|modprobe) `;
const ENDS_WITH_COMMAND = new RegExp(`^(?:(.*?:) )??(${PROGRAM}.*)$`);
const COMMAND_IN_WORDS = new RegExp(`"[^"]*"|(?<=(?:run|see|with) )${PROGRAM}[^,]*`, "g");
const NO_BREAK = "\u00a0";
const INDENT = "  ";

/**
 * Returns the lines below "What to do". Each clause begins a line, and has no period, since it may end with a command.
 * @param columns the width of the screen; undefined for a file or a pipe, which gets each clause on one line
 */
export function remedyLines(
  rows: readonly { readonly remedy: string }[],
  columns: number | undefined,
): readonly string[] {
  const clauses = [...new Set(rows.map(({ remedy }) => remedy))].flatMap(clausesOf);
  return clauses.flatMap((clause) => clauseLines(clause, INDENT, columns));
}

/** Writes a remedy after a label such as "  fix: ". If it does not fit there, it stands below the label. */
export function labelledRemedy(label: string, remedy: string, columns: number | undefined): readonly string[] {
  const line = label + visible(remedy);
  if (!columns || displayWidth(line) <= columns) return [line];
  return [label.trimEnd(), ...remedyLines([{ remedy }], columns - INDENT.length).map((one) => INDENT + one)];
}

function clauseLines(clause: string, margin: string, columns: number | undefined): readonly string[] {
  const text = visible(clause);
  if (!columns || displayWidth(margin + text) <= columns) return [margin + text];
  const [, words, command] = ENDS_WITH_COMMAND.exec(text) ?? [];
  if (command === undefined) return wordLines(text, margin, columns);
  if (words === undefined) return commandLines(command, margin, columns);
  return [...wordLines(words, margin, columns), ...commandLines(command, margin + INDENT, columns)];
}

/** Wraps a sentence, but no command within it. */
function wordLines(text: string, margin: string, columns: number): readonly string[] {
  const joined = text.replace(COMMAND_IN_WORDS, (command) => command.replaceAll(" ", NO_BREAK));
  return wrap(joined, columns - margin.length).map((line) => margin + line.replaceAll(NO_BREAK, " "));
}
