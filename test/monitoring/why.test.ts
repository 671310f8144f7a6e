/** Finds the causes of real faults with `tsctl why`, and runs the commands that it offers. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import type { Explanation } from "../../src/diagnosis/explain/explanation.js";
import { splitWords } from "../../src/model/text/split-words.js";
import { withCluster } from "../cluster/with-cluster.js";
import { CRASH_OUTPUT, FOUR_FAULTS, FOUR_FAULTS_CLUSTER, prepareFourFaults, SECRET_VALUE } from "./four-faults.js";

/** Gives the nodes of a busy machine the time to answer. */
const PATIENT = ["--timeout", "1m"];

test.serial("tsctl why names the cause of each fault, and its commands help", async (t) => {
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
    for (const { cause } of Object.values(FOUR_FAULTS)) t.regex(all, cause);
    t.is(all.match(/Error (?:in|on) \w+ \w+: /g)?.length, 4, "the dead node and its database are one problem");

    const worker = why("worker");
    t.regex(worker, /image shop-worker:2 exits with status 3/);
    t.true(worker.includes(CRASH_OUTPUT));
    t.regex(worker, / History: .*service worker created .*\(by /);
    t.regex(worker, /Next step(?: for the .*)?: tsctl service logs --tail 50 worker$/);
    t.regex(why("worker.1"), /^Task worker\.1: .* exits with status 3/);
    t.regex(why("db"), /waits for its volume db-data on node host3, which is down.* systemctl status tswarmd$/);
    t.regex(why("host3"), /^Node host3: down\. .*Service db waits for its volume db-data/);
    t.regex(
      why("host2"),
      /host2 cannot be reached from host1 by UDP 4789.* --dport 4789 -j DROP.* Next step(?: for the .*)?: ssh \S+ .*ACCEPT'$/,
    );
    t.regex(why("web"), /node host2: a tunnel to the node is blocked/);
    t.regex(why("cache"), /^Service cache: 1 of 1 replicas run\. Nothing is wrong\./);
    t.regex(why("api"), /nothing listens on port 80\/tcp/);
    t.like(json("self").subject, { kind: "node", name: "host1" });

    t.like(cluster.outcome(["why", "nobody"]), {
      status: 1,
      stderr:
        "tsctl: no such service, task or node: nobody\n  To list the services:  tsctl service ls\n  To list the nodes:     tsctl node ls\n",
    });
    t.is(cluster.outcome(["why", "--type", "volume", "db"]).status, 2);
    cluster.control(["service", "create", "--detach", "--name", "host1", "--replicas", "0", "--", "true"]);
    t.regex(cluster.outcome(["why", "host1"]).stderr, /is the name of a service and of a node\s+Add --type service or/);
    t.is(json("--type", "service", "host1").summary, "it is scaled to 0");

    cluster.control(["service", "rm", "worker"]);
    cluster.dropNothing();
    const { command } = json("api");
    t.is(command, "tsctl service update --publish-rm 80 --publish-add 8081:3000 api");
    cluster.control(splitWords(command)!.slice(1));
    const problemsOf = (name: string) => json(name).problems.map((one) => `${one.severity} ${one.kind}`);
    await cluster.until("api and web are healthy, but for their ports on the dead node", () =>
      ["api", "web"].every((name) => problemsOf(name).join() === "warning node-down"),
    );
    why("api");

    process.kill(cluster.pid("host2"), "SIGSTOP");
    try {
      const { unanswered, summary } = json("host2");
      const isNamed = unanswered.some(({ source }) => source === "data plane");
      t.true(isNamed || !summary.startsWith("ready"), "a frozen agent holds up no page");
    } finally {
      process.kill(cluster.pid("host2"), "SIGCONT");
    }
  });
});

const SLEEP = ["sleep", "1000000"];
const listen = (address: string) => [
  ...[process.execPath, "-e"],
  `require("node:net").createServer().listen(80, "${address}")`,
];
const FAST_CHECK = "--health-interval 200ms --health-start-interval 200ms --health-retries 1 --health-cmd false";

