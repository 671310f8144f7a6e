/** Tests for how long volumes keep their guards. */
import test from "ava";
import { stillGuarded } from "../../../src/agent/volumes/guards/guard-plan.js";

const DAY = 24 * 60;

for (const [when, hasEnded, minutes, mounted, awaited, expected] of [
  ["before the task has stopped", false, 1, "data anonymous", "", "data anonymous"],
  ["while no leader ends the operation", false, DAY, "", "", "data anonymous"],
  ["a week later", false, 8 * DAY, "", "", ""],
  ["before the next task has arrived", true, 1, "", "", "data anonymous"],
  ["during a long pull", true, 60, "", "data", "data anonymous"],
  ["when the task runs again", true, 0, "data anonymous", "", ""],
  ["when one of two tasks runs again", true, 0, "data", "", "anonymous"],
  ["when no task has returned", true, 6, "", "other", ""],
] as const) {
  test(`${when}, the guarded volumes are: ${expected || "none"}`, (t) => {
    const record = { key: "run", volumes: ["data", "anonymous"], anonymous: {}, sinceMs: 0, hasEnded };
    const facts = { mounted: new Set(mounted.split(" ")), awaited: new Set([awaited]), nowMs: minutes * 60_000 };
    t.is(stillGuarded(record, facts).join(" "), expected);
  });
}
