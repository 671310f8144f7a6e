import type { Revision } from "../../api/generated/tswarm/v1/history.js";
import { authorText } from "../../model/history/author.js";
import { specChanges } from "../../model/history/spec-changes.js";
import { serviceNetworks } from "../../model/service-spec.js";
import type { Connection } from "../../operations/connection.js";
import { changeText } from "../../operations/history/describe.js";
import { findRevision, listRevisions } from "../../operations/history/revisions.js";
import { whyNotRecording } from "../../operations/history/support.js";
import { findService } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { FlagReader } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { withTemplates } from "../leaf-command.js";
import { namesOf } from "../names.js";
import { printJson, printList } from "../render/list.js";
import { renderSections } from "../render/sections.js";
import { type Column, displayWidth, renderTable, visible } from "../render/table.js";
import { timeAgo, timestampText } from "../render/time-ago.js";
import { printWarnings } from "../render/warnings.js";
import { wrap } from "../render/wrap.js";
import { parseRevision } from "./roll-back-to.js";

/** The least width of the changes on a narrow screen. */
const MIN_CHANGES_CELLS = 20;
const GAP = 3;

/** Implements `tsctl service history SERVICE`. */
const showHistory: Action = async (invocation) => {
  const { terminal, settings, flags } = invocation;
  const number = new FlagReader(flags).value("--revision", parseRevision);
  const connection = await invocation.connect();
  const service = await findService(connection, invocation.args[0]!);
  const [revisions, gap] = await Promise.all([listRevisions(connection, service.id), whyNotRecording(connection)]);
  if (gap) printWarnings(terminal, [gap]);
  const rows = number === undefined ? revisions : [findRevision(service, revisions, number)];
  const isCurrent = (revision: Revision) => revision === revisions.at(-1);
  const isPlain = settings.template === undefined && flags.quiet !== true;
  if (isPlain && number !== undefined) await printRevision(invocation, connection, rows[0]!, isCurrent(rows[0]!));
  else if (isPlain && settings.format !== "json") {
    terminal.write(historyTable(rows, terminal.now(), flags.trunc === false ? undefined : terminal.outputColumns()));
  } else {
    await printList(invocation, {
      rows,
      id: (revision) => String(revision.number),
      columns: [
        ...columnsAt(terminal.now()),
        { title: "CHANGES", value: (revision) => summaryOf(revision).join("; ") },
      ],
      fields: { CreatedAt: ({ time }) => timestampText(time), Current: isCurrent, Note: ({ note }) => visible(note) },
      json: (revision) => revisionJson(revision, isCurrent(revision)),
    });
  }
};

/** Defines `tsctl service history` and its flags. */
export const SERVICE_HISTORY_COMMAND: CommandDefinition = {
  configure(command) {
    withTemplates(command)
      .option("--revision <number>", "Show all settings of one revision")
      .option("-q, --quiet", "Only display revision numbers")
      .option("--no-trunc", "Show all columns, and do not shorten values");
  },
  run: showHistory,
};

function columnsAt(nowMs: number): readonly Column<Revision>[] {
  return [
    { title: "REVISION", value: ({ number }) => String(number) },
    { title: "CREATED", value: ({ time }) => timeAgo(time, nowMs) || "-" },
    { title: "AUTHOR", value: ({ author }) => authorText(author) || "-" },
  ];
}

/** Renders the revisions with a line for each change. @param cells the width of the screen; undefined for a file or a pipe */
export function historyTable(revisions: readonly Revision[], nowMs: number, cells: number | undefined): string {
  const first = columnsAt(nowMs);
  const widths = first.map(({ title, value }) =>
    Math.max(title.length, ...revisions.map((one) => displayWidth(value(one)))),
  );
  const left = widths.reduce((rest, width) => rest - width - GAP, cells ?? Number.POSITIVE_INFINITY);
  const room = Math.max(MIN_CHANGES_CELLS, left);
  const lines = revisions.flatMap((revision) =>
    summaryOf(revision)
      .flatMap((text) => wrap(text, room).flatMap((line) => inPieces(line, room)))
      .map((text, at) => ({ revision: at === 0 ? revision : undefined, text })),
  );
  const columns: readonly Column<(typeof lines)[number]>[] = [
    ...first.map(({ title, value }) => ({
      title,
      value: ({ revision }: (typeof lines)[number]) => (revision ? value(revision) : ""),
    })),
    { title: "CHANGES", value: ({ text }) => text },
  ];
  return renderTable(columns, lines, { columns: cells });
}

/** Breaks a word that is too long for its column. Cutting it off would hide an image's tag, which is usually what has changed. */
function inPieces(line: string, cells: number): readonly string[] {
  const characters = [...line];
  if (characters.length <= cells) return [line];
  return [characters.slice(0, cells).join(""), ...inPieces(`  ${characters.slice(cells).join("")}`, cells)];
}

function summaryOf({ number, author, note, changes }: Revision): readonly string[] {
  const lines = [...(note === "" ? [] : [note]), ...changes.map(changeText)];
  if (lines.length > 0) return lines;
  return [number === 1 && author ? "created" : "not recorded"];
}

function revisionJson({ number, time, author, note, changes }: Revision, current: boolean): Record<string, unknown> {
  return { revision: number, current, created: timestampText(time), author: author ?? null, note, changes };
}

/** Prints all settings of a revision. The values that the history hides stay hidden. */
async function printRevision(
  invocation: Invocation,
  connection: Connection,
  revision: Revision,
  isCurrent: boolean,
): Promise<void> {
  const { number, time, author, spec } = revision;
  const networkIds = spec ? serviceNetworks(spec).map(({ target }) => target) : [];
  const fields = spec ? specChanges(undefined, spec, await namesOf(invocation, connection, "network", networkIds)) : [];
  if (invocation.settings.format === "json") {
    const settings = Object.fromEntries(fields.map(({ field, after, hidden }) => [field, hidden ? null : after]));
    printJson(invocation, [{ ...revisionJson(revision, isCurrent), settings }]);
    return;
  }
  invocation.terminal.write(
    renderSections([
      ["Revision", `${number}${isCurrent ? " (current)" : ""}`],
      ["Created", timestampText(time)],
      ["Author", authorText(author)],
      ["Changes", summaryOf(revision)],
      ["Settings", fields.map(({ field, after, hidden }) => `${field}: ${hidden ? "(hidden)" : after}`)],
    ]),
  );
}