/** The service, its flags, its command, and what its problem's cause and command are. */
const TROUBLES: readonly (readonly [string, string, readonly string[], RegExp, RegExp])[] = [
  [
    "labelled",
    "--constraint node.labels.disk==ssd",
    SLEEP,
    /^no node satisfies its constraint/,
    /--label-add disk=ssd/,
  ],
  ["greedy", "--reserve-cpu 4096", SLEEP, /^each task reserves 4096 CPUs, and no node has/, /--reserve-cpu \d/],
  ["limited", "--replicas 2 --replicas-max-per-node 1", SLEEP, /allows 1 replica per node/, /-per-node 2 limited$/],
  ["crowded", "--replicas 8 --network tiny", SLEEP, /^no available IP addresses in network tiny/, /inspect tiny$/],
  ["absent", "--restart-delay 1s", ["no-such-program"], /^it cannot start on host1: .*no-such-program/, /inspect/],
  ["sick", FAST_CHECK, SLEEP, /^its health check fails: the check exited with status 1/, /--health-start-period/],
  ["once", "--restart-condition none", ["false"], /status 1 .*not restarted: its restart condition is none$/, /logs/],
  ["batch", "--mode replicated-job --restart-condition none", ["false"], /^its command exits with status 1/, /logs/],
  ["migrated", "--pre-start false", SLEEP, /^its pre-start step does not succeed: .*status 1/, /logs .*migrated\S+$/],
  ["local", "-p 8080:80", listen("127.0.0.1"), /has bound 80\/tcp to localhost only/, /inspect/],
];

test.serial("tsctl why understands what the real scheduler, allocator, orchestrator and agent report", async (t) => {
  const setting = { hosts: ["host1"], daemonArguments: ["--engine-socket", "off"], timeoutMs: 120_000 };
  await withCluster(t, "z", setting, async (cluster) => {
    const json = (name: string): Explanation => JSON.parse(cluster.control(["why", "--format", "json", name]));
    const create = (name: string, flags: string, command: readonly string[]) =>
      cluster.control(["service", "create", "--detach", "--name", name, ...flags.split(" "), "--", ...command]);
    t.is(cluster.control(["why"]), "Nothing is wrong with 0 services and 1 node.\n");
    cluster.control(["network", "create", "--subnet", "10.77.0.0/29", "tiny"]);
    for (const [name, flags, command] of TROUBLES) create(name, flags, command);
    const gate = join(cluster.directory, "open");
    create("late", "-p 8081:80", [
      "sh",
      "-c",
      'until [ -e "$0" ]; do sleep 0.2; done; exec "$@"',
      gate,
      ...listen("0.0.0.0"),
    ]);
    create("updated", "--replicas 2 --update-monitor 1m --update-order start-first", SLEEP);

    for (const [name, , , cause, command] of TROUBLES) {
      let found: Explanation | undefined;
      await cluster
        .until(`the problem of ${name} is ${cause}`, () => {
          found = json(name);
          return cause.test(found.problems[0]?.cause ?? "");
        })
        .finally(() => t.log(cluster.control(["why", name])));
      t.regex(found!.command, command, name);
      cluster.control(["service", "rm", name]);
    }

    await cluster.until("late is silent", () => /listen on no port at all/.test(json("late").problems[0]?.cause ?? ""));
    writeFileSync(gate, "");
    await cluster.until("late is healthy once it listens", () => json("late").verdict === "ok");

    await cluster.until("updated runs", () => cluster.runningTasks("updated") === 2);
    cluster.control(["service", "update", "--detach", "updated", "--", "false"]);
    await cluster.until("its update is paused", () =>
      /update is paused/.test(json("updated").problems[0]?.summary ?? ""),
    );
    t.log(cluster.control(["why", "updated"]));
    t.is(json("updated").command, "tsctl service rollback updated");
    cluster.control(["service", "rollback", "--detach", "updated"]);
    await cluster.until("nothing is wrong", () => cluster.control(["why"]).startsWith("Nothing is wrong"));
  });
});
