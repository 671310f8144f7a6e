import test from "ava";
import { UsageError } from "../../src/cli/failure.js";
import { FlagReader } from "../../src/cli/flag-reader.js";
import { readScheduleLabels } from "../../src/cli/service/spec/schedule.js";

const JOB = { mode: "replicated-job", schedule: "0 3 * * *" };
const STORED = { tier: "batch", "tswarm.schedule": "@daily", "tswarm.schedule.time-zone": "Asia/Tokyo" };
const edit = (of: "create" | "update", flags: Record<string, string>, before = {}) =>
  readScheduleLabels(new FlagReader(flags), of)(before);

test("the flags of a schedule are shorthand for labels", (t) => {
  const settings = { scheduleOverlap: "allow", scheduleMaxRuns: "2", scheduleDeadline: "1h", scheduleKeep: "7" };
  t.deepEqual(edit("create", { ...JOB, timeZone: "Europe/Berlin", scheduleTimeout: "30m", ...settings }), {
    "tswarm.schedule": "0 3 * * *",
    "tswarm.schedule.time-zone": "Europe/Berlin",
    "tswarm.schedule.overlap": "allow",
    "tswarm.schedule.max-runs": "2",
    "tswarm.schedule.deadline": "1h",
    "tswarm.schedule.keep": "7",
    "tswarm.schedule.timeout": "30m",
  });
});

test("an empty value removes a setting, and an empty schedule all of them", (t) => {
  t.deepEqual(edit("update", {}, STORED), STORED);
  t.deepEqual(edit("update", { timeZone: "" }, STORED), { tier: "batch", "tswarm.schedule": "@daily" });
  t.deepEqual(edit("update", { schedule: "" }, STORED), { tier: "batch" });
});

const REFUSED: readonly (readonly ["create" | "update", Record<string, string>, RegExp])[] = [
  ["create", { schedule: "@daily" }, /^--schedule: only jobs/],
  ["create", { ...JOB, schedule: "" }, /^--schedule: .* not be empty/],
  ["create", { ...JOB, scheduleOverlap: "queue" }, /^--schedule-overlap: /],
  ["update", { scheduleDeadline: "soon" }, /^--schedule-deadline: /],
  ["update", { scheduleTimeout: "30" }, /^--schedule-timeout: /],
  ["update", { scheduleKeep: "0" }, /^--schedule-keep: /],
  ["update", { schedule: "", timeZone: "UTC" }, /^--time-zone cannot be combined/],
];

for (const [of, flags, message] of REFUSED) {
  test(`${of} refuses ${JSON.stringify(flags)}`, (t) => {
    t.throws(() => edit(of, flags), { instanceOf: UsageError, message });
  });
}
