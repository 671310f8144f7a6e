/** Outages of applications that look like good ends or like bad updates. */
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { makeImage } from "../../../scripts/fabric/image.js";
import { until } from "../../../scripts/fabric/poll.js";
import { type Fault, runSuggested, testFaults, untilProblems } from "./fault.js";

const SLEEP = ["sleep", "1000000"];

function create(cluster: Cluster, flags: string, ...command: readonly string[]): void {
  cluster.control(["service", "create", "-d", ...flags.split(" "), "--", ...command]);
}

let updating: ReturnType<Cluster["outcomeMeanwhile"]>;

const FAULTS: readonly Fault[] = [
  {
    name: "a server that has exited with status 0, and no migration",
    async cause(cluster) {
      create(cluster, "--name migrate --restart-condition on-failure", "true");
      create(
        cluster,
        "--name site --restart-condition on-failure -p 8081:80",
        "sh",
        "-c",
        "busybox httpd -f -p 80 & sleep 8",
      );
    },
    problem: /^service site: 0 of 1 replicas run: site.1 has exited with status 0.*it publishes a port/,
    command: /^tsctl service update --restart-condition any site$/,
    async helps(command, cluster, t) {
      t.is(JSON.parse(cluster.control(["why", "--format", "json"])).length, 1);
      t.is(runSuggested(cluster, `${command} -d`).status, 0);
      await cluster.until("it runs again", () => cluster.runningTasks("site") === 1);
    },
  },
  {
    name: "the failing database of a version that has been well",
    async cause(cluster) {
      cluster.control(["network", "create", "backend"]);
      create(cluster, "--name db --network backend", "busybox", "httpd", "-f", "-p", "5432");
      create(cluster, "--name shop --network backend --restart-delay 1s -e DB_HOST=db", ...SLEEP);
      await cluster.until("both run", () => cluster.runningTasks("db") + cluster.runningTasks("shop") === 2);
      const script = 'while busybox nc -w 1 "$DB_HOST" 5432 </dev/null; do sleep 1; done; exit 1';
      cluster.control(["service", "update", "shop", "--", "sh", "-c", script]);
      const wellMs = Date.now() + 30_000;
      await until("the version has run for long enough", () => Date.now() > wellMs, {
        limitMs: 60_000,
        intervalMs: 500,
      });
      cluster.control(["service", "update", "-d", "db", "--", "false"]);
      const isPruned = () => cluster.control(["service", "ps", "shop"]).match(/Failed/g)?.length === 4;
      await until("the history is full of crashes", isPruned, { limitMs: 120_000, intervalMs: 1000 });
    },
    problem: /^service shop: .*it crashes.*; it connects to db, which has a problem too$/,
    command: /^tsctl why db$/,
    async helps(_, cluster, t) {
      cluster.control(["service", "update", "-d", "db", "--", ...SLEEP]);
      const problems = await untilProblems(
        cluster,
        "only shop fails",
        (all) => all.length === 1 && all[0]!.command !== "tsctl why db",
      );
      t.regex(problems[0]!.cause, /; it connects to db, so the fault may be there$/);
      t.is(problems[0]!.command, "tsctl service logs --tail 50 shop");
    },
  },
  {
    name: "a container that cannot be stopped",
    async cause(cluster) {
      const flags = "--name stuck --pull never --update-order start-first --stop-grace-period 1s --image shop:1";
      create(cluster, flags, ...SLEEP);
      await cluster.until("it runs", () => cluster.runningTasks("stuck") === 1);
      const id = cluster.control(["service", "ps", "-q", "stuck"]).trim();
      const pid = /"pid": ?(\d+)/i.exec(cluster.control(["task", "inspect", "--format", "json", id]))![1];
      // The engine sends its signals, and hears of the end, through the container's parent.
      const shim = /^PPid:\s+(\d+)/m.exec(cluster.run("host1", ["cat", `/proc/${pid}/status`]))![1]!;
      if (!cluster.run("host1", ["cat", `/proc/${shim}/comm`]).startsWith("containerd-shim"))
        throw new Error("no shim");
      cluster.run("host1", ["kill", "-STOP", shim]);
      updating = cluster.outcomeMeanwhile(["service", "update", "-q", "--env-add", "VERSION=2", "stuck"]);
      return () => cluster.run("host1", ["kill", "-CONT", shim]);
    },
    problem: /^service stuck: an old task does not stop, and runs beside its replacement: stuck.1 on host1: /,
    command: /docker kill [0-9a-f]{12}$/,
    async helps(_command, _cluster, t) {
      const { status, stderr } = await updating;
      t.regex(stderr, /service stuck was updated, but its old task stuck.1 does not stop/);
      t.is(status, 1);
    },
  },
];

testFaults("fu", { hosts: ["host1"], engines: {}, timeoutMs: 180_000 }, FAULTS, (cluster) =>
  cluster.engines.load(makeImage({ tags: ["shop:1"] })),
);
