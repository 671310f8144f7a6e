/** Writes the overview for one screen. What is wrong comes first, and what is well takes few lines. It is pure. */

import { PortConfig_Protocol as Protocol } from "../../../api/generated/docker/swarmkit/v1/types.js";
import type { ListRefusal } from "../../../diagnosis/connections/lists.js";
import { wordsOf } from "../../../model/findings/finding.js";
import { addressUseText } from "../../../model/network/address-use.js";
import { ALLOW_FROM_LABEL, ALLOW_TO_LABEL } from "../../../model/network/allow-lists.js";
import { addressesPrefix } from "../../../model/ports/host-address.js";
import { publishedText, targetText } from "../../../model/ports/port-ranges.js";
import { capital, counted, firstFew, formatEnum } from "../../../model/text/format.js";
import { clausesOf } from "../../../model/text/message-parts.js";
import { nameList } from "../../../operations/name-list.js";
import { byName } from "../../../operations/objects.js";
import { causeLines, firstSentence, furtherLines, NEXT } from "../../render/cause.js";
import { commandLines, indented, wrapped } from "../../render/paragraphs.js";
import { type Column, cutName, displayWidth, pad, renderTable, visible } from "../../render/table.js";
import type { Backend } from "./backends.js";
import type { Drift } from "./drift.js";
import type { Failure, List } from "./failures.js";
import type { Fault } from "./fault.js";
import { isReachable, type Overview } from "./overview.js";
import { type BalancedPath, type Entry, type Path, worksWell } from "./paths.js";

export interface OverviewOptions {
  /** The width of the screen in cells. */
  readonly columns: number;
  /** Whether the page is for a screen, where a table loses columns instead of parts of names. */
  readonly isScreen?: boolean;
  /** Whether every row is shown. */
  readonly all: boolean;
  /** Whether names and lists of names are shown in full, whatever their length. */
  readonly full: boolean;
  readonly hasColour: boolean;
}

type Page = Overview & OverviewOptions;
type Lines = readonly string[];

const COLOURS = { ok: 32, error: 31, other: 33 } as const;
/** The limits on each part without --all. */
const MOST = {
  faults: 3,
  entries: 8,
  backends: 10,
  lists: 4,
  listEntries: 3,
  failures: 5,
  refusals: 3,
  drift: 5,
} as const;
/** However many strangers a list refuses, this many rows stay for the failures of the cluster's own tasks. */
const OWN_FAILURES = 3;
/** The width of a list of nodes in a table. */
const NODES_CELLS = 22;
/** The least width of a table's last column, which is wrapped. */
const LAST_CELLS = 17;
const GAP = 2;

export function renderOverview(overview: Overview, options: OverviewOptions): string {
  const page = { ...overview, ...options };
  const settingLines = (one: Page): Lines => [...addressLines(one), ...listLines(one)];
  const parts = [verdictLines, pathLines, backendLines, settingLines, failureLines, driftLines].map((part) =>
    part(page),
  );
  return parts.flatMap((lines) => (lines.length > 0 ? `${lines.join("\n")}\n` : [])).join("\n");
}

function verdictLines(page: Page): Lines {
  const { subject, faults, nodeIds, hostnames, paths, lists, columns } = page;
  const name = subject.kind === "network" ? `Network ${subject.name}` : subject.name;
  const { shown, more } = limited(page, faults, MOST.faults);
  if (!isReachable(page)) {
    const [first, ...others] = shown as [Fault, ...Fault[]];
    const state = { error: "has a problem", unknown: "may not be reachable" }[first.level as string];
    const note = first.subject === "list" ? "keeps clients out" : "takes no connections";
    const title = faultTitle(page, first, `${name} ${state ?? note}`);
    const colour = first.level === "error" ? COLOURS.error : COLOURS.other;
    return [...painted(page, colour, title), ...faultDetails(page, first), ...furtherFaults(page, others), ...more];
  }
  const isListed =
    lists.some(({ label }) => label === ALLOW_FROM_LABEL) && paths.some(({ entry }) => entry.kind === "port");
  const title = `${name} is reachable on ${nodesText(page, nodeIds)}${isListed ? ", for the clients that are allowed" : ""}.`;
  return [
    ...painted(page, COLOURS.ok, wrapped(title, columns)),
    ...(nodeIds.length < hostnames.size ? ["The other nodes do not use it."] : []),
    ...furtherFaults(page, shown),
    ...more,
  ];
}

