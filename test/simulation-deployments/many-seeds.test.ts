/** Plays 2,000 generated stories, with the real tsctl 0.3.0. STORY_SEEDS chooses others, such as "17,40-43". */
import test from "ava";
import { releasedBuild } from "../cluster/released-build.js";
import { seedsIn } from "../seed-ranges.js";
import { breaksNoRule } from "./breaks-no-rule.js";
import { simulate } from "./simulate.js";
import { type Step, storyOf } from "./story.js";
import { loadTsctl } from "./tsctl-client.js";

const released = await loadTsctl(releasedBuild("2b5ef5b7"));

for (const seed of seedsIn("STORY_SEEDS", "1-2000"))
  test.serial(`the story of seed ${seed} breaks no rule`, (t) => breaksNoRule(t, storyOf(seed), { released }));

const UNDO: Step = { kind: "deploy", client: "0.3.0", flags: ["--rollback-on-failure"] };
const broken = (number: number): Step => ({ kind: "edit", set: { web: `v${number}-broken` } });

test.serial("the undo of 0.3.0 repeats no migration", (t) =>
  breaksNoRule(t, { seed: 1, first: { migration: "service" }, actions: [broken(1), UNDO] }, { released }),
);
test.serial("the undo of 0.3.0 restores no version that never converged", (t) =>
  breaksNoRule(
    t,
    {
      seed: 1,
      first: {},
      actions: [broken(1), { kind: "deploy", client: "docker", flags: ["--detach"], nextMs: 100 }, broken(2), UNDO],
    },
    { released },
  ),
);

test.serial("the events name the migration that an undo by 0.3.0 leaves", async (t) => {
  const { trace } = await simulate(
    { seed: 1, first: { migration: "service" }, actions: [broken(1), UNDO] },
    { released },
  );
  t.regex(trace.join("\n"), /event: service shop_migrate is not rolled back, since migrations are not undone/);
});
