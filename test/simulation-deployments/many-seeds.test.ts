/** Plays 2,000 generated stories. STORY_SEEDS chooses others, such as "17,40-43". */
import test from "ava";
import { seedsIn } from "../seed-ranges.js";
import { breaksNoRule } from "./breaks-no-rule.js";
import { storyOf } from "./story.js";

for (const seed of seedsIn("STORY_SEEDS", "1-2000"))
  test.serial(`the story of seed ${seed} breaks no rule`, (t) => breaksNoRule(t, storyOf(seed)));
