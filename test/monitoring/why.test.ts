/** Finds the causes of real faults with `tsctl why`, and runs the commands that it offers. */
import test from "ava";
import type { Explanation } from "../../src/client/diagnosis/explanation.js";
import { splitWords } from "../../src/model/text/split-words.js";
import { withCluster } from "../cluster/with-cluster.js";
import { CRASH_OUTPUT, FOUR_FAULTS, FOUR_FAULTS_CLUSTER, prepareFourFaults, SECRET_VALUE } from "./four-faults.js";

/** Gives the nodes of a busy machine the time to answer. */
const PATIENT = ["--timeout", "1m"];

test("tsctl why names the cause of each fault, and its commands help", async (t) => {
  await withCluster(t, "y", FOUR_FAULTS_CLUSTER, async (cluster) => {
    await prepareFourFaults(cluster);
    /** Returns the page as one line. */
    const why = (...args: string[]): string => {
      const page = cluster.control(["why", ...args, ...PATIENT]);
      t.log(page);
      t.deepEqual(
        page.split("\n").filter((line) => line.length > 80),
        [],
      );
      t.false(page.includes(SECRET_VALUE));
      return page.replace(/\s+/g, " ").trim();
    };
    const json = (...args: string[]): Explanation => JSON.parse(cluster.control(["why", "--format", "json", ...args]));

    const all = why();
    for (const { cause } of Object.values(FOUR_FAULTS)) t.regex(all, new RegExp(cause, "i"));
    t.is(all.match(/Error: /g)?.length, 4, "the dead node and its database are one problem");

    const worker = why("worker");
    t.regex(worker, /image shop-worker:2 exits with status 3/);
    t.true(worker.includes(CRASH_OUTPUT));
    t.regex(worker, /Next step: tsctl service logs --tail 50 worker$/);
    t.regex(why("worker.1"), /^Task worker\.1: .* exits with status 3/);
    t.regex(why("db"), /waits for its volume db-data on node host3, which is down.* systemctl status tswarmd$/);
    t.regex(why("host3"), /^Node host3: down\. .*service db waits for its volume db-data/);
    t.regex(why("host2"), /host2 cannot be reached from host1 by UDP 4789.* Next step: tsctl net check$/i);
    t.regex(why("web"), /node host2: a tunnel to the node is blocked/);
    t.regex(why("cache"), /^Service cache: 1 of 1 replicas run\. Nothing is (?:known to be )?wrong\./);
    t.regex(why("api"), /nothing listens on port 80\/tcp/i);
    t.like(json("self").subject, { kind: "node", name: "host1" });

    t.like(cluster.outcome(["why", "nobody"]), { status: 1, stderr: "tsctl: no such service, task or node: nobody\n" });
    t.is(cluster.outcome(["why", "--type", "volume", "db"]).status, 2);
    cluster.control(["service", "create", "--detach", "--name", "host1", "--replicas", "0", "--", "true"]);
    t.regex(cluster.outcome(["why", "host1"]).stderr, /is the name of a service and of a node: add --type service or/);
    t.is(json("--type", "service", "host1").summary, "it is scaled to 0");

    cluster.control(["service", "rm", "worker"]);
    cluster.dropNothing();
    const { command } = json("api");
    t.is(command, "tsctl service update --publish-rm 80 --publish-add 8081:3000 api");
    cluster.control(splitWords(command)!.slice(1));
    await cluster.until("api and web are healthy", () => ["api", "web"].every((name) => json(name).verdict === "ok"));
    why("api");

    process.kill(cluster.pid("host2"), "SIGSTOP");
    try {
      const { unanswered, problems } = json("host2");
      const isNamed = unanswered.some(({ source }) => source === "data plane");
      t.true(isNamed || problems.some(({ summary }) => summary.includes("is down")), "a frozen agent holds up no page");
    } finally {
      process.kill(cluster.pid("host2"), "SIGCONT");
    }
  });
});
