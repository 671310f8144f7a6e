/** Keeps the journal of a story, and passes its events to the rules. */
import type { Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { variableOf } from "./application.js";
import type { Act, Journal, Rule, RuleMaker } from "./journal.js";
import { accessRule } from "./rules/access.js";
import { dataRule } from "./rules/data.js";
import { migrationRule } from "./rules/migrations.js";
import { outcomeRule } from "./rules/outcomes.js";
import { reportRule } from "./rules/reports.js";
import { rollbackRule } from "./rules/rollbacks.js";
import { routeRule } from "./rules/routes.js";
import { servingRule } from "./rules/serving.js";
import type { Observer, Process, Site } from "./site.js";
import { Trace } from "./trace.js";

const RULES: readonly (readonly [number, RuleMaker])[] = [
  [1, dataRule],
  [2, rollbackRule],
  [2, servingRule],
  [3, accessRule],
  [4, migrationRule],
  [5, outcomeRule],
  [6, routeRule],
  [6, reportRule],
];

export class Judge extends Trace implements Observer, Journal {
  readonly inspector: Journal["inspector"];
  readonly running = new Set<Process>();
  readonly doors: Journal["doors"] = new Map();
  readonly acts: Act[] = [];
  readonly #site: Site;
  readonly #rules: readonly Rule[];
  #restedMs: number;

  constructor(site: Site) {
    super(site);
    this.#site = site;
    this.inspector = site.inspector;
    this.#restedMs = site.now();
    this.#rules = RULES.map(([number, make]) => make(this, (text) => this.broken(number, text)));
  }

  readonly wasDisturbed = (what?: string): boolean =>
    [...this.#site.disturbances].some(([name, endMs]) => (what ?? name) === name && endMs > this.#restedMs);

  started(process: Process): void {
    this.note(`  ${nameOf(process)} starts`);
    this.running.add(process);
    if (process.role === "sidecar")
      this.tried(`tunnel ${process.service}`, process.isTunnelled ? "refused" : "admitted");
    for (const rule of this.#rules) rule.started?.(process);
  }

  ended(process: Process, wasStopped: boolean): void {
    this.note(`  ${nameOf(process)} ${wasStopped ? "is stopped" : "exits"}`);
    this.running.delete(process);
    for (const rule of this.#rules) rule.ended?.(process, wasStopped);
  }

  volumeRemoved(name: string, host: string): void {
    this.note(`  ${name} is removed from ${host}`);
    for (const rule of this.#rules) rule.volumeRemoved?.(name, host);
  }

  tried(door: string, result: Parameters<Observer["tried"]>[1]): void {
    const before = this.doors.get(door) ?? "absent";
    if (result === before) return;
    this.note(`  ${door}: ${result}`);
    this.doors.set(door, result);
    for (const rule of this.#rules) rule.doorChanged?.(door, before);
  }

  began(act: Act): void {
    this.acts.push(act);
    for (const rule of this.#rules) rule.began?.(act);
  }

  exited(act: Act): void {
    const output = act.output().trimEnd().replace(/^/gm, "      | ");
    this.note(`status ${act.status ?? "unknown"} of ${JSON.stringify(act.step)}\n${output}`);
    for (const rule of this.#rules) rule.exited?.(act);
  }

  rested(services: readonly Service[], events: readonly string[]): void {
    const states = services.map(
      ({ spec, updateStatus }) =>
        `${spec?.annotations?.name} ${variableOf(spec?.task, "VERSION")} (${updateStatus?.message ?? ""})`,
    );
    this.note(`at rest: ${states.join(", ")}`);
    for (const rule of this.#rules) rule.rested?.(services, events);
    const tunnels = services.map(({ spec }) => `tunnel ${variableOf(spec?.task, "SERVICE")}`);
    for (const door of this.doors.keys())
      if (door.startsWith("tunnel") && !tunnels.includes(door)) this.tried(door, "absent");
    this.acts.length = 0;
    this.#restedMs = this.#site.now();
  }
}

function nameOf({ service, role, version, host }: Process): string {
  return `${role === "migration" ? "the migration of " : ""}${service} ${version} on ${host}`;
}
