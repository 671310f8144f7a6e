/** Words the rates of a path for the tables. */
import { median } from "../table.js";
import type { Path } from "./mesh.js";
import type { Rates } from "./traffic.js";

const KINDS = ["download", "upload", "roundTrips", "connections"] as const;

export const LEGEND =
  "Medians: Gbit/s from the task / Gbit/s to the task / round trips a second / new connections a second";

export const TITLES: Readonly<Record<Path, string>> = {
  remote: "through a node without the task",
  local: "through the task's node",
  listed: "through a node without the task, 10,000 prefixes in tswarm.allow-from",
  vip: "from a task to a virtual IP on another node",
  large: "through a node without the task, 50 nodes and 30 ports",
  preferring: "three nodes with a task on each, preferring the own",
  ipsec: "to a virtual IP on a network with IPsec",
  wireguard: "to a virtual IP on a network with WireGuard",
};

export function medians(rounds: readonly Rates[]): string {
  const values = KINDS.map((kind) => median(rounds.map((rates) => rates[kind])));
  return values.map((value, index) => value.toFixed(index < 2 ? 2 : 0)).join(" / ");
}

export function ratios(rounds: readonly Rates[], baseline: readonly Rates[]): string {
  return divide(rounds, baseline)
    .map((values) => median(values).toFixed(3))
    .join(" / ");
}

/** Returns the range of the middle half of the ratios. */
export function quartiles(rounds: readonly Rates[], baseline: readonly Rates[]): string {
  const range = (values: readonly number[]): string => {
    const sorted = values.toSorted((a, b) => a - b);
    const quarter = sorted.length >> 2;
    return `${sorted[quarter]!.toFixed(2)}–${sorted.at(-1 - quarter)!.toFixed(2)}`;
  };
  return divide(rounds, baseline).map(range).join(" / ");
}

/** Divides each round by the same round of the baseline, which has met a similar load if they were interleaved. */
function divide(rounds: readonly Rates[], baseline: readonly Rates[]): readonly (readonly number[])[] {
  return KINDS.map((kind) => rounds.map((rates, index) => rates[kind] / baseline[index]![kind]));
}
