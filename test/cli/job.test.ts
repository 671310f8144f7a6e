/** `tsctl job` and schedules against a manager of an earlier release. test/backups has real ones. */
import { tsctl } from "./run.js";
import { test } from "./shop.js";

test("an earlier release is explained, and is sent no schedule, which it would run at once", async (t) => {
  const create = ["service", "create", "--mode", "replicated-job", "--schedule", "@daily", "--", "true"];
  for (const args of [["job", "ls"], ["job", "run", "web"], create]) {
    const { status, stderr } = await tsctl(t.context.peer, ...args);
    t.is(status, 1);
    t.regex(stderr, /earlier release of tswarm, which has no schedules/);
  }
  t.false(t.context.peer.calls.some(({ method }) => method === "createService"));
});
