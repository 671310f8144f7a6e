/** Plays the generated recoveries up to seed 500. RECOVERY_SEEDS chooses others, such as "17,40-43". */
import test from "ava";
import { seedsIn } from "../../seed-ranges.js";
import { playsWell } from "../breaks-no-rule.js";
import { simulateRecovery } from "./player.js";
import { recoveryStoryOf } from "./story.js";

for (const seed of seedsIn("RECOVERY_SEEDS", "1-500"))
  test.serial(`the recovery of seed ${seed} breaks no rule`, (t) =>
    playsWell(t, recoveryStoryOf(seed), simulateRecovery),
  );
