/** Runs the diagnosis while the cluster has a notification target, and queues the messages that follow from it. */

import { findProblems } from "../../../../diagnosis/find-problems.js";
import { takeSnapshot } from "../../../../diagnosis/take-snapshot.js";
import { isHeartbeat } from "../../../../model/notifications/notification-kinds.js";
import type { StoreEvent } from "../../../../store/change.js";
import { newObjectId } from "../../../../store/object-id.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { LeaderContext } from "../../../feature.js";
import type { Reconciler } from "../../../loop/control-loop.js";
import type { RecordWriter } from "../../../resource-records.js";
import { isRehearsal } from "../../../state-restore.js";
import { observe } from "./conditions.js";
import { messageOf } from "./message.js";
import { ownConnection } from "./own-connection.js";
import { type AlertPlan, type Observation, planAlerts } from "./plan.js";
import { ALERTS, enqueue, storedAlerts, TARGETS } from "./records.js";

/** Each check asks every node, so a large cluster is checked less often. */
const INTERVAL_MS = { calm: 15_000, changing: 5000, perNode: 25 };
/** More time between two checks is a pause of this manager or a step of its clock, and says nothing about a problem. */
const MAX_ELAPSED_MS = 30_000;
const STALLED_MS = 120_000;

export class Checker implements Reconciler {
  readonly name = "notifications";
  readonly selectors = [TARGETS.selector];
  readonly #context: LeaderContext;
  #changes: AlertPlan["changes"] = new Map();
  /** When the last check that succeeded was made; undefined without a target. */
  #checkedMs: number | undefined;
  #nextMs = 0;

  constructor(context: LeaderContext) {
    this.#context = context;
  }

  /** The first check waits, because a new leader has more urgent work and the nodes have yet to reconnect. */
  begin(): void {
    this.#nextMs = this.#context.store.clock.now() + INTERVAL_MS.changing;
  }

  noticed(events: readonly StoreEvent[]): boolean {
    return events.some(({ action }) => action !== "update");
  }

  async reconcile(): Promise<number | undefined> {
    const { store } = this.#context;
    if (store.view((read) => TARGETS.all(read)).length === 0) {
      this.#changes = new Map();
      this.#checkedMs = undefined;
      return undefined;
    }
    const nowMs = store.clock.now();
    this.#checkedMs ??= nowMs;
    if (nowMs < this.#nextMs) return this.#nextMs;
    this.#nextMs = nowMs + INTERVAL_MS.calm;
    const nodes = await this.#check(nowMs, Math.min(nowMs - this.#checkedMs, MAX_ELAPSED_MS));
    const isChanging = [...this.#changes.values()].some(({ isSilenced, lastedMs }) => !isSilenced && lastedMs >= 0);
    const intervalMs = isChanging ? INTERVAL_MS.changing : INTERVAL_MS.calm;
    this.#checkedMs = nowMs;
    this.#nextMs = nowMs + Math.max(intervalMs, nodes * INTERVAL_MS.perNode);
    return this.#nextMs;
  }

  /** Says why heartbeats are paused: something is wrong that no message can report. It is empty while they are sent. */
  whyNoHeartbeat(read: StoreReader): string {
    if (isRehearsal(read)) return "the cluster is a rehearsal";
    const nowMs = this.#context.store.clock.now();
    if (nowMs - (this.#checkedMs ?? nowMs) > STALLED_MS)
      return "the leader cannot complete its regular check of the cluster for problems; see the log of tswarmd on the leader";
    const alerts = storedAlerts(read).filter(({ isSilenced }) => !isSilenced);
    const targets = TARGETS.all(read).filter((target) => !isHeartbeat(target));
    if (targets.length === 0) {
      const hasError = alerts.some(({ severity }) => severity === "error");
      return hasError ? "the cluster has an error, and no notification target is set up to report it" : "";
    }
    const allFail = targets.every(({ name, error }) => error && alerts.some(({ id }) => id === `notify/${name}`));
    return allFail ? "messages reach no target" : "";
  }

  /** @returns the number of nodes */
  async #check(nowMs: number, elapsedMs: number): Promise<number> {
    const { store } = this.#context;
    const snapshot = await takeSnapshot(ownConnection(this.#context));
    await store.turns.next();
    const problems = findProblems(snapshot, store.clock.now());
    await store.turns.next();
    const observation = observe(snapshot, problems, nowMs);
    const alerts = store.view(storedAlerts);
    const plan = planAlerts({ alerts, changes: this.#changes }, observation, nowMs, elapsedMs);
    if (plan.alerts !== alerts || store.view((read) => TARGETS.all(read).some(({ isNew }) => isNew))) {
      await store.update((tx) => this.#write(tx, plan, observation, nowMs));
    }
    this.#changes = plan.changes;
    return snapshot.nodes.size;
  }

  #write(tx: RecordWriter, plan: AlertPlan, { conditions }: Observation, timeMs: number): void {
    const targets = TARGETS.all(tx);
    if (targets.length > 0) ALERTS.put(tx, plan.alerts);
    const sent = new Set(plan.alerts.map(({ id }) => id));
    const begun = conditions.filter(({ id, isSilenced }) => sent.has(id) && !isSilenced);
    const standing = { ...plan, begun, raised: [], repeated: [], ended: [] };
    for (const target of targets.filter((one) => !isHeartbeat(one))) {
      const about = { id: newObjectId(this.#context.random), timeMs };
      const message = messageOf(target.isNew ? standing : plan, target, about);
      TARGETS.put(tx, { ...target, isNew: false });
      if (message) enqueue(tx, target.name, message);
    }
  }
}
