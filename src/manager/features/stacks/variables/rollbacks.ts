/** Marks the variables whose stored values are newer than the release to which their stack returns. */
import type { Release } from "../../../../api/generated/tswarm/v1/releases.js";
import { Release_State as State } from "../../../../api/generated/tswarm/v1/releases.js";
import { compareTimes } from "../../../../api/time.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { Transaction } from "../../../../store/transaction.js";
import { releasesOf, stackOf } from "../../monitoring/history/release-records.js";
import { VARIABLES } from "./records.js";

export function noteRollbacks(changes: readonly StoreEvent[], tx: Transaction): void {
  const projects = new Set(changes.flatMap((change) => (change.kind === "service" && stackOf(change.object)) || []));
  for (const project of projects) {
    const stored = VARIABLES.get(tx, project);
    const releases = stored ? releasesOf(tx, project) : [];
    const newest = releases.at(-1);
    if (!stored || newest?.state !== State.UNFINISHED || !newest.origin?.restores) continue;
    const { time } = firstWithContent(newest, releases);
    // The variables of images go back with them in any case.
    const goesBack = (name: string): boolean =>
      !newest.origin?.choices?.keepsValues || stored.imageNames.includes(name);
    const entries = stored.entries.map((one) => ({
      ...one,
      isRolledBack: (compareTimes(one.time, time) > 0 && goesBack(one.name)) || undefined,
    }));
    VARIABLES.put(tx, { ...stored, entries });
  }
}

/** The target of a rollback may itself be a rollback. */
function firstWithContent(release: Release, releases: readonly Release[]): Release {
  const target = releases.find(({ number }) => number === release.origin?.restores && number < release.number);
  return target ? firstWithContent(target, releases) : release;
}
