/** The test of one story. When it fails, it prints the shrunk story and its events. */
import type { ExecutionContext } from "ava";
import { type AnyStory, shrinkStory, simulate, type Verdict } from "./simulate.js";
import type { Story } from "./story.js";

export function breaksNoRule(t: ExecutionContext, story: Story): Promise<void> {
  return playsWell(t, story, simulate);
}

export async function playsWell<Told extends AnyStory>(
  t: ExecutionContext,
  story: Told,
  play: (story: Told) => Promise<Verdict>,
): Promise<void> {
  const { violations } = await play(story);
  if (violations[0]) {
    const shrunk = await shrinkStory(story, violations[0], play);
    t.log([JSON.stringify(shrunk), ...(await play(shrunk)).trace].join("\n"));
  }
  t.deepEqual(violations, []);
}
