/** In random sequences with several clusters at one target, no other cluster removes a backup of production, and no restore silently takes another's. */
import test, { type ExecutionContext } from "ava";
import { backupAt, checkOneCluster } from "../../../src/daemon/state/restore-plan.js";
import { SEED } from "../../chance.js";
import { randomNumbers } from "../../random-numbers.js";
import { seedsIn } from "../../seed-ranges.js";
import { type BackupWorld, HOUR_MS } from "./backup-world.js";
import { SharedTarget, type Stored } from "./shared-target.js";

const STEPS = 30;
const MAX_CLUSTERS = 4;
const DAILY = { clusterSchedule: "@daily" };
/** In this sequence a copy of a cluster that took over backs up the volume before production does. */
const COPY_AFTER_TAKE_OVERS = 962669327;

class Sequence {
  readonly #t: ExecutionContext;
  readonly #target: SharedTarget;
  readonly #random: () => number;
  /** The clusters that have been production, the present one last. */
  readonly #line: BackupWorld[] = [];
  readonly #rehearsals = new Set<BackupWorld>();

  constructor(t: ExecutionContext, seed: number) {
    this.#t = t;
    this.#target = new SharedTarget(t);
    this.#random = randomNumbers(seed);
  }

  async run(): Promise<void> {
    const target = this.#target;
    this.#line.push(await target.join(DAILY));
    await target.pass(24 * HOUR_MS);
    const steps = Object.entries(this.#steps());
    const done: string[] = [];
    this.#t.teardown(() => void (this.#t.passed || this.#t.log(done.join(", "))));
    while (done.length < STEPS) {
      const [name, step] = this.#pick(steps);
      done.push(name);
      await step();
      const lost = target.removals.splice(0).filter((one) => this.#isReal(one.snapshot) && one.by !== this.#production);
      this.#t.deepEqual(
        lost.map(({ snapshot }) => snapshot.id),
        [],
      );
      await this.#checkRestores();
      const others = [...target.clusters].filter((one) => one !== this.#production);
      if (target.clusters.size > MAX_CLUSTERS) target.clusters.delete(this.#pick(others));
    }
  }

  #steps(): Record<string, () => Promise<unknown>> {
    const target = this.#target;
    const backUp = (volume: string) => async () => {
      const world = this.#pick([...target.clusters]);
      if (!world.backups.getBackups().targets[0]!.isReadOnly) return target.backUp(world, volume);
      return this.#t.throwsAsync(world.start(volume), { message: /read-only/ });
    };
    const replace = (start: () => Promise<BackupWorld>) => async () => {
      target.clusters.delete(this.#production);
      this.#line.push(await start());
      await target.backUp(this.#production, "");
    };
    const days = (count: number) => async () => {
      for (let day = 0; day < count; day++) await target.pass(24 * HOUR_MS);
    };
    return {
      "staging reads": () => target.join(),
      "staging writes": () => target.join({ ...DAILY, isReadOnly: false }),
      rehearsal: async () => this.#rehearsals.add(await target.restoreState(this.#chooseState(), true)),
      "copy without --rehearsal": () => target.restoreState(this.#chooseState()),
      recovery: replace(() => target.restoreState(this.#chooseState())),
      "take-over": replace(() => target.join({ ...DAILY, takesOver: true })),
      "backup of the volume": backUp("data"),
      "three backups of the volume": async () => {
        for (let count = 0; count < 3; count++) await backUp("data")();
      },
      "backup of the state": backUp(""),
      "a day": days(1),
      "nine days": days(9),
    };
  }

  /** Runs the choice of `tswarmd restore`. If it asks, production's newest backup must be on offer. @returns its id */
  #chooseState(): string {
    const backups = this.#target.backups("");
    const { id } = this.#newestReal("");
    let offered: readonly string[];
    try {
      checkOneCluster(backups);
      offered = [backupAt(backups).id];
    } catch (error) {
      const times = [...(error as Error).message.matchAll(/--at (\S+)/g)].map(([, time]) => Date.parse(time!));
      offered = times.map((timeMs) => backupAt(backups, timeMs).id);
    }
    this.#t.true(offered.includes(id), `the state ${id} is not among ${offered}`);
    return id;
  }

  async #checkRestores(): Promise<void> {
    this.#chooseState();
    const { id } = this.#newestReal("data");
    const { restore, choice } = await this.#target.askRestore(this.#production);
    const offered = choice?.candidates.map(({ snapshot }) => snapshot!.id) ?? [restore!.snapshot!.id];
    this.#t.true(offered.includes(id), `the backup ${id} is not among ${offered}`);
    this.#t.false(this.#target.snapshots.some(({ by }) => this.#rehearsals.has(by!)));
  }

  get #production(): BackupWorld {
    return this.#line.at(-1)!;
  }

  #isReal({ by }: Stored): boolean {
    return this.#line.includes(by!);
  }

  #newestReal(volume: string): Stored {
    return this.#target.snapshots.findLast((one) => one.volume === volume && this.#isReal(one))!;
  }

  #pick<T>(items: readonly T[]): T {
    return items[Math.floor(this.#random() * items.length)]!;
  }
}

for (const seed of new Set([...seedsIn("SHARED_TARGET_SEEDS", `${SEED}-${SEED + 3}`), COPY_AFTER_TAKE_OVERS])) {
  test.serial(`production's backups are neither removed nor displaced, seed ${seed}`, (t) =>
    new Sequence(t, seed).run(),
  );
}
