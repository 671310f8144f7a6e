/** Joins the findings of `tsctl net check` that have the same cause. The module is pure. */
import { counted, firstFew } from "../../../model/text/format.js";
import { nameList } from "../../../operations/name-list.js";
import { indented, wrapped } from "../../render/paragraphs.js";
import { type Column, displayWidth, renderTable } from "../../render/table.js";
import { sentencesOf } from "../prose.js";
import { type ProbeFinding, type ProbeRow, placedAdvice, rowOf } from "./diagnose.js";

export interface Causes {
  /** One for each cause. Its remedy names the host on which to follow it. */
  readonly rows: readonly ProbeRow[];
  /** A sentence for each cause that explains more findings than its row shows. */
  readonly notes: readonly string[];
}

const MAX_SUBJECTS = 8;

const COLUMNS: readonly Column<ProbeRow>[] = [
  { title: "FROM", value: ({ from }) => from },
  { title: "TO", value: ({ to }) => to },
  { title: "WHAT", value: ({ what }) => what },
  { title: "FOUND", value: ({ found }) => found },
];

/** @param findings those of tunnels come before those of what passes them */
export function causesOf(findings: readonly ProbeFinding[]): Causes {
  const groups = [...Map.groupBy(findings, (one) => one.fault ?? `${one.subject} ${one.code}`).values()].map(split);
  const notes = groups.flatMap(({ others }, at) => {
    if (others.length === 0) return [];
    const whose = groups.length === 1 ? "The same cause" : `The cause in row ${at + 1}`;
    const nodes = nameList(distinct(others.map(({ from }) => from)));
    const subjects = firstFew(distinct(others.map(({ subject }) => subject)), MAX_SUBJECTS);
    return `${whose} affects ${counted(others.length, "more probe")}, from ${nodes}: ${subjects}.`;
  });
  const beside = findings.find(({ isFromBeside }) => isFromBeside);
  if (beside)
    notes.push(`"${beside.from}" is a test client on that host. Its packets enter as if they came from the LAN.`);
  return { rows: groups.map(({ row }) => row), notes };
}

/** Writes a table. On a screen that is too narrow for it, each row becomes a paragraph, so that no cause is cut. */
export function renderCauses(rows: readonly ProbeRow[], columns: number | undefined): string {
  if (rows.length === 0) return "";
  const table = renderTable(COLUMNS, rows);
  if (!columns || table.split("\n").every((line) => displayWidth(line) <= columns)) return table;
  const lines = rows.flatMap(({ from, to, what, found }, at) => [
    ...wrapped(`${rows.length > 1 ? `${at + 1}. ` : ""}From ${from}${to && ` to ${to}`}, ${what}:`, columns),
    ...sentencesOf(found).flatMap((sentence) => indented(sentence, "  ", columns)),
  ]);
  return `${lines.join("\n")}\n`;
}

/** The row shows the first subject, at the node that has the fault, or else at the one that most probes have missed. */
function split(group: readonly ProbeFinding[]): { readonly row: ProbeRow; readonly others: readonly ProbeFinding[] } {
  const { subject, faultAt } = group[0]!;
  const byTarget = Map.groupBy(
    group.filter((one) => one.subject === subject),
    ({ to }) => to,
  );
  const ways = byTarget.get(faultAt ?? "") ?? [...byTarget.values()].reduce((a, b) => (b.length > a.length ? b : a));
  const row = rowOf({ ...ways[0]!, advice: placedAdvice(ways[0]!) });
  const shown = ways.filter((one) => rowOf(one).found === row.found);
  const from = nameList(distinct(shown.map((one) => one.from)));
  return { row: { ...row, from }, others: group.filter((one) => !shown.includes(one)) };
}

function distinct(names: readonly string[]): readonly string[] {
  return [...new Set(names)];
}
