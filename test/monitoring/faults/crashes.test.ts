/** A program crashes once, and then fails on its stale lock file. The first crash has to stay visible, whatever happens to its task. */
import { existsSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { makeImage } from "../../../scripts/fabric/image.js";
import { BUILD } from "../../../scripts/fabric/programs.js";
import { type Fault, runSuggested, testFaults } from "./fault.js";

const FIRST = "panic: index out of range";
const LATER = "the lock file exists";
const HOSTS = ["host1", "host2"];

/** The words are put together by the program, so that they are not in the service's specification. */
const program = (lock: string) =>
  `if [ -e ${lock} ]; then echo the lock file $(echo exists) >&2; exit 1; fi; : >${lock}; echo $(echo panic): index out of range >&2; exit 2`;
const folderOf = (cluster: Cluster, host: string) => join(cluster.stateDir(host), "failure-logs");
const keptFiles = (cluster: Cluster) =>
  HOSTS.map((host) => folderOf(cluster, host))
    .filter((folder) => existsSync(folder))
    .flatMap((folder) => readdirSync(folder).map((name) => join(folder, name)));
const why = (cluster: Cluster, ...flags: string[]) => cluster.control(["why", "app", "--timeout", "1m", ...flags]);

async function untilPruned(cluster: Cluster): Promise<string> {
  await cluster.until("the first task has left the history", () =>
    /first failure is gone\n {2}See: {2}tsctl why app/.test(cluster.outcome(["service", "logs", "app"]).stderr),
  );
  let page = "";
  await cluster.until("why shows both failures", () => {
    page = why(cluster);
    return page.includes(FIRST) && page.includes(LATER);
  });
  return page;
}

const FAULTS: readonly Fault[] = [
  {
    name: "the first crash of a process that goes on failing on another node",
    async cause(cluster) {
      const lock = join(cluster.stateDir("host1"), "app.lock");
      const flags = "-d --name app --restart-delay 1s --user root".split(" ");
      cluster.control(["service", "create", ...flags, "--", "sh", "-c", program(lock)]);
      return () => rmSync(lock, { force: true });
    },
    problem: /^service app: .*exits with status 1/,
    command: /^tsctl service logs/,
    async helps(_command, cluster, t) {
      t.log(await untilPruned(cluster));
      const { firstFailure } = JSON.parse(why(cluster, "--format", "json"));
      await cluster.until("it has failed on both nodes", () =>
        HOSTS.every((host) => existsSync(folderOf(cluster, host))),
      );
      await cluster.stopDaemon(firstFailure.node);
      await cluster.startDaemon(firstFailure.node);
      await cluster.untilReady();
      t.regex(await untilPruned(cluster), /The first failure, .* ago on host\d with status 2, logged:\n {4}\| panic/);
      await cluster.until("the problem counts from the first failure", () => {
        const [problem] = JSON.parse(why(cluster, "--format", "json")).problems;
        return Math.abs(Date.parse(problem?.since) - Date.parse(firstFailure.time)) < 1000;
      });
      t.notRegex(cluster.control(["why"]) + cluster.control(["service", "ps", "--no-trunc", "app"]), /panic: /);
      for (const [name, limit] of Object.entries({ reader: "--read-only", pipeline: "--service app" })) {
        const made = runSuggested(
          cluster,
          `cd ${cluster.stateDir("host1")}; tsctl cluster client-certificate ${limit} ${name}`,
        );
        t.is(made.status, 0, made.output);
        const file = join(cluster.stateDir("host1"), `${name}.pem`);
        const ask = `tsctl -s ${cluster.remoteAddress("host1")} --certificate ${file} why app --timeout 1m`;
        await cluster.until(`the ${name} sees the first failure`, () =>
          runSuggested(cluster, ask).output.includes(FIRST),
        );
      }
      t.is(statSync(folderOf(cluster, firstFailure.node)).mode & 0o777, 0o700);
      cluster.control(["service", "rm", "app"]);
      await cluster.until("the lines are gone with the service", () => keptFiles(cluster).length === 0);
    },
  },
  {
    name: "the first crash of a container, after docker system prune",
    async cause(cluster) {
      const flags = `-d --name app --restart-delay 1s --restart-max-attempts 2 --constraint node.hostname==host1
        --mount src=data,dst=/data --pull never --image shop:1`.split(/\s+/);
      cluster.control(["service", "create", ...flags, "--", "sh", "-c", program("/data/lock")]);
    },
    problem: /^service app: .*restart attempts/,
    command: /^tsctl /,
    async helps(_command, cluster, t) {
      await cluster.until("the three failures are kept", () => keptFiles(cluster).length === 3);
      const pruned = runSuggested(cluster, "docker system prune --force");
      t.is(pruned.status, 0, pruned.output);
      const { stdout, stderr } = cluster.outcome(["service", "logs", "app"]);
      t.is(stdout, "");
      t.is(stderr.match(/task app\.1 \(\w+\): its log is gone, because its container was removed/g)?.length, 3, stderr);
      const page = why(cluster);
      t.log(page);
      t.true(
        page.includes(
          `with status 2, logged:\n    | ${FIRST}\n  The latest log of app.1 on host1 says:\n    | ${LATER}\n`,
        ),
      );
    },
  },
  {
    name: "a crash whose log goes to a syslog server, as in the guide",
    async cause(cluster, t) {
      const flags = "-d --name web --constraint node.hostname==host1 --pull never --image shop:1".split(" ");
      await cluster.engines.load(IMAGE);
      cluster.control(["service", "create", ...flags, "--", "sh", "-c", "echo no database; exit 3"]);
      const listen = `require("dgram").createSocket("udp4").on("message", (line) => console.log(String(line))).bind(514, "127.0.0.1")`;
      const server = cluster.spawn("host1", [process.execPath, "-e", listen]);
      t.teardown(() => void server.kill());
      let received = "";
      server.stdout!.on("data", (data) => {
        received += data;
      });
      const guide = readFileSync(join(BUILD, "../docs/containers.md"), "utf8");
      const command = `${/^tsctl service update --log-driver[^`]*(?= site$)/m.exec(guide)![0]} web`;
      const { status, output } = runSuggested(cluster, `${command.replace("LOG-SERVER", "127.0.0.1")} --detach`);
      t.is(status, 0, output);
      await cluster.until("the server gets the line", () => /web\.1\.\w+.*no database/.test(received));
    },
    problem: /^service web: .*exits with status 3/,
    command: /^tsctl /,
    async helps(_command, cluster, t) {
      await cluster.until("why has the line too", () => cluster.control(["why", "web"]).includes("| no database"));
      t.notRegex(cluster.outcome(["service", "logs", "web"]).stderr, /cannot be read/);
    },
  },
];

const IMAGE = makeImage({ tags: ["shop:1"] });

testFaults("cr", { hosts: HOSTS, engines: {}, timeoutMs: 120_000 }, FAULTS, ({ engines }) => engines.load(IMAGE));