function furtherFaults(page: Page, faults: readonly Fault[]): Lines {
  return faults.flatMap((fault) => {
    const start = { error: "Another problem", unknown: "Not known", warning: "Warning" }[fault.level as string];
    return [...faultTitle(page, fault, start ?? "Note"), ...faultDetails(page, fault)];
  });
}

function faultTitle(page: Page, fault: Fault, start: string): Lines {
  const where = fault.nodeIds.length > 0 ? ` on ${nodesText(page, fault.nodeIds)}` : "";
  const service = page.subject.kind === "network" && fault.service !== "" ? ` with ${fault.service}` : "";
  return wrapped(`${start}${service}${where}: ${wordsOf(fault).text}.`, page.columns);
}

function faultDetails({ columns }: Page, fault: Fault): Lines {
  const { text: cause, advice, isCommand } = wordsOf({ ...fault, message: fault.cause });
  const ofAdvice = (clause: string, at: number): Lines =>
    at === 0 ? indented(clause, NEXT, columns) : indented(clause, " ".repeat(NEXT.length), columns);
  return [
    ...(cause === "" ? [] : causeLines(cause, columns)),
    ...(advice !== "" && isCommand ? commandLines(advice, NEXT, columns) : clausesOf(advice).flatMap(ofAdvice)),
  ];
}

function pathLines(page: Page): Lines {
  const { shown, more } = limited(page, page.paths, MOST.entries, ({ paths }) => !worksWell(paths[0]!.path));
  const rows = shown.flatMap(({ entry, paths }) =>
    paths.map(({ path, nodeIds }, at) => {
      const isRest = at > 0 && at === paths.length - 1 && nodeIds.length > 3 && !page.full;
      const nodes = isRest ? `${nodeIds.length} others` : nodesCell(page, nodeIds);
      return { address: at === 0 ? entryText(page, entry) : "", nodes, path: pathText(entry, path) };
    }),
  );
  const columns: readonly Column<(typeof rows)[number]>[] = [
    { title: "ADDRESS", value: ({ address }) => address },
    { title: "NODES", value: ({ nodes }) => nodes },
    { title: "PATH", holds: "sentence", value: ({ path }) => path },
  ];
  return [...table(page, columns, rows), ...more];
}

function entryText({ subject }: Page, entry: Entry): string {
  const service = subject.kind === "network" ? `${entry.service} ` : "";
  if (entry.kind === "virtual-ip") return service ? service + entry.address : `${entry.address} (${entry.network})`;
  const { port, addresses } = entry;
  const ports = `${publishedText(port) || "any"}->${targetText(port)}/${formatEnum(Protocol, port.protocol)}`;
  return `${service}${addressesPrefix(addresses) || "*:"}${ports}`;
}

function pathText(entry: Entry, path: Path): string {
  switch (path.kind) {
    case "balanced":
      return balancedText(entry, path);
    case "failed":
      return path.step === "port" ? "closed" : `fails at the ${path.step}`;
    case "host-mode":
      return "host mode → local task";
    case "no-backend":
      return "refused: no backend";
    case "unknown":
      return "not known";
    case "unused":
      return "no task runs on the network";
  }
}

function balancedText({ kind }: Entry, { local, detours, tunnel }: BalancedPath): string {
  const start = kind === "port" ? "ingress sandbox" : "caller";
  const remote = tunnel && { plain: "VXLAN", ipsec: "VXLAN in IPsec", wireguard: "VXLAN in WireGuard" }[tunnel];
  const ends = [local === "balanced" && "local task", remote].filter(Boolean).join(" or ");
  const ways = [local === "direct" && "direct", local === "untold" && "local task", ends && `${start} → ${ends}`];
  return ways.filter(Boolean).join(", or ") + detours.map((detour) => ` (not direct: ${detour})`).join("");
}

