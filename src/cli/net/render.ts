import type { KindTotal, NodeObservation, ObservedItem } from "../../api/generated/tswarm/v1/link.js";
import { isDrifted, itemState, nodeError, tally, tallyKinds, verdict } from "../../diagnosis/network/drift-counts.js";
import { LISTED_ROWS } from "../../model/network/item-totals.js";
import { counted } from "../../model/text/format.js";
import { type Column, displayWidth, renderTable, visible } from "../render/table.js";
import { wrap } from "../render/wrap.js";
import { contrast } from "./readable.js";
import { labelledRemedy } from "./remedies.js";

const RED = "\x1b[31m";
const GREEN = "\x1b[32m";
const BOLD = "\x1b[1m";
const PLAIN = "\x1b[0m";

/** Options for how much is shown, and how. */
export interface RenderOptions {
  /** Whether every object is shown instead of a count for each kind. */
  readonly all: boolean;
  /** Whether values are shown in full, whatever their length. */
  readonly full: boolean;
  readonly hasColour: boolean;
  /** The width of the screen in cells; absent for a file or a pipe. */
  readonly columns?: number | undefined;
  /** The text that stands between the title and the nodes. */
  readonly traffic?: string | undefined;
  /** Replaces ids by names in a place or path. */
  readonly place: (text: string) => string;
}

/** The width of a wanted or found value in cells, chosen so that both fit side by side on a wide terminal. */
const VALUE_CELLS = 60;

function itemColumns(full: boolean): readonly Column<ObservedItem>[] {
  const values = ({ wanted, found }: ObservedItem) =>
    contrast(wanted, found, full ? Number.POSITIVE_INFINITY : VALUE_CELLS);
  return [
    { title: "", value: (item) => (isDrifted(item) ? "!" : "") },
    { title: "KIND", value: ({ kind }) => kind },
    { title: "PLACE", priority: "high", value: ({ place }) => place },
    { title: "KEY", value: ({ key }) => key },
    { title: "WANTED", holds: "sentence", value: (item) => values(item)[0] },
    { title: "FOUND", holds: "sentence", value: (item) => values(item)[1] },
    { title: "STATE", value: itemState },
  ];
}

const DESTINATION_COLUMNS: readonly Column<ObservedItem>[] = [
  { title: "DESTINATION", value: ({ key }) => key },
  { title: "PLACE", priority: "high", value: ({ place }) => place },
  { title: "WEIGHT", priority: "low", value: ({ weight }) => String(weight), align: "right" },
  { title: "CONNECTIONS", priority: "medium", value: ({ connections }) => String(connections), align: "right" },
  { title: "STATE", value: destinationState },
];

/** Names the state of a destination, or the reason why one that is present gets no new connections. */
function destinationState(item: ObservedItem): string {
  return !isDrifted(item) && item.weight === 0 && item.found !== "" ? item.found : itemState(item);
}

const DNS_COLUMNS: readonly Column<ObservedItem>[] = [
  { title: "DNS NAME", value: ({ key }) => key },
  { title: "PLACE", priority: "high", value: ({ place }) => place },
  { title: "ANSWER", holds: "list", value: ({ found }) => found },
  { title: "STATE", value: itemState },
];

/** Renders the kernel's state of a network or service, node by node, with a verdict at the end. */
export function renderObservations(title: string, nodes: readonly NodeObservation[], options: RenderOptions): string {
  const colour = (code: string, text: string) => (options.hasColour ? `${code}${text}${PLAIN}` : text);
  const { drifted, silentNodes } = tally(nodes);
  const end = colour(drifted + silentNodes === 0 ? GREEN : RED, fitted(verdict(nodes), options));
  const pages = nodes.map((node) => renderNode(node, options, colour));
  const broken = nodes
    .flatMap(({ brokenPaths }) => brokenPaths?.notes ?? [])
    .map((note) => colour(RED, fitted(note, options)));
  return `${[`${colour(BOLD, fitted(title, options))}\n`, ...(options.traffic ? [options.traffic] : []), ...pages, ...broken, end].join("\n")}\n`;
}

