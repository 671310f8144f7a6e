/** Tests services that can never run as specified: the waiting command fails and shows the reason. */

import test from "ava";
import { oneLine } from "../../src/model/text/message-parts.js";
import { withCluster } from "./with-cluster.js";

/** The long verification keeps a node that reports late from making a task look stable. A row may have another timeout. */
const CREATE = ["service", "create", "--verify", "1m", "--timeout", "1m"];
const QUICK = ["--restart-delay", "50ms"];

const rows: readonly (readonly [string, readonly string[], RegExp])[] = [
  [
    "once",
    ["--restart-condition", "none", "--", "false"],
    /is not restarted, because its restart condition is none; .*"tsctl why once"\n$/,
  ],
  [
    "done",
    ["--restart-condition", "on-failure", "--", "true"],
    /has completed and is not restarted; use mode replicated-job .*\n$/,
  ],
  [
    "gone",
    ["--restart-delay", "100ms", "--", "no-such-program"],
    /rejected 3 times; the last error was: .*no-such-program/,
  ],
  ["crash", [...QUICK, "--", "false"], /service crash failed to start; task crash\.1 failed \d+ times; .*exit \(1\)/],
  ["ends", [...QUICK, "--", "true"], /task ends\.1 exited \d+ times with status 0; .*mode replicated-job/],
  [
    "retried",
    [...QUICK, "--mode", "replicated-job", "--", "false"],
    /job retried does not complete: .* failed \d+ times/,
  ],
  [
    "tries",
    ["--restart-max-attempts", "2", "--restart-delay", "10ms", "--", "false"],
    /its 2 restart attempts.* are used up; .*"tsctl why tries"\n$/,
  ],
  [
    "job",
    ["--mode", "replicated-job", "--restart-condition", "none", "--", "false"],
    /^tsctl: job job does not complete: /m,
  ],
  ["image", ["--image", "nginx:1.27"], /failed to start, because no node can run containers; /],
  // The timeout is also that of each call.
  ["slow", ["--timeout", "4s", "--constraint", "node.labels.disk==ssd", "--", "true"], /did not converge within 4 s/],
];

test("a command stops waiting when convergence is impossible, and reports why", async (t) => {
  const setting = { hosts: ["host1"], daemonArguments: ["--engine-socket", "off"] };
  await withCluster(t, "iv", setting, async (cluster) => {
    for (const [name, words, expected] of rows) {
      const { status, stderr } = cluster.outcome([...CREATE, "--name", name, ...words]);
      t.is(status, 1, name);
      t.regex(oneLine(stderr), expected, name);
      cluster.control(["service", "rm", name]);
    }

    const statusOf = (line: string) => cluster.outcome(line.split(" ")).status;
    cluster.control([...CREATE, "--detach", "--name", "migrate", "--restart-condition", "none", "--", "true"]);
    await cluster.until("it has run", () => /Complete/.test(cluster.control(["service", "ps", "migrate"])));
    t.is(statusOf("service update --force migrate"), 0, "an update whose task completes has succeeded");
    const state = () => cluster.control(["service", "inspect", "--format", "{{.UpdateStatus.State}}", "migrate"]);
    await cluster.until("the update has completed", () => state().trim() === "completed");
    t.is(statusOf("why migrate"), 0);
  });
});
