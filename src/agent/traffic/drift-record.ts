/** Remembers what a node has repaired, and what it cannot repair. The class is pure. */
import type { Drift } from "../../api/generated/tswarm/v1/link.js";
import { MAX_DRIFT_TEXT, TRAFFIC_STEP_MS, TRAFFIC_STEPS } from "../../model/network/traffic.js";
import type { DataPlaneProblem, DriftKind, Repair } from "../network/data-plane/data-plane-protocol.js";
import { INGRESS_SANDBOX } from "../network/wanted/node-wanted.js";

const MAX_KEPT = 20;
/** Repairs are shown for as long as the traffic that they may have disturbed. */
const SHOWN_MS = TRAFFIC_STEPS * TRAFFIC_STEP_MS;

const NOUNS: Readonly<Record<DriftKind, readonly [string, string]>> = {
  links: ["link, route or setting", "links, routes or settings"],
  rules: ["packet-filter rule", "packet-filter rules"],
  "load-balancer": ["load balancer entry", "load balancer entries"],
  encryption: ["encryption setting", "encryption settings"],
};

type Entry = Omit<Drift, "ageMs"> & { readonly atMs: number };

export class DriftRecord {
  /** How often the node has repaired something, by its kind. */
  readonly repairs: Record<DriftKind, number> = { links: 0, rules: 0, "load-balancer": 0, encryption: 0 };
  /** The newest first. */
  #repaired: readonly Entry[] = [];
  #refused: readonly Entry[] = [];

  /**
   * Records the repairs of one resync.
   * @param nameOf returns the name of the task that has a sandbox
   * @returns one line for all of them
   */
  repaired(repairs: readonly Repair[], nameOf: (sandboxId: string) => string, atMs: number): string {
    for (const { kind } of repairs) this.repairs[kind]++;
    const entries = repairs.slice(0, MAX_KEPT).map((repair) => ({
      text: describeRepair(repair, nameOf),
      sandboxId: repair.sandboxId,
      isRepaired: true,
      atMs,
    }));
    const earlier = this.#repaired.filter(({ text }) => !entries.some((entry) => entry.text === text));
    this.#repaired = [...entries, ...earlier].slice(0, MAX_KEPT);
    const rest = repairs.length > 2 ? [`and ${repairs.length - 2} more`] : [];
    return [...entries.slice(0, 2).map(({ text }) => text), ...rest].join("; ").slice(0, MAX_DRIFT_TEXT);
  }

  /** Takes what the kernel has refused in the last resync, in place of that of the one before. */
  refused(problems: readonly DataPlaneProblem[], isSandbox: (place: string) => boolean, atMs: number): void {
    this.#refused = problems.slice(0, MAX_KEPT).map(({ place, text }) => ({
      text: text.slice(0, MAX_DRIFT_TEXT),
      sandboxId: isSandbox(place) ? place : "",
      isRepaired: false,
      atMs,
    }));
  }

  recent(nowMs: number): readonly Drift[] {
    const entries = [...this.#refused, ...this.#repaired.filter(({ atMs }) => nowMs - atMs < SHOWN_MS)];
    return entries.map(({ atMs, ...drift }) => ({ ...drift, ageMs: Math.round(nowMs - atMs) }));
  }
}

function describeRepair({ kind, objects, example, sandboxId }: Repair, nameOf: (sandboxId: string) => string): string {
  const sandbox = sandboxId === INGRESS_SANDBOX ? "the ingress sandbox" : `the sandbox of ${nameOf(sandboxId)}`;
  const place = sandboxId !== "" ? ` in ${sandbox}` : kind === "rules" ? " of the host" : "";
  const detail = example === "" ? "" : ` (${example}${objects > 1 ? ", …" : ""})`;
  return `${objects} ${NOUNS[kind][objects === 1 ? 0 : 1]}${place}${detail}`.slice(0, MAX_DRIFT_TEXT);
}
