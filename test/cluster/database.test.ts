/**
 * PostgreSQL on a named volume, under random sequences of operations and faults. What must never happen is checked without tswarm's help: see
 * scripts/database. DATABASE_SEEDS=17, or 17-20, plays only those sequences.
 */
import test, { type ExecutionContext } from "ava";
import { seedsIn } from "../seed-ranges.js";
import { IS_SOAK } from "../soak.js";
import { describeStep, sequenceOf } from "./database/sequence.js";
import { type Damage, type Setting, Trial } from "./database/trial.js";

/** Each setting has a cluster, which plays every fourth seed. The clusters run side by side, because they mostly wait. */
const SETTINGS: readonly Setting[] = [
  { runtime: "container", hasEngines: true },
  { runtime: "process", hasEngines: false },
  { runtime: "container", hasEngines: true },
  { runtime: "process", hasEngines: true },
];
const NONE: Damage = { lostCommits: 0, secondWriters: 0, emptyStarts: 0 };
const SEQUENCE_LIMIT_MS = 1_200_000;
/** These need only one of the clusters, and have a move, an update, and the loss of a leader, a host and an engine. */
const FEW_SEEDS = "28,36";

/** The start of a cluster takes much CPU time, and daemons give up when they get too little of it, so one cluster starts at a time. */
let starting: Promise<unknown> = Promise.resolve();

function prepareInTurn(tag: string, setting: Setting): Promise<Trial> {
  const prepared = starting.then(() => Trial.prepare(tag, setting));
  starting = Promise.allSettled([prepared]);
  return prepared;
}

/** Plays sequences one after the other. After a failure the next one gets a new cluster. */
class Lane {
  #trial: Trial | undefined;
  #queue: Promise<unknown> = Promise.resolve();

  constructor(
    readonly tag: string,
    readonly setting: Setting,
  ) {}

  play(t: ExecutionContext, seed: number): Promise<void> {
    const played = this.#queue.then(() => this.#play(t, seed));
    this.#queue = Promise.allSettled([played]);
    return played;
  }

  async clear(): Promise<void> {
    const trial = this.#trial;
    this.#trial = undefined;
    await trial?.remove();
  }

  async #play(t: ExecutionContext, seed: number): Promise<void> {
    const isNew = !this.#trial;
    this.#trial ??= await prepareInTurn(this.tag, this.setting);
    const trial = this.#trial;
    try {
      if (isNew) await trial.begin();
      const commits = trial.record.commits.length;
      t.deepEqual(await trial.play(sequenceOf(seed, this.setting.hasEngines)), NONE);
      t.log([`${trial.record.commits.length - commits} commits`, ...trial.moves].join("\n"));
    } catch (error) {
      t.log(`To repeat it: DATABASE_SEEDS=${seed} npm run soak build/test/cluster/database.test.js`);
      t.log(`${error}\n${await trial.report()}`);
      await this.clear();
      throw error;
    }
  }
}

const lanes = SETTINGS.map((setting, at) => new Lane(`${"pqrs"[at]}${process.pid % 100_000}`, setting));
const seeds = seedsIn("DATABASE_SEEDS", IS_SOAK ? "0-199" : FEW_SEEDS);

test.after.always("remove the clusters", async () => {
  await Promise.all(lanes.map((lane) => lane.clear()));
});

for (const seed of seeds) {
  const lane = lanes[seed % lanes.length]!;
  const steps = sequenceOf(seed, lane.setting.hasEngines).map(describeStep).join("; ");
  test(`seed ${seed}, as a ${lane.setting.runtime}: ${steps}`, (t) => {
    // The limit includes the wait for the earlier sequences; every wait within a sequence has its own.
    t.timeout(Math.min(SEQUENCE_LIMIT_MS * seeds.length, 2 ** 31 - 1));
    return lane.play(t, seed);
  });
}
