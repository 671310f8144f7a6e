/** Follows each guide from top to bottom, on machines that all guides share. GUIDES=stacks,volumes chooses some. Needs root. */
import test from "ava";
import { guideOf } from "./examples.js";
import { follow } from "./follow.js";
import { bootMachines, resetMachines } from "./machines.js";
import { WALKTHROUGHS } from "./walkthroughs/all.js";

/** A check that fails often prints nothing, and the next guide removes the cluster. */
const DESCRIBE_CLUSTER = `exec 2>&1; tsctl why || true
  for service in $(tsctl service ls -q); do
    tsctl service ps $service; timeout 20 tsctl service logs --tail 15 $service || true
  done`;

/** Returns the walkthroughs of a guide's chapters if it has such, and otherwise the name itself. */
function withChapters(name: string): readonly string[] {
  const parts = Object.keys(WALKTHROUGHS).filter((one) => guideOf(one) === name);
  return parts.length > 0 ? parts : [name];
}

/** Returns a guide after all those that it continues. */
function withEarlier(guide: string): readonly string[] {
  const earlier = WALKTHROUGHS[guide]!.continues;
  return [...(earlier ? withEarlier(earlier) : []), guide];
}

test("the examples of the guides work as they are written", async (t) => {
  t.timeout(7_200_000);
  const machines = await bootMachines(t);
  const failed: string[] = [];
  const chosen = process.env.GUIDES?.split(",").flatMap(withChapters) ?? Object.keys(WALKTHROUGHS);
  for (const guide of new Set(chosen.flatMap(withEarlier))) {
    console.log(`following ${guide}`);
    const transcript: string[] = [];
    if (!WALKTHROUGHS[guide]!.continues) await resetMachines(machines, WALKTHROUGHS[guide]!);
    try {
      await follow(machines, guide, WALKTHROUGHS[guide]!, (text) => transcript.push(text));
    } catch (error) {
      failed.push(guide);
      const state = await machines.host1!.run(DESCRIBE_CLUSTER).catch(String);
      console.log(`${guide}\n${transcript.join("")}\n${(error as Error).message}\n${state}`);
    }
  }
  t.deepEqual(failed, []);
});
