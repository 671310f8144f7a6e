/** Runs the rules of the table of kinds, each by itself: one that throws is a problem, and hides no other. This module is pure. */
import { oneLine } from "../log/one-line.js";
import type { ClusterSnapshot } from "../operations/snapshot/cluster-snapshot.js";
import type { ServiceCase } from "./facts.js";
import { KINDS } from "./kinds.js";
import { type Problem, problemAbout, type Subject } from "./problem.js";
import type { ServiceDiagnosis } from "./services/service-problems.js";
import { CLUSTER, serviceSubject } from "./wording.js";

export class RuleRunner {
  readonly #failures = new Map<string, Problem>();

  constructor(
    readonly snapshot: ClusterSnapshot,
    readonly nowMs: number,
  ) {}

  /** One problem for each rule that has thrown so far. */
  get failures(): readonly Problem[] {
    return [...this.#failures.values()];
  }

  /** @param subject the one object that the rule looks at @returns undefined if it throws */
  attempt<Result>(name: string, rule: () => Result, subject?: Subject): Result | undefined {
    try {
      return rule();
    } catch (error) {
      const earlier = this.#failures.get(name)?.affected ?? [];
      this.#failures.set(name, {
        ...problemAbout("rule-failed", CLUSTER, `rule/${name}`),
        severity: "warning",
        affected: subject ? [...earlier, subject] : earlier,
        summary: "a part of the diagnosis has failed, so the cluster may have problems that are not listed",
        cause: `the rule "${name}" has a defect; please report that as a bug in tswarm`,
        output: oneLine(String(error)),
        command: "tsctl version",
      });
      return undefined;
    }
  }

  inCluster(): readonly Problem[] {
    return this.#ofCluster("inCluster");
  }

  inReports(): readonly Problem[] {
    return this.#ofCluster("inReports");
  }

  inService(serviceCase: ServiceCase, diagnosis: ServiceDiagnosis): readonly Problem[] {
    const subject = serviceSubject(serviceCase.service);
    return SERVICE_RULES.flatMap(
      ([kind, rule]) => this.attempt(kind, () => rule(serviceCase, diagnosis), subject) ?? [],
    );
  }

  #ofCluster(place: "inCluster" | "inReports"): readonly Problem[] {
    return Object.entries(KINDS).flatMap(
      ([kind, { [place]: rule }]) => this.attempt(kind, () => rule?.(this.snapshot, this.nowMs)) ?? [],
    );
  }
}

const SERVICE_RULES = Object.entries(KINDS).flatMap(([kind, { inService }]) =>
  inService ? [[kind, inService] as const] : [],
);