/** Wraps a line on a screen. @param margin the spaces that the caller puts before the line */
function fitted(text: string, { columns }: RenderOptions, margin = ""): string {
  return wrap(visible(text), (columns || Number.POSITIVE_INFINITY) - margin.length).join(`\n${margin}`);
}

function renderNode(
  node: NodeObservation,
  options: RenderOptions,
  colour: (code: string, text: string) => string,
): string {
  const result = node.result;
  const name = node.hostname || node.nodeId;
  const error = nodeError(node);
  // What does not fit beside the node's name stands below it.
  const heading = (parts: readonly string[], paint = (text: string) => text) => {
    const line = visible(parts.join(", "));
    const fits = !options.columns || displayWidth(`${visible(name)}: ${line}`) <= options.columns;
    const rest = fits ? ` ${paint(line)}` : parts.map((part) => `\n  ${paint(fitted(part, options, "  "))}`).join("");
    return `${colour(BOLD, visible(name))}:${rest}\n`;
  };
  if (node.isDocker) return heading(["Docker's node, not inspected"]);
  if (result === undefined) return heading([error], (text) => colour(RED, text));
  const items = result.items.map((item) => ({ ...item, place: options.place(item.place) }));
  const kinds = result.summary?.totals ?? tallyKinds(items);
  const sum = (key: "wanted" | "present" | "drifted") => kinds.reduce((all, kind) => all + kind[key], 0);
  let text = heading([
    `load balancer ${result.loadBalancer || "none"}, packet filter ${result.packetFilter || "none"}`,
    `${sum("wanted")} wanted, ${sum("present")} present, ${sum("drifted")} drifted`,
  ]);
  if (error !== "") text += `  ${colour(RED, fitted(error, options, "  "))}\n`;
  const paint = (line: string, item: ObservedItem) => (isDrifted(item) ? colour(RED, line) : line);
  const table = (columns: readonly Column<ObservedItem>[], items: readonly ObservedItem[]) =>
    items.length === 0 ? "" : `\n${renderTable(columns, items, { indent: 2, columns: options.columns, paint })}`;
  if (!options.all) text += renderKinds(kinds);
  text += table(itemColumns(options.full), options.all ? items : items.filter(isDrifted));
  const remedies = items
    .filter(isDrifted)
    .flatMap(({ remedy }) => (remedy === "" ? [] : labelledRemedy("  fix: ", remedy, options.columns)));
  if (remedies.length > 0) text += `\n${remedies.join("\n")}\n`;
  const some = (columns: readonly Column<ObservedItem>[], kind: string) => {
    const shown = items.filter((item) => item.kind === kind).slice(0, options.all ? undefined : LISTED_ROWS);
    const { present = 0, drifted = 0 } = kinds.find((total) => total.kind === kind) ?? {};
    const more = present + drifted - shown.length;
    return table(columns, shown) + (more > 0 ? `  and ${more} more (use --all to show them)\n` : "");
  };
  text += some(DESTINATION_COLUMNS, "destination");
  text += some(DNS_COLUMNS, "dns");
  const refusals = (result.refusals?.lists ?? []).map(
    ({ label, connections }) =>
      `  ${fitted(`${label} has refused ${counted(connections, "connection")}`, options, "  ")}\n`,
  );
  if (refusals.length > 0) text += `\n${refusals.join("")}`;
  if (result.paths.length > 0)
    text += `\n${result.paths.map((path) => `  ${fitted(`path: ${options.place(path)}`, options, "  ")}\n`).join("")}`;
  return text;
}

function renderKinds(kinds: readonly KindTotal[]): string {
  if (kinds.length === 0) return "";
  return renderTable(
    [
      { title: "KIND", value: ({ kind }) => kind },
      { title: "WANTED", value: ({ wanted }) => String(wanted), align: "right" },
      { title: "PRESENT", value: ({ present }) => String(present), align: "right" },
      { title: "DRIFTED", value: ({ drifted }) => String(drifted), align: "right" },
    ],
    kinds,
    { indent: 2 },
  );
}
