import test from "ava";
import { beyondBudget, type MemberEvent } from "./absences.js";

const GROUP = ["a", "b", "c"];
const CASES: readonly (readonly [what: string, events: string, expected: readonly string[]])[] = [
  ["one after the other", "a stopped, a lost, a healthy, b stopped", []],
  ["the second before the first is healthy", "a stopped, a lost, b stopped", ["b"]],
  ["a stop after a failure", "a lost, c stopped", ["c"]],
  ["a failure after a stop", "a stopped, b lost", []],
  ["a second signal, and the stop of a member that is away", "a stopped, b lost, a stopped, b stopped", []],
  ["a member of another group", "other stopped, a stopped", []],
];

for (const [what, text, expected] of CASES) {
  test(`stops beyond a budget of one: ${what}`, (t) => {
    const lines = [...GROUP.map((member) => `${member} healthy`), ...text.split(", ")];
    const events = lines.map((line, atMs) => {
      const [member, kind] = line.split(" ");
      return { atMs, host: "host1", member, kind } as MemberEvent;
    });
    t.deepEqual(
      beyondBudget(events.reverse(), GROUP).map(({ member }) => member),
      expected,
    );
  });
}
