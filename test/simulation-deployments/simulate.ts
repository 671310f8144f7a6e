/** Plays a story in virtual time, and shrinks one that fails. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { shrink } from "../simulation/shrink.js";
import { TurnTime } from "../simulation-cluster/virtual-timers.js";
import type { Judge } from "./judge.js";
import { Player, prepareCluster } from "./player.js";
import { SimulatedSite, type SiteOptions } from "./simulated-site.js";
import type { Step, Story } from "./story.js";
import { enterVirtualTime } from "./virtual-process.js";

export type Verdict = Pick<Judge, "violations" | "trace">;

const LIMIT_MS = 3 * 3_600_000;
const SHRINK_RUNS = 120;
const STACK_TRACE = /\n[ |]+at .*\.[jt]s:\d+/;

/** Only one simulation can run in a process at a time. */
export async function simulate(story: Story, options: SiteOptions = {}): Promise<Verdict> {
  const directory = mkdtempSync(join(tmpdir(), "tsw-story-"));
  const time = new TurnTime();
  const leave = enterVirtualTime(time, story.seed);
  try {
    const log = (line: string, level?: string): void => {
      if ((level === "warning" && !line.startsWith("event: task")) || STACK_TRACE.test(line))
        player.judge.note(`  leader: ${line}`);
    };
    const site = new SimulatedSite(story.seed, directory, log, options);
    const player: Player = new Player(site, story);
    const { violations, trace } = player.judge;
    let isOver = false;
    time.after(0, async () => {
      try {
        await site.elect();
        await prepareCluster(site);
        await player.play();
      } catch (error) {
        violations.push(`an exception: ${(error as Error).stack}`);
      }
      isOver = true;
    });
    if (!(await time.run(LIMIT_MS, () => isOver))) player.judge.broken(5, "a command never ends");
    violations.push(...trace.filter((line) => STACK_TRACE.test(line)).map((line) => `an exception: ${line}`));
    return { violations, trace };
  } finally {
    leave();
    rmSync(directory, { recursive: true });
  }
}

/** Removes the steps, and the parts of the first file, that a violation of this kind does not need. */
export async function shrinkStory(story: Story, violation: string, options: SiteOptions = {}): Promise<Story> {
  const fails = async (shorter: Story): Promise<boolean> =>
    (await simulate(shorter, options)).violations.some((one) => one.startsWith(violation.split(":")[0]!));
  let { plan } = await shrink<Step, Story>(story, fails, SHRINK_RUNS);
  for (const key of Object.keys(story.first)) {
    const plainer = {
      ...plan,
      first: Object.fromEntries(Object.entries(plan.first).filter(([other]) => other !== key)),
    };
    if (await fails(plainer)) plan = plainer;
  }
  return plan;
}
