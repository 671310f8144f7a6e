/** Plays 2,000 generated projects, some begun by the real tsctl 0.5.0. PROJECT_SEEDS chooses others, such as "17,40-43". */
import test from "ava";
import { releasedBuild } from "../../cluster/released-build.js";
import { seedsIn } from "../../seed-ranges.js";
import { playsWell } from "../breaks-no-rule.js";
import { loadTsctl } from "../tsctl-client.js";
import { simulateProject } from "./player.js";
import { projectStoryOf } from "./story.js";

const released = await loadTsctl(releasedBuild("088627d5"));

for (const seed of seedsIn("PROJECT_SEEDS", "1-2000")) {
  test.serial(`the project of seed ${seed} breaks no rule`, (t) =>
    playsWell(t, projectStoryOf(seed), (story) => simulateProject(story, released)),
  );
}
