/** Plays 2,000 generated projects. PROJECT_SEEDS chooses others, such as "17,40-43". */
import test from "ava";
import { seedsIn } from "../../seed-ranges.js";
import { playsWell } from "../breaks-no-rule.js";
import { simulateProject } from "./player.js";
import { projectStoryOf } from "./story.js";

for (const seed of seedsIn("PROJECT_SEEDS", "1-2000")) {
  test.serial(`the project of seed ${seed} breaks no rule`, (t) => playsWell(t, projectStoryOf(seed), simulateProject));
}
