/** The test of one story. When it fails, it prints the shrunk story and its events. */
import type { ExecutionContext } from "ava";
import { shrinkStory, simulate } from "./simulate.js";
import type { SiteOptions } from "./simulated-site.js";
import type { Story } from "./story.js";

export async function breaksNoRule(t: ExecutionContext, story: Story, options?: SiteOptions): Promise<void> {
  const { violations } = await simulate(story, options);
  if (violations[0]) {
    const shrunk = await shrinkStory(story, violations[0], options);
    t.log([JSON.stringify(shrunk), ...(await simulate(shrunk, options)).trace].join("\n"));
  }
  t.deepEqual(violations, []);
}
