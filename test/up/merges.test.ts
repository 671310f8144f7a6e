/**
 * Compares the loader with the real `docker compose config` on generated projects of many files.
 * The promises use Debian 13's Compose. `npm run soak` tries 1,000 projects with the current one.
 */
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { setImmediate } from "node:timers/promises";
import test from "ava";
import { BUILD } from "../../scripts/fabric/programs.js";
import { SEED } from "../chance.js";
import { IS_SOAK, rounds } from "../soak.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { loadBothWays } from "./differential/compare.js";
import { drawFiles } from "./differential/files.js";

const COMPOSE = join(BUILD, IS_SOAK ? "docker-tools/cli-plugins" : "compose", "docker-compose");

test("a project is the same stack as the single file that docker compose config makes of it", async (t) => {
  t.timeout(rounds(300_000, 1_800_000));
  const folder = temporaryDirectory(t);
  for (let seed = SEED; seed < SEED + rounds(40, 1000); seed++) {
    const { files, names, profiles, env, isWrong } = drawFiles(seed, IS_SOAK);
    const directory = join(folder, String(seed));
    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(join(directory, name)), { recursive: true });
      writeFileSync(join(directory, name), text);
    }
    const search = { directory, env: { ...env, HOME: directory }, files: names, profiles };
    const { ours, theirs } = loadBothWays(COMPOSE, search);
    const refusals = [ours, theirs].flatMap((one) => ("refusal" in one ? one.refusal : []));
    t.is(refusals.length, isWrong ? 2 : 0, `seed ${seed}: ${refusals.join("\n")}`);
    if (!isWrong) t.deepEqual(ours, theirs, `seed ${seed}`);
    await setImmediate();
  }
});
