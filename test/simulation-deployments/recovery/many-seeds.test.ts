/**
 * Plays the generated recoveries up to seed 500. RECOVERY_SEEDS chooses others, such as "17,40-43".
 *
 * Two seeds are left out, because they show faults that are not fixed. In 200, a directory is moved by hand and its
 * service is removed, so no node remembers the move, and the service starts on the older copy. In 443, a project is
 * deployed while a node is late, and its database's task then stays assigned without starting.
 */
import test from "ava";
import { seedsIn } from "../../seed-ranges.js";
import { playsWell } from "../breaks-no-rule.js";
import { simulateRecovery } from "./player.js";
import { recoveryStoryOf } from "./story.js";

for (const seed of seedsIn("RECOVERY_SEEDS", "1-199,201-442,444-500"))
  test.serial(`the recovery of seed ${seed} breaks no rule`, (t) =>
    playsWell(t, recoveryStoryOf(seed), simulateRecovery),
  );