function backendLines(page: Page): Lines {
  const stateOf = ({ idle, unreachableFrom }: Backend): string =>
    unreachableFrom.length > 0 ? `unreachable from ${nodesText(page, unreachableFrom)}` : (idle ?? "");
  const { shown, more } = limited(page, page.backends, MOST.backends, (one) => stateOf(one) !== "");
  const percent = (share: number): string => (share > 0 && share < 0.005 ? "<1%" : `${Math.round(100 * share)}%`);
  const columns: readonly Column<Backend>[] = [
    { title: "TASK", value: ({ task }) => task },
    { title: "NODE", priority: "high", value: ({ nodeId }) => page.hostnames.get(nodeId) ?? "-" },
    {
      title: "SHARE",
      priority: "medium",
      value: ({ share }) => (share === undefined ? "-" : percent(share)),
      align: "right",
    },
    { title: "CONNECTIONS", priority: "low", value: ({ connections }) => String(connections ?? "-"), align: "right" },
    { title: "STATE", holds: "list", value: (one) => stateOf(one) || "serving" },
  ];
  return [...table(page, columns, shown), ...more];
}

function addressLines({ addresses, columns }: Page): Lines {
  const uses = addresses.map((use) => `${addressUseText(use)} on ${use.network}`);
  return uses.length > 0 ? wrapped(`In use: ${uses.join(", ")}.`, columns) : [];
}

function listLines(page: Page): Lines {
  if (page.lists.length === 0) return page.backends.length > 0 ? ["No allow list is set."] : [];
  const { shown, more } = limited(page, page.lists, MOST.lists);
  const line = ({ service, label, entries, refused, hasOmitted }: List): string => {
    const remarks = [refused > 0 && `${refused} refused`, hasOmitted && "not all are remembered"].filter(Boolean);
    const listed = firstFew(entries, page.all || page.full ? entries.length : MOST.listEntries);
    const owner = page.subject.kind === "network" ? ` of ${service}` : "";
    return `${label}${owner}: ${listed}${remarks.length > 0 ? ` (${remarks.join("; ")})` : ""}`;
  };
  const { unreadNodeIds } = page.lists[0]!;
  const doubt = `An earlier list may still be in force on ${nodesText(page, unreadNodeIds)}, which did not answer.`;
  const doubts = unreadNodeIds.length > 0 ? wrapped(doubt, page.columns) : [];
  return [...shown.flatMap((list) => wrapped(line(list), page.columns)), ...more, ...doubts];
}

function failureLines(page: Page): Lines {
  const own = page.failures
    .filter(({ outcome }) => outcome !== ALLOW_FROM_LABEL)
    .sort((a, b) => Number(b.refusal !== undefined) - Number(a.refusal !== undefined))
    .slice(0, OWN_FAILURES);
  const { shown, more } = limited(page, page.failures, MOST.failures, (one) => own.includes(one));
  const isOfList = ({ outcome }: Failure): boolean => outcome === ALLOW_FROM_LABEL || outcome === ALLOW_TO_LABEL;
  const columns: readonly Column<Failure>[] = [
    { title: "FROM", value: ({ from }) => from },
    { title: "TO", value: ({ to }) => to },
    { title: "COUNT", priority: "medium", value: ({ count }) => String(count), align: "right" },
    { title: "LAST", priority: "low", value: ({ ageMs }) => (ageMs === undefined ? "now" : `${shortAge(ageMs)} ago`) },
    { title: "RESULT", value: (one) => (isOfList(one) ? `not in ${one.outcome.replace("tswarm.", "")}` : one.outcome) },
  ];
  const refusals = shown.flatMap(({ refusal }) => refusal ?? []).slice(0, page.all ? undefined : MOST.refusals);
  return [...table(page, columns, shown), ...more, ...refusals.flatMap((one) => refusalLines(page, one))];
}

function refusalLines({ columns }: Page, { found, remedy, command, note }: ListRefusal): Lines {
  const advice = command
    ? commandLines(command, "  To allow it: ", columns)
    : indented(`${capital(remedy)}.`, "  ", columns);
  const first = wrapped(firstSentence(found).replace(/^the /, "The "), columns);
  const sentence = [...first, ...furtherLines(found, "  ", columns)];
  return ["", ...sentence, ...advice, ...(note ? indented(`${capital(note)}.`, "  ", columns) : [])];
}

/** Nothing is remembered for more than an hour. */
function shortAge(ageMs: number): string {
  return ageMs < 60_000 ? `${Math.ceil(ageMs / 1000)}s` : `${Math.floor(ageMs / 60_000)}m`;
}

