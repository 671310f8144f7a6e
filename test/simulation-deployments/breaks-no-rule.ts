/** The test of one story. When it fails, it prints the shrunk story and its events. */
import test from "ava";
import { shrinkStory, simulate } from "./simulate.js";
import type { SiteOptions } from "./simulated-site.js";
import type { Story } from "./story.js";

export const breaksNoRule = test.macro<[Story, SiteOptions?]>(async (t, story, options) => {
  const { violations } = await simulate(story, options);
  if (violations[0]) {
    const shrunk = await shrinkStory(story, violations[0], options);
    t.log([JSON.stringify(shrunk), ...(await simulate(shrunk, options)).trace].join("\n"));
  }
  t.deepEqual(violations, []);
});
