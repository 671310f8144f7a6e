/** Writes the steps of a check. The module is pure. */
import { type Finding, wordsOf } from "../../../model/findings/finding.js";
import { nameList, nodeList } from "../../../operations/name-list.js";
import { visible } from "../../render/table.js";
import { wrap } from "../../render/wrap.js";
import { sentencesOf } from "../prose.js";
import { remedyLines } from "../remedies.js";
import { isFailed, isReached } from "./hops.js";

/** The check from one task. Its names are empty for a service without a running task. */
export interface CallerSteps {
  readonly task: string;
  readonly node: string;
  readonly steps: readonly Finding[];
}

const STEP_CELLS = 13;
const RESULT_CELLS = 14;
const DEFAULT_WIDTH = 80;
const MIN_WIDTH = 60;

/** Makes the words of a step, as its row and its JSON have them. A symptom is shown by its code. */
export function stepRow(finding: Finding) {
  const { subject: step, level, code } = finding;
  const { text: found, advice: remedy } = wordsOf(finding);
  const result = level === "note" ? code.replace("-", " ") : level === "error" ? "failed" : level;
  return { step, result, found, remedy };
}

export function checksJson(checks: readonly CallerSteps[]) {
  return checks.map((one) => ({ ...one, steps: one.steps.map(stepRow) }));
}

/** Shows the caller that has most to say, and sums up the others. */
export function renderChecks(from: string, to: string, checks: readonly CallerSteps[], columns?: number): string {
  const names = (some: readonly CallerSteps[]) => nameList(some.map(({ task, node }) => `${task} on ${node}`));
  const way = (shown: CallerSteps) => `${shown.task === "" ? from : names([shown])} to ${to}`;
  return render(checks, columns, way, (some) => `from ${names(some)}`);
}

/** Does the same for the nodes that an outside client may call. @param unpublished the nodes that do not have the port */
export function renderClientChecks(
  client: string,
  port: string,
  checks: readonly CallerSteps[],
  unpublished: readonly string[],
  columns?: number,
): string {
  const way = ({ node }: CallerSteps) => `${client} to port ${port} of ${node}`;
  const at = (some: readonly CallerSteps[]) => `at ${nameList(some.map(({ node }) => node))}`;
  const notes = unpublished.length > 0 ? [`The port is not published on ${nodeList(unpublished)}.`] : [];
  return render(checks, columns, way, at, [
    ...notes,
    "Nothing was sent, so firewalls in front of the nodes are not tested.",
  ]);
}

function render(
  checks: readonly CallerSteps[],
  columns: number | undefined,
  way: (shown: CallerSteps) => string,
  where: (some: readonly CallerSteps[]) => string,
  notes: readonly string[] = [],
): string {
  const width = Math.max(columns ?? DEFAULT_WIDTH, MIN_WIDTH);
  const fitted = (text: string) => wrap(visible(text), columns ? width : Number.POSITIVE_INFINITY);
  const failing = checks.filter(({ steps }) => steps.some(isFailed));
  const working = checks.filter(({ steps }) => isReached(steps));
  const unclear = checks.filter((one) => !failing.includes(one) && !working.includes(one));
  const shown =
    failing[0] ?? unclear[0] ?? checks.find(({ steps }) => steps.some(({ level }) => level !== "ok")) ?? checks[0]!;
  const row = (step: string, result: string, found: string) =>
    step.padEnd(STEP_CELLS) +
    result.padEnd(RESULT_CELLS) +
    sentencesOf(visible(found))
      .flatMap((sentence) => wrap(sentence, width - STEP_CELLS - RESULT_CELLS, ""))
      .join(`\n${" ".repeat(STEP_CELLS + RESULT_CELLS)}`);
  const rows = shown.steps.map(stepRow);
  const remedies = remedyLines(rows, columns && width);
  const failed = shown.steps.find(isFailed);
  const title = failed ? `Connections from ${way(shown)} fail at step "${failed.subject}":` : `From ${way(shown)}:`;
  const sentence = (start: string, some: readonly CallerSteps[]) =>
    some.length > 0 ? ["", ...fitted(`${start} ${where(some)}.`)] : [];
  return [
    ...wrap(visible(title), width),
    row("STEP", "RESULT", "FOUND"),
    ...rows.map(({ step, result, found }) => row(step, result, found)),
    ...sentence("It also fails", failing.slice(1)),
    ...sentence("It is not known whether it works", unclear),
    ...sentence("It works", working),
    ...(working.length > 0 ? notes.flatMap(fitted) : []),
    ...(remedies.length > 0 ? ["", "What to do:", ...remedies] : []),
    "",
  ].join("\n");
}
