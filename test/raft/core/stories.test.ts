/** Runs each scenario in test/data/raft and compares its output with the recorded one. `REWRITE_STORIES=1` records it anew; review the diff. */
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { PROJECT } from "../../sources.js";
import { runStory } from "./story.js";

const FOLDER = join(PROJECT, "test/data/raft");

for (const file of readdirSync(FOLDER)
  .filter((name) => name.endsWith(".txt"))
  .sort()) {
  test(file.slice(0, -".txt".length).replaceAll("-", " "), (t) => {
    const path = join(FOLDER, file);
    const text = readFileSync(path, "utf8");
    const told = runStory(text);
    if (process.env.REWRITE_STORIES === "1") writeFileSync(path, told);
    t.deepEqual(told.split("\n"), (process.env.REWRITE_STORIES === "1" ? told : text).split("\n"));
  });
}

test("a scenario that deviates from its expectations is detected", (t) => {
  const story = "members a\na campaigns\na works\n  nothing at all happens\n";
  t.notDeepEqual(runStory(story), story);
  t.throws(() => runStory("members a\nexpect a leads\n"), { message: /line 2, "expect a leads": it is "follower"/ });
  t.throws(() => runStory("members a\na dances\n"), { message: /nobody knows this command/ });
});
