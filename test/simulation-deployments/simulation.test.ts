/** Plays the first generated stories. many-seeds.test.ts has the others. */
import test from "ava";
import { breaksNoRule } from "./breaks-no-rule.js";
import { simulate } from "./simulate.js";
import { storyOf } from "./story.js";

const SEEDS = 25;

test.serial("a seed always gives the same events", async (t) => {
  t.deepEqual(await simulate(storyOf(3)), await simulate(storyOf(3)));
});

for (let seed = 1; seed <= SEEDS; seed++)
  test.serial(`the story of seed ${seed} breaks no rule`, (t) => breaksNoRule(t, storyOf(seed)));
