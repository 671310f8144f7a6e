/** Follows each guide from top to bottom, on machines that all guides share. GUIDES=stacks,volumes chooses some. Needs root. */
import test from "ava";
import { follow } from "./follow.js";
import { bootMachines, resetMachines } from "./machines.js";
import { WALKTHROUGHS } from "./walkthroughs/all.js";

test("the examples of the guides work as they are written", async (t) => {
  t.timeout(7_200_000);
  const machines = await bootMachines(t);
  const failed: string[] = [];
  const chosen = process.env.GUIDES?.split(",") ?? Object.keys(WALKTHROUGHS);
  for (const guide of new Set(chosen.flatMap((one) => [WALKTHROUGHS[one]!.continues ?? one, one]))) {
    console.log(`following docs/${guide}.md`);
    const transcript: string[] = [];
    if (!WALKTHROUGHS[guide]!.continues) await resetMachines(machines, WALKTHROUGHS[guide]!);
    await follow(machines, guide, WALKTHROUGHS[guide]!, (text) => transcript.push(text)).catch((error: Error) => {
      failed.push(guide);
      t.log(`docs/${guide}.md\n${transcript.join("")}\n${error.message}`);
    });
  }
  t.deepEqual(failed, []);
});
