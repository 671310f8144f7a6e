/**
 * Computes a manager's metrics in its own process, so that no objects are sent to the daemon. Every manager that has quorum describes the whole cluster,
 * so that an election leaves no gap, which would reset the timers of alerts.
 */

import { Exposition } from "../../model/metrics/exposition.js";
import { NOBODY } from "../../raft/core/member-id.js";
import type { Raft } from "../../raft/node/raft.js";
import type { Store } from "../../store/store.js";
import { subnetSources } from "../bootstrap.js";
import { addAddresses } from "./address-series.js";
import { addNodes, addServices } from "./cluster-series.js";
import { addProcess, addRaft } from "./own-series.js";
import { TaskCounts } from "./task-counts.js";

export interface MeasuredMember {
  readonly store: Store;
  readonly raft: Pick<Raft<unknown>, "leadership" | "onLeadership" | "status">;
  addFeatureMetrics?(page: Exposition): void;
}

/** How far the leader's clock, which dates the changes, may be behind this manager's. */
const CLOCK_SKEW_MS = 60_000;

export class ManagerMetrics {
  /** Counting begins with the first scrape: Prometheus would not see what came before, and a cluster without it pays nothing. */
  readonly #counters = new WeakMap<Store, Counters>();

  /** Returns the metrics in Prometheus' text format. @param member undefined while the manager does not run */
  text(member: MeasuredMember | undefined): string {
    const page = new Exposition();
    addProcess(page);
    if (member) this.#addMember(page, member);
    return page.text;
  }

  #addMember(page: Exposition, member: MeasuredMember): void {
    const { store, raft } = member;
    const counters = this.#counters.get(store) ?? new Counters(member);
    this.#counters.set(store, counters);
    const status = raft.status();
    page.add("tswarm_raft_elections_total", counters.elections);
    store.view((read) => {
      addRaft(page, status, read);
      // A manager that is cut off, or has just joined, has an old store that would contradict the others.
      if (status.hasLostQuorum || !status.members.some(({ isSelf, isVoter }) => isSelf && isVoter)) return;
      addServices(page, read, counters.tasks);
      addNodes(page, read);
      addAddresses(page, read, subnetSources(store));
      member.addFeatureMetrics?.(page);
    });
  }
}

/** Counts events for as long as the member's store and log exist. */
class Counters {
  readonly tasks: TaskCounts;
  elections = 0;

  constructor({ store, raft }: MeasuredMember) {
    this.tasks = new TaskCounts(store.clock.now() - CLOCK_SKEW_MS);
    store.watch([{ kind: "task" }, { kind: "service" }], (events) =>
      store.view((read) => this.tasks.count(events, read)),
    );
    let countedTerm = raft.leadership.term;
    raft.onLeadership(({ leader, term }) => {
      if (leader === NOBODY || term <= countedTerm) return;
      countedTerm = term;
      this.elections++;
    });
  }
}
