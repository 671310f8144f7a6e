/**
 * Places the boxes and edges of a lane. Heights are fixed, so nothing has to be measured; widths are left to the style sheet, and the edges
 * are stretched between the columns. The module is pure.
 */
import type { Box, Edge, HostBox, Lane } from "../../views/network/drawing.js";

export const HEIGHTS = { box: 52, head: 28, row: 28, foot: 4 } as const;
const GAP = 12;
/** The distance between the edges that meet a box, where it is high enough. */
const FAN = 6;
const MIN_WIDTH = 1.5;
const MAX_WIDTH = 5;

export interface Place {
  readonly top: number;
  readonly height: number;
}

export interface Curve extends Edge {
  /** Where it begins and ends. */
  readonly y1: number;
  readonly y2: number;
  readonly width: number;
}

export interface LaneLayout {
  readonly height: number;
  /** By the keys of the boxes. */
  readonly places: ReadonlyMap<string, Place>;
  readonly arrivals: readonly Curve[];
  readonly tunnels: readonly Curve[];
}

function heightOf(box: Box | HostBox): number {
  return "rows" in box && box.rows.length > 0
    ? HEIGHTS.head + box.rows.length * HEIGHTS.row + HEIGHTS.foot
    : HEIGHTS.box;
}

export function layOut({ entries, balancers, hosts, arrivals, tunnels }: Lane): LaneLayout {
  const columns = [entries, balancers, hosts];
  const filled = (boxes: readonly Box[]) => boxes.reduce((sum, box) => sum + heightOf(box), 0);
  const height = Math.max(...columns.map((boxes) => filled(boxes) + GAP * (boxes.length - 1)));
  const places = new Map<string, Place>();
  for (const boxes of columns) {
    // A shorter column is spread, so that a node's balancer stands about opposite its tasks.
    const gap = Math.max(GAP, Math.min(4 * GAP, (height - filled(boxes)) / boxes.length));
    let top = (height - filled(boxes) - gap * (boxes.length - 1)) / 2;
    for (const box of boxes) {
      places.set(box.key, { top: Math.round(top), height: heightOf(box) });
      top += heightOf(box) + gap;
    }
  }
  const busiest = Math.max(1, ...[...arrivals, ...tunnels].map(({ bytes }) => bytes));
  return { height, places, arrivals: curves(arrivals, places, busiest), tunnels: curves(tunnels, places, busiest) };
}

/** Idle edges come first and broken ones last, which is the order of painting. */
function curves(edges: readonly Edge[], places: ReadonlyMap<string, Place>, busiest: number): readonly Curve[] {
  const end = (edge: Edge, side: "from" | "to") => {
    const other = side === "from" ? "to" : "from";
    const { top, height } = places.get(edge[side])!;
    const siblings = edges.filter((one) => one[side] === edge[side]);
    const above = siblings.filter((one) => places.get(one[other])!.top < places.get(edge[other])!.top).length;
    return top + height / 2 + (above - (siblings.length - 1) / 2) * Math.min(FAN, (height - 20) / siblings.length);
  };
  const layer = ({ kind, bytes }: Edge) => (kind === "broken" ? 2 : Math.sign(bytes));
  return edges
    .map((edge) => ({
      ...edge,
      y1: end(edge, "from"),
      y2: end(edge, "to"),
      width: MIN_WIDTH + (MAX_WIDTH - MIN_WIDTH) * Math.sqrt(edge.bytes / busiest),
    }))
    .sort((a, b) => layer(a) - layer(b));
}
