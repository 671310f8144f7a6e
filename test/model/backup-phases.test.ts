/** Tests when a running backup can stand in for one that is asked for now. */
import test from "ava";
import { BackupRun, BackupRun_Phase as Phase } from "../../src/api/generated/tswarm/v1/backups.js";
import { Consistency } from "../../src/api/generated/tswarm/v1/restic.js";
import { missesNewWrites } from "../../src/model/backups/health.js";

const PHASES = [Phase.CHECKING, Phase.COPYING, Phase.STOPPING, Phase.FINISHING, Phase.PRUNING];
const CASES: readonly (readonly [what: string, Consistency, complete: readonly Phase[]])[] = [
  ["a backup that stops the tasks", Consistency.CONSISTENCY_STOPPED, PHASES.slice(0, -1)],
  ["a live backup", Consistency.CONSISTENCY_LIVE, [Phase.CHECKING]],
  ["a dump", Consistency.CONSISTENCY_DUMP, [Phase.CHECKING]],
];

for (const [what, consistency, complete] of CASES) {
  test(`${what} has all writes only until ${Phase[complete.at(-1)!]} has ended`, (t) => {
    const hasAll = (phase: Phase) => !missesNewWrites(BackupRun.fromPartial({ phase, consistency }));
    t.deepEqual(PHASES.filter(hasAll), complete);
  });
}
