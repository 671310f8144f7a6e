/** Faults after which everything runs again, so that only a message tells of them. They need no engine. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { withCluster } from "../../cluster/with-cluster.js";
import { type Fault, problemText, testFaults, untilProblems } from "./fault.js";

const words = (line: string): string[] => line.split(" ");

const FAULTS: readonly Fault[] = [
  {
    name: "an automatic rollback, also while it is silenced",
    async cause(cluster) {
      const create = words("service create --name web --update-failure-action rollback -- sh -c");
      cluster.control([...create, 'test -z "$BAD" || exit 3; exec sleep 1000000']);
      cluster.control(words("service update -d --env-add BAD=yes web"));
      const id = cluster.control(words("silence add --service web --for 1h --reason known")).trim();
      return () => cluster.control(["silence", "rm", id]);
    },
    problem: /^service web: its update has failed, and was rolled back: .*exits with status 3/,
    command: /^tsctl events .*service=web$/,
    async helps(command, cluster, t) {
      t.regex(
        cluster.control(words(command).slice(1)),
        /the update of service "web" is being rolled back; .*task .*failed/,
      );
      for (const line of ["why", "why web"])
        t.regex(cluster.control(words(line)), /Silenced: no notifications until .*\(reason:\s+"known/);
    },
  },
  {
    name: "a task that was killed for memory, and runs again",
    async cause(cluster) {
      const mark = join(cluster.directory, "leak");
      writeFileSync(mark, "");
      const script = `test -e ${mark} || exec sleep 1000000; rm ${mark}; exec dd if=/dev/zero of=/dev/null bs=40M count=1`;
      cluster.control([...words("service create -d --name leak --user root --limit-memory 32M -- sh -c"), script]);
    },
    problem: /^service leak: a task ran out of memory, and was killed and replaced: .*at its limit of 32/,
    command: /--limit-memory 64M leak$/,
    helps: "ends",
  },
  {
    name: "a heartbeat for a check that does not exist",
    async cause(cluster) {
      const server = "http.createServer((_, response) => response.end('OK (not found)')).listen(8000)";
      cluster.spawn("host1", [process.execPath, "-e", server]);
      const file = join(cluster.directory, "beat.url");
      writeFileSync(file, "http://127.0.0.1:8000/");
      cluster.control(["secret", "create", "beat", file]);
      cluster.control(words("notify add beat --kind heartbeat --url-secret beat --no-test"));
      return () => cluster.control(words("notify rm beat"));
    },
    problem: /heartbeats do not reach the notification target "beat": .*server does not know this URL/,
    command: /^tsctl notify test beat$/,
    helps: /OK \(not found\)/,
  },
];

testFaults("fmsg", { hosts: ["host1"] }, FAULTS);

test.serial("the reboot of a drained manager is at no time an error", async (t) => {
  const hosts = ["host1", "host2", "host3"];
  await withCluster(t, "fr", { hosts, managers: hosts }, async (cluster) => {
    cluster.control(words("service create --name web --replicas 3 -p 8080:80 -- busybox httpd -f -p 80"));
    cluster.control(words("node update --availability drain host3"));
    await cluster.until("host3 is empty", () => !/\bRunning\b/.test(cluster.control(words("node ps host3"))));
    const errors = new Set<string>();
    const untilDown = (isDown: boolean) =>
      untilProblems(cluster, `host3 is ${isDown ? "down" : "back"}`, (problems) => {
        const ofHost = problems.filter(({ subject }) => subject.name === "host3");
        for (const problem of problems) if (problem.severity === "error") errors.add(problemText(problem));
        return isDown
          ? ofHost.some(({ kind }) => kind === "node-down")
          : ofHost.every(({ kind }) => kind !== "node-down");
      });
    await cluster.powerOff("host3");
    await untilDown(true);
    cluster.heal("host3");
    await cluster.startDaemon("host3");
    await untilDown(false);
    t.deepEqual([...errors], []);
  });
});
