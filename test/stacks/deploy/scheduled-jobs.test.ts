/** Tests what a deployment does with scheduled jobs. */
import test from "ava";
import { pauseLines } from "../../../src/cli/stack/plan-text.js";
import { withPause } from "../../../src/operations/jobs/pause-label.js";
import { deployed, EMPTY, plan, shop, steps } from "./shop.js";

const stack = (labels: string, more = "") =>
  shop(`services:\n  job: { image: app, deploy: { mode: replicated-job, labels: { ${labels} } } }\n${more}`);
const DAILY = "tswarm.schedule: '@daily'";
const PAUSED = deployed(stack(DAILY), (spec) => withPause(spec, true));

test("a pause outlasts a deployment, which says so", (t) => {
  const same = plan(stack(DAILY), PAUSED);
  t.deepEqual(steps(same), []);
  t.regex(pauseLines(same).join(), /^job shop_job stays paused/);
  t.deepEqual(steps(plan(stack("tswarm.schedule: '@hourly'"), PAUSED)).slice(1), [
    "  label tswarm.schedule: @daily → @hourly",
  ]);
});

test("a file that has the label decides", (t) => {
  const resumed = plan(stack(`${DAILY}, tswarm.schedule.paused: 'false'`), PAUSED);
  t.deepEqual(steps(resumed).slice(1), ["  label tswarm.schedule.paused: true → false"]);
  t.regex(pauseLines(resumed).join(), /this change resumes it/);
});

test("the pause is removed with the schedule", (t) => {
  t.true(steps(plan(stack(""), PAUSED)).includes("  label tswarm.schedule.paused: true → undefined"));
});

test("no service can wait for a scheduled job to complete", (t) => {
  const web = "  web: { image: app, depends_on: { job: { condition: service_completed_successfully } } }";
  t.throws(() => plan(stack(DAILY, web), EMPTY), {
    message: /^web waits for job to complete, but job runs only on its schedule/,
  });
});
