import test from "ava";
import { CronError, lastTime, parseCron } from "../../../src/model/schedules/cron.js";
import { beginningAt, dueTime } from "../../../src/model/schedules/due-time.js";

const at = (text: string) => Date.parse(`${text.length < 15 ? "2026-" : ""}${text}Z`);
const shown = (ms: number | undefined) => ms && new Date(ms).toISOString().slice(5, 19).replace(/:00$/, "");
const BERLIN = "Europe/Berlin";

// Berlin's clocks go forward on March 29 and back on October 25, both at 01:00 UTC. All times here are in UTC.
const TIMES: readonly (readonly [string, string, string, string, string])[] = [
  ["a time that is left out runs at the change", "30 2 * * *", BERLIN, "03-28T12:00", "03-29T01:00 03-30T00:30"],
  ["several times that are left out are one run", "0,30 2,3 * * *", BERLIN, "03-28T12:00", "03-29T01:00 03-29T01:30"],
  ["a repeated time runs once", "30 2 * * *", BERLIN, "10-24T12:00", "10-25T00:30 10-26T01:30"],
  ["also in a list of hours", "0 2,14 * * *", BERLIN, "10-24T20:00", "10-25T00:00 10-25T13:00"],
  ["also when asked in the repeated hour", "30 2 * * *", BERLIN, "10-25T01:10", "10-26T01:30"],
  ["minutes go on in autumn", "*/30 * * * *", BERLIN, "10-25T00:00", "10-25T00:30 10-25T01:00 10-25T01:30 10-25T02:00"],
  ["minutes go on in spring", "*/5 * * * *", BERLIN, "03-29T00:50", "03-29T00:55 03-29T01:00 03-29T01:05"],
  ["hours go on across a change", "15 * 1 11 *", BERLIN, "06-01T00:00", "10-31T23:15 11-01T00:15"],
  ["a change of half an hour", "15 2 * * *", "Australia/Lord_Howe", "10-03T00:00", "10-03T15:30 10-04T15:15"],
  ["a day without midnight", "@daily", "America/Santiago", "09-05T12:00", "09-06T04:00 09-07T03:00"],
  ["an offset of 5:45", "@hourly", "Asia/Kathmandu", "01-01T00:00", "01-01T00:15 01-01T01:15"],
  ["day of month or day of week", "0 0 13 * fri", "", "01-01T00:00", "01-02T00:00 01-09T00:00 01-13T00:00"],
  ["six fields", "5/20 0 3 ? * *", "", "01-01T00:00", "01-01T03:00:05 01-01T03:00:25 01-01T03:00:45 01-02T03:00:05"],
  ["a leap day", "0 0 29 2 *", "", "01-01T00:00", "02-29T00:00"],
  ["an interval", "@every 1h30m", BERLIN, "01-01T00:00", "01-01T01:30 01-01T03:00"],
];

for (const [title, expression, zone, from, times] of TIMES) {
  test(`cron: ${title}`, (t) => {
    let ms = at(from);
    const found = times.split(" ").map(() => {
      ms = parseCron(expression, zone).next(ms);
      return shown(ms);
    });
    t.is(found.join(" "), times);
  });
}

test("cron: what is invalid is refused with its cause", (t) => {
  const cases: readonly (readonly [string, string, RegExp])[] = [
    ["", "", /needs five fields .* and has 0$/],
    ["0 0 * * * * 2030", "", /and has 7$/],
    ["2030-01-01T00:00:00", "", /and has 1$/],
    ["0 3:00 * * *", "", /hour "3:00": it contains illegal characters$/],
    ["61 * * * *", "", /^"61 \* \* \* \*" is not a cron expression: minute "61": 61 is out of range$/],
    ["0 0 30 2 *", "", /no date matches it$/],
    ["@reboot", "", /use @hourly, /],
    ["@every 10ms", "", /whole seconds/],
    ["CRON_TZ=UTC 0 3 * * *", "", /the time zone must be set separately$/],
    ["@daily", "Berlin", /^"Berlin" is not a time zone/],
    ["@daily", "+01:00", /is not a time zone/],
  ];
  for (const [expression, zone, message] of cases)
    t.throws(() => parseCron(expression, zone), { instanceOf: CronError, message });
});

test("cron: the last time is the one that a walk finds", (t) => {
  for (const expression of ["*/7 * * * *", "0,20 2,3 * * *", "0 0 * * 1"]) {
    const cron = parseCron(expression, BERLIN);
    const fromMs = at("10-24T00:00");
    for (let untilMs = fromMs; untilMs < at("10-27T00:00"); untilMs += 13_000_000) {
      let last: number | undefined;
      for (let ms = cron.next(fromMs); ms <= untilMs; ms = cron.next(ms)) last = ms;
      t.is(lastTime(cron, fromMs, untilMs), last);
    }
  }
});

/** Shows an hourly schedule these readings of a clock, and returns what it does at each. */
function follow(readings: readonly string[], deadlineMs?: number): readonly string[] {
  let spans = beginningAt([], at("01-01T00:30"));
  return readings.map((reading) => {
    const due = dueTime(parseCron("@hourly"), spans, at(reading), deadlineMs);
    spans = due.spans;
    const missed = due.missed && `missed ${shown(due.missed.fromMs)} to ${shown(due.missed.toMs)}`;
    return [missed, shown(due.runMs)].filter(Boolean).join(", ");
  });
}

test("due: a time runs once, and of several that have passed only the newest", (t) => {
  t.deepEqual(follow(["01-01T00:59", "01-01T01:00", "01-01T01:00", "01-01T04:10"]), [
    "",
    "01-01T01:00",
    "",
    "missed 01-01T02:00 to 01-01T03:00, 01-01T04:00",
  ]);
});

test("due: nothing runs after its deadline", (t) => {
  t.deepEqual(follow(["01-01T01:05", "01-01T02:06", "01-01T02:07"], 300_000), [
    "01-01T01:00",
    "missed 01-01T02:00 to 01-01T02:00",
    "",
  ]);
});

test("due: a clock that goes back repeats nothing", (t) => {
  t.deepEqual(follow(["01-01T01:00", "01-01T02:00", "01-01T00:45", "01-01T01:00", "01-01T02:00", "01-01T03:00"]), [
    "01-01T01:00",
    "01-01T02:00",
    "",
    "",
    "",
    "01-01T03:00",
  ]);
});

test("due: after a clock was far ahead the schedule goes on, and leaves out only the time that has run", (t) => {
  const [, ...later] = follow([
    "06-01T00:10",
    "01-01T00:40",
    "01-01T01:00",
    "05-31T23:00",
    "06-01T00:00",
    "06-01T01:00",
  ]);
  t.deepEqual(
    later.map((one) => one.split(", ").at(-1)),
    ["", "01-01T01:00", "05-31T23:00", "", "06-01T01:00"],
  );
});
