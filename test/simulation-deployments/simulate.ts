/** Plays a story in virtual time, and shrinks one that fails. */
import { mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Log } from "../../src/log/log.js";
import { shrink } from "../simulation/shrink.js";
import { TurnTime } from "../simulation-cluster/virtual-timers.js";
import { Player, prepareCluster } from "./player.js";
import { SimulatedSite, type SiteOptions } from "./simulated-site.js";
import type { Story } from "./story.js";
import type { Trace } from "./trace.js";
import { enterVirtualTime } from "./virtual-process.js";

export type Verdict = Pick<Trace, "violations" | "trace">;

export interface AnyStory {
  readonly seed: number;
  readonly first: object;
  readonly actions: readonly { readonly kind: string }[];
}

interface Performance {
  readonly judge: Trace;
  play(): Promise<void>;
}

const LIMIT_MS = 3 * 3_600_000;
const SHRINK_RUNS = 120;
const STACK_TRACE = /\n[ |]+at .*\.[jt]s:\d+/;

export function simulate(story: Story, options: SiteOptions = {}): Promise<Verdict> {
  return perform(story.seed, options, (site) => {
    const player = new Player(site, story);
    return { judge: player.judge, play: () => prepareCluster(site).then(() => player.play()) };
  });
}

/** @param cast is called before there is a leader */
export function perform(
  seed: number,
  options: SiteOptions,
  cast: (site: SimulatedSite) => Performance,
): Promise<Verdict> {
  return performInVirtualTime(seed, (directory, log) => {
    const site = new SimulatedSite(seed, directory, log, options);
    const player = cast(site);
    return { judge: player.judge, play: () => site.elect().then(() => player.play()) };
  });
}

/** Only one simulation can run in a process at a time. @param cast gets an empty folder, and the leader's log */
export async function performInVirtualTime(
  seed: number,
  cast: (directory: string, log: Log) => Performance,
): Promise<Verdict> {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), "tsw-story-")));
  const time = new TurnTime();
  const leave = enterVirtualTime(time, seed);
  try {
    const log = (line: string, level?: string): void => {
      if ((level === "warning" && !line.startsWith("event: task")) || STACK_TRACE.test(line))
        player.judge.note(`  leader: ${line}`);
    };
    const player: Performance = cast(directory, log);
    const { violations, trace } = player.judge;
    let isOver = false;
    time.after(0, async () => {
      try {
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
export async function shrinkStory<Told extends AnyStory>(
  story: Told,
  violation: string,
  play: (story: Told) => Promise<Verdict>,
): Promise<Told> {
  const fails = async (shorter: Told): Promise<boolean> =>
    (await play(shorter)).violations.some((one) => one.startsWith(violation.split(":")[0]!));
  let { plan } = await shrink<Told["actions"][number], Told>(story, fails, SHRINK_RUNS);
  for (const key of Object.keys(story.first)) {
    const plainer = {
      ...plan,
      first: Object.fromEntries(Object.entries(plan.first).filter(([other]) => other !== key)),
    };
    if (await fails(plainer)) plan = plainer;
  }
  return plan;
}
