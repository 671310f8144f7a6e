/** Tests what `port-forward`, `cp`, `net capture` and `run` say of a manager and a node of 0.3.0. */

import test from "ava";
import { oneLine } from "../../src/model/text/message-parts.js";
import { releasedBuild } from "./released-build.js";
import { withCluster } from "./with-cluster.js";

test("a manager or a node of 0.3.0 is named in one line", async (t) => {
  await withCluster(t, "ao", { hosts: ["host1", "host2"], build: releasedBuild("2b5ef5b7") }, async (cluster) => {
    cluster.control("service create --name db --constraint node.hostname==host2 -- sleep 9999".split(" "));
    const assertRefused = (who: string, reasonOfRun: RegExp) => {
      for (const [command, ...args] of [
        ["port-forward", "db", ":80"],
        ["cp", "db:/etc/hosts", cluster.directory],
        ["net capture", "db"],
      ] as const) {
        const stderr = `tsctl: ${who} an older tswarm without ${command}\n  Upgrade it.\n`;
        t.like(cluster.outcome([...command.split(" "), ...args]), { status: 1, stdout: "", stderr });
      }
      const run = cluster.outcome(["run", "db", "--", "echo", "ran"]);
      t.like(run, { status: 1, stdout: "" });
      t.regex(oneLine(run.stderr), /^tsctl: cannot run a task of db: .*\n$/);
      t.regex(run.stderr, reasonOfRun);
    };
    assertRefused("a manager runs Docker or", /a manager runs an older tswarm without one-off tasks/);
    await cluster.install("host1");
    await cluster.untilReady();
    assertRefused("the node of db.1 runs", /one-off|upgrade/);
  });
});
