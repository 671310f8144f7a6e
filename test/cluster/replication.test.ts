/**
 * etcd, Galera and synchronous Patroni under random sequences of updates, drains, backups and power losses: `npm run replication`. The seed chooses the
 * database too. REPLICATION_SEEDS=17, or 17-20, and REPLICATION_DATABASE=pg, etcd or galera, play only some of the sequences.
 */
import test from "ava";
import { seedsIn } from "../seed-ranges.js";
import { Bed } from "./replication/bed.js";
import { ETCD, GALERA, PATRONI } from "./replication/databases.js";
import { assertTargets, describeFigures, type Figures, type Limits, measure } from "./replication/figures.js";
import { describeStep, type Step, sequenceOf } from "./replication/sequence.js";
import { play } from "./replication/steps.js";

const DATABASES = [PATRONI, ETCD, GALERA];
const SEQUENCE_LIMIT_MS = 1_200_000;

const seeds = seedsIn("REPLICATION_SEEDS", "0-49");
const only = process.env.REPLICATION_DATABASE;
const chosen = DATABASES.filter(({ name }) => !only || name === only);
if (chosen.length === 0) throw new Error(`REPLICATION_DATABASE: "${only}" is none of pg, etcd and galera`);

/** One cluster plays the sequences of a database. After a failure the next one gets a new cluster. */
let bed: Bed | undefined;
const results = new Map<string, Figures[]>();

async function clear(): Promise<void> {
  await bed?.remove();
  bed = undefined;
}

function limitsOf({ kind }: Step): Limits {
  return { gapMs: kind === "power loss" ? undefined : 5000, searchMs: 3000 };
}

test.after.always("sum up, and remove the cluster", async (t) => {
  for (const [what, all] of [...results].sort()) t.log(`${what} (${all.length}): ${describeFigures(all)}`);
  await clear();
});

for (const database of chosen) {
  for (const seed of seeds.filter((one) => DATABASES[one % DATABASES.length] === database)) {
    const steps = sequenceOf(seed);
    test.serial(`seed ${seed}, ${database.name}: ${steps.map(describeStep).join("; ")}`, async (t) => {
      t.timeout(SEQUENCE_LIMIT_MS);
      if (bed?.database !== database) await clear();
      const isNew = !bed;
      bed ??= new Bed("rp", database);
      const current = bed;
      try {
        if (isNew) await current.begin();
        for (const step of steps) {
          const figures = await measure(current, () => play(current, step));
          const what = `${database.name}, ${step.kind}`;
          results.set(what, [...(results.get(what) ?? []), figures]);
          assertTargets(t, describeStep(step), figures, limitsOf(step));
        }
      } catch (error) {
        t.log(`To repeat it: REPLICATION_SEEDS=${seed} npm run replication\n${await current.report()}`);
        await clear();
        throw error;
      }
    });
  }
}
