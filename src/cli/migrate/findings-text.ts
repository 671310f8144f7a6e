/** Formats findings by level, in as few lines as keep them readable. The module is pure. */

import { getOrAdd } from "../../async/get-or-add.js";
import type { Remark } from "../../migrate/check/findings.js";
import { messageParts } from "../../model/text/message-parts.js";
import { visible } from "../render/table.js";
import { wrap } from "../render/wrap.js";

/** Refusals come last, where a long report leaves them on the screen. */
const HEADINGS: readonly (readonly [Remark["level"], string])[] = [
  ["interruption", "Interruptions:"],
  ["warning", "Warnings:"],
  ["refusal", "Cannot move:"],
];

/** The report is prose, which is harder to read in longer lines. */
const MAX_COLUMNS = 80;

/**
 * Returns the lines of the report, with an empty one between its parts.
 * @param columns the width of the terminal; 0 when there is none
 */
export function findingLines(findings: readonly Remark[], columns: number): readonly string[] {
  const width = proseWidth(columns);
  const parts = HEADINGS.flatMap(([level, heading]) => {
    const groups = grouped(
      findings.filter((finding) => finding.level === level),
      level !== "interruption",
    );
    const lines = [...groups].flatMap(([subjects, own]) => [
      ...indented("  ", subjects, width),
      ...own.flatMap((finding) => itemLines(finding, width)),
    ]);
    return lines.length === 0 ? [] : ["", heading, ...lines];
  });
  return parts.slice(1);
}

/** Each clause begins a line. Commands are never wrapped, so that they can be copied. */
function itemLines({ text, commands = [] }: Remark, width: number): readonly string[] {
  const { headline, details, hints } = messageParts(text);
  const sentenceLines = (sentence: string) => indented("      ", sentence, width);
  const commandLine = (command: string) => `        ${visible(command)}`;
  return [
    ...indented("    - ", headline, width),
    ...details.flatMap(sentenceLines),
    ...hints.flatMap(([purpose, command]) => [...sentenceLines(`${purpose}:`), commandLine(command)]),
    ...commands.map(commandLine),
  ];
}

export function proseWidth(columns: number): number {
  return Math.min(columns || MAX_COLUMNS, MAX_COLUMNS);
}

/** Wraps a text to the right of a margin. */
export function indented(margin: string, text: string, width: number): readonly string[] {
  const lines = wrap(visible(text), width - margin.length, "");
  return lines.map((line, at) => (at === 0 ? margin : " ".repeat(margin.length)) + line);
}

/**
 * Returns the findings by their subjects.
 * @param isMerged whether a text that several subjects have is given once, under a list such as "services db, web"
 */
function grouped(findings: readonly Remark[], isMerged: boolean): ReadonlyMap<string, readonly Remark[]> {
  const alike = Map.groupBy(findings, (one) => `${isMerged ? kindOf(one) : one.subject}\n${one.text}`);
  const groups = new Map<string, Remark[]>();
  for (const [first, ...others] of alike.values()) {
    const kind = kindOf(first!);
    const names = [first!, ...others].map(({ subject }) => subject.slice(kind.length + 1));
    getOrAdd(groups, others.length === 0 ? first!.subject : `${kind}s ${names.join(", ")}`, () => []).push(first!);
  }
  return groups;
}

function kindOf({ subject }: Remark): string {
  return subject.split(" ")[0]!;
}