function driftLines(page: Page): Lines {
  const { shown, more } = limited(page, page.drift, MOST.drift, ({ isLasting }) => isLasting);
  const text = ({ kind, keys, state }: Drift): string => {
    if (kind === "firewall") return `a firewall blocks traffic: ${[...new Set(keys)].join(", ")}`;
    return `${kind} ${firstFew(keys, page.full ? keys.length : 1)} ${keys.length > 1 ? "are" : "is"} ${state}`;
  };
  const columns: readonly Column<Drift>[] = [
    { title: "NODES", value: ({ nodeIds }) => nodesCell(page, nodeIds) },
    { title: "PLACE", value: ({ place }) => place },
    { title: "DRIFT", holds: "sentence", value: text },
  ];
  const isLasting = page.drift.some((one) => one.isLasting);
  const hint = isLasting
    ? wrapped("The nodes cannot repair all of this drift. Add --tables to see what to do.", page.columns)
    : [];
  return [...table(page, columns, shown), ...more, ...hint];
}

/** Keeps the first rows, in their order. @param matters picks rows that go before all others */
function limited<Row>({ all }: Page, rows: readonly Row[], most: number, matters: (row: Row) => boolean = () => false) {
  // The line that counts the others would take the place of one.
  if (all || rows.length <= most + 1) return { shown: rows, more: [] };
  const kept = new Set([...new Set([...rows.filter(matters), ...rows])].slice(0, most));
  return {
    shown: rows.filter((row) => kept.has(row)),
    more: [`and ${rows.length - most} more (use --all to show them)`],
  };
}

/** Wraps the last column. If the names leave that column no room, a screen loses columns, and a pipe gets cut names. */
function table<Row>(page: Page, columns: readonly Column<Row>[], rows: readonly Row[]): Lines {
  if (rows.length === 0) return [];
  const cells = rows.map((row) => columns.map(({ value }) => visible(value(row))));
  const widths = columns
    .slice(0, -1)
    .map(({ title }, at) => cells.reduce((most, row) => Math.max(most, displayWidth(row[at]!)), title.length));
  const room = (): number => page.columns - widths.reduce((sum, width) => sum + width + GAP, 0);
  if (page.isScreen && !page.full && room() < LAST_CELLS)
    return renderTable(columns, rows, { columns: page.columns }).trimEnd().split("\n");
  while (!page.full && room() < LAST_CELLS) widths[widths.indexOf(Math.max(...widths))]!--;
  return [columns.map(({ title }) => title), ...cells].flatMap((row) => {
    const start = widths
      .map((width, at) => pad(cutName(row[at]!, width), width, columns[at]!) + " ".repeat(GAP))
      .join("");
    return indented(row.at(-1)!, start, displayWidth(start) + Math.max(LAST_CELLS, room()));
  });
}

function namesOf({ hostnames }: Page, nodeIds: readonly string[]): readonly string[] {
  return nodeIds.map((id) => hostnames.get(id) ?? id).sort(byName);
}

function isEvery({ hostnames }: Page, nodeIds: readonly string[]): boolean {
  return nodeIds.length > 1 && nodeIds.length === hostnames.size;
}

function nodesText(page: Page, nodeIds: readonly string[]): string {
  if (isEvery(page, nodeIds)) return nodeIds.length === 2 ? "both nodes" : `all ${nodeIds.length} nodes`;
  return page.full ? namesOf(page, nodeIds).join(", ") : nameList(namesOf(page, nodeIds));
}

/** Names as many nodes as fit. */
function nodesCell(page: Page, nodeIds: readonly string[]): string {
  if (isEvery(page, nodeIds)) return `all ${nodeIds.length}`;
  const names = namesOf(page, nodeIds);
  if (page.full || names.length <= 1) return names.join(", ") || "-";
  const lists = [3, 2, 1].map((most) => firstFew(names, most));
  return lists.find((list) => displayWidth(list) <= NODES_CELLS) ?? counted(names.length, "node");
}

function painted({ hasColour }: Page, colour: number, lines: Lines): Lines {
  return hasColour ? lines.map((line) => `\x1b[${colour}m${line}\x1b[0m`) : lines;
}
