/** Queues a message when a release ends, for the targets that have asked for deployments. */
import type { NotificationTarget } from "../../../../api/generated/tswarm/v1/notifications.js";
import type { Release } from "../../../../api/generated/tswarm/v1/releases.js";
import { compareTimes, timestampMs } from "../../../../api/time.js";
import { newObjectId } from "../../../../store/object-id.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { LeaderContext } from "../../../feature.js";
import type { Reconciler } from "../../../loop/control-loop.js";
import { addExtension, jsonCodec, Records } from "../../../resource-records.js";
import { isRehearsal } from "../../../state-restore.js";
import { RELEASES } from "../history/release-records.js";
import { enqueue, STATE_KINDS, TARGETS } from "./records.js";
import { newsOf } from "./release-news.js";

/** The last release of a stack that was announced. Its number begins at 1 again when the stack has been removed. */
interface Announced extends Pick<Release, "stack" | "number" | "state"> {
  readonly timeMs: number;
}

const ANNOUNCED = new Records<Announced>(`${STATE_KINDS}release`, "tswarm.Announced", jsonCodec(), (one) => one.stack);

export function announcer({ store, random }: LeaderContext): Reconciler {
  return {
    name: "notifications of deployments",
    selectors: [RELEASES.selector, TARGETS.selector],
    begin() {},
    noticed: () => true,
    async reconcile() {
      const { due, obsolete } = store.view(planAnnouncements);
      await store.batch(obsolete, (tx, stack) => ANNOUNCED.remove(tx, stack));
      // The message and the note that it was queued are one transaction, so that no leader repeats or loses it.
      for (const release of due) {
        await store.update((tx) => {
          const { stack, number, state, time } = release;
          const message = { timeMs: store.clock.now(), entries: [], omitted: 0, release: newsOf(release)! };
          for (const { name } of TARGETS.all(tx).filter((target) => wants(target, release)))
            enqueue(tx, name, { ...message, id: newObjectId(random) });
          addExtension(tx, ANNOUNCED.kind);
          ANNOUNCED.put(tx, { stack, number, state, timeMs: timestampMs(time) });
        });
      }
      return undefined;
    },
  };
}

/** @returns the releases to announce, oldest first, and the stacks whose notes are no longer needed */
function planAnnouncements(read: StoreReader): { due: readonly Release[]; obsolete: readonly string[] } {
  const targets = isRehearsal(read) ? [] : TARGETS.all(read).filter(({ deploymentsSince }) => deploymentsSince);
  const releases = targets.length > 0 ? RELEASES.all(read) : [];
  const isNews = (release: Release): boolean => {
    const last = ANNOUNCED.get(read, release.stack);
    const timeMs = timestampMs(release.time);
    if (!last || timeMs > last.timeMs || release.number > last.number) return true;
    // A failed release succeeds when a deployment without changes finds its services running.
    return release.number === last.number && release.state !== last.state;
  };
  const stacks = Map.groupBy(releases, ({ stack }) => stack);
  return {
    due: releases
      .filter((release) => newsOf(release) && targets.some((target) => wants(target, release)) && isNews(release))
      .sort((a, b) => compareTimes(a.time, b.time) || a.number - b.number),
    obsolete: ANNOUNCED.all(read).flatMap(({ stack }) => (stacks.has(stack) ? [] : stack)),
  };
}

function wants({ deploymentsSince }: NotificationTarget, { time }: Release): boolean {
  return deploymentsSince !== undefined && compareTimes(time, deploymentsSince) >= 0;
}
