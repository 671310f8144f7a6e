/** Formats the result of `tsctl doctor`: problems first, then the verdict, and with --verbose every check. These functions are pure. */

import { assessHost, type Check, obstacles } from "../../host/assessment.js";
import { about, type Finding, type Level, say, wordsOf } from "../../model/findings/finding.js";
import { asSentence, clausesOf } from "../../model/text/message-parts.js";
import { visible } from "../render/table.js";
import { wrap } from "../render/wrap.js";
import { findingJson } from "./json.js";

/** The findings about one subject, such as FIREWALL. */
export interface FindingGroup {
  readonly title: string;
  readonly findings: readonly Finding[];
}

export interface Report {
  readonly checks: readonly Check[];
  readonly groups: readonly FindingGroup[];
}

/** The levels that are problems, in the order in which they are listed. */
const LABELS = [
  ["error", "FAIL"],
  ["warning", "WARN"],
  ["note", "NOTE"],
  ["unknown", "SKIP"],
] as const;
const INDENT = " ".repeat("FAIL  ".length);

export function renderReport({ checks, groups }: Report, width: number, isVerbose: boolean): string {
  const findings = [...hostProblems(checks), ...groups.flatMap((group) => group.findings)];
  const problems = LABELS.flatMap(([wanted, label]) =>
    findings.filter(({ level }) => level === wanted).flatMap((finding) => problemLines(label, finding, width)),
  );
  const summary = [
    ...hang("", assessHost(checks).text, width),
    `${countProblems(findings)}${isVerbose ? "" : " (--verbose lists all checks)"}`,
  ];
  const tables = isVerbose ? [featureTable(checks, width), ...groups.map((group) => groupTable(group, width))] : [];
  const paragraphs = [problems, summary, ...tables].filter((lines) => lines.length > 0);
  return paragraphs.map((lines) => `${lines.join("\n")}\n`).join("\n");
}

/** Returns the missing features that matter. Only those that keep the host from being a node are failures. */
function hostProblems(checks: readonly Check[]): readonly Finding[] {
  const missing = checks.filter(({ need, state }) => need === "encrypted networks" && state === "no");
  const levels: Partial<Record<Check["need"], Level>> = {
    "process tasks": "warning",
    limits: "warning",
    "encrypted networks": "note",
  };
  return [...obstacles(checks), ...missing].map(({ name, need, reason, remedy }) =>
    about(name)[levels[need] ?? "error"]("missing", say`${reason}; this is needed for ${need}`, remedy),
  );
}

function countProblems(findings: readonly Finding[]): string {
  const count = (wanted: Level, noun: string) => {
    const { length } = findings.filter(({ level }) => level === wanted);
    return length === 0 ? [] : [`${length} ${noun}${length === 1 ? "" : "s"}`];
  };
  const counts = [...count("error", "failure"), ...count("warning", "warning"), ...count("unknown", "skipped check")];
  return counts.join(", ") || "no problems found";
}

function problemLines(label: string, finding: Finding, width: number): readonly string[] {
  const { text, advice, isCommand } = wordsOf(finding);
  const [headline = "", ...causes] = clausesOf(text);
  const problem = [
    ...hang(`${label}  `, `${finding.subject}: ${headline}`, width),
    ...causes.flatMap((cause) => hang(INDENT, asSentence(cause), width)),
  ];
  if (advice === "") return problem;
  const margin = `${INDENT}Fix: `;
  if (!isCommand) {
    const steps = clausesOf(advice);
    return [
      ...problem,
      ...steps.flatMap((step, at) => hang(at === 0 ? margin : " ".repeat(margin.length), step, width)),
    ];
  }
  // A command that is continued with backslashes can still be pasted into a shell.
  const command = hang(margin, advice, width - " \\".length);
  return [...problem, ...command.map((line, at) => (at < command.length - 1 ? `${line} \\` : line))];
}

function featureTable(checks: readonly Check[], width: number): readonly string[] {
  const rows = checks.map(({ name, state, need, minimumKernel, describe, reason }) => {
    const about = [need === "optional" ? need : `needed for ${need}`, minimumKernel && `Linux ${minimumKernel}`];
    return [
      name,
      state,
      `${describe} (${about.filter(Boolean).join(", ")})${state === "yes" ? "" : `: ${reason}`}`,
    ] as const;
  });
  return table([["FEATURE", "HERE", "WHAT IT IS"], ...rows], width);
}

function groupTable({ title, findings }: FindingGroup, width: number): readonly string[] {
  const rows = findings.map(findingJson).map(({ name, state, reason }) => [name, state, reason] as const);
  return rows.length === 0 ? [] : table([[title, "RESULT", "FOUND"], ...rows], width);
}

/** Aligns three columns, and wraps the last. */
function table(rows: readonly (readonly [string, string, string])[], width: number): readonly string[] {
  const [names = 0, states = 0] = [0, 1].map((column) => Math.max(...rows.map((row) => row[column]!.length)) + 2);
  return rows.flatMap(([name, state, text]) => hang(visible(name.padEnd(names) + state.padEnd(states)), text, width));
}

/** Wraps a text to the right of a margin. A long word, such as a path, is not broken: it is moved to the left as far as it has to. */
function hang(margin: string, text: string, width: number): readonly string[] {
  const [first = "", ...rest] = wrap(visible(text), width - margin.length, "");
  const indented = (line: string) => " ".repeat(Math.max(0, Math.min(margin.length, width - line.length))) + line;
  const fits = margin === "" || margin.length + first.length <= width;
  return [...(fits ? [margin + first] : [margin.trimEnd(), indented(first)]), ...rest.map(indented)];
}
