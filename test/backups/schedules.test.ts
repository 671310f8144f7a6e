/** Uses scheduled jobs on three real managers, through tsctl, a Compose file and the docker CLI. Needs root. */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { tasks, withCluster } from "../cluster/with-cluster.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";

const HOSTS = ["host1", "host2", "host3"];
const METRICS = "127.0.0.1:9323";
const OFTEN = "*/2 * * * * *";
/** A schedule whose next time is months away. */
const rarely = () => `0 3 1 ${((new Date().getUTCMonth() + 6) % 12) + 1} *`;

interface Run {
  readonly run: number | null;
  readonly status: string;
  readonly scheduled: string | null;
  readonly tasks: readonly string[];
}

class User {
  /** The manager that is asked. */
  host = "host1";

  constructor(
    readonly t: ExecutionContext,
    readonly cluster: Cluster,
  ) {}

  /** Runs a command that has to end with this status. @returns all that it prints */
  tsctl(words: string, rest: readonly string[] = [], expected = 0): string {
    const { status, stdout, stderr } = this.cluster.outcome([...words.split(" "), ...rest], this.host);
    this.t.is(status, expected, `${words}: ${stderr}`);
    return stdout + stderr;
  }

  create(name: string, schedule: string, script: string, ...flags: readonly string[]): string {
    const rest = [...flags, "--schedule", schedule, "--", "sh", "-c", script];
    return this.tsctl(`service create --name ${name} --mode replicated-job --restart-condition none`, rest);
  }

  runs(job: string): readonly Run[] {
    return JSON.parse(this.cluster.control(["job", "runs", job, "--format", "json"], this.host));
  }

  succeeded(job: string): readonly Run[] {
    return this.runs(job).filter(({ status }) => status === "succeeded");
  }

  untilSucceeded(job: string, count: number): Promise<void> {
    return this.cluster.until(`${job} has succeeded ${count} times`, () => this.succeeded(job).length >= count);
  }

  nextRun(job: string): string | undefined {
    const lines = this.cluster.control(["job", "ls", "--format", "{{.Name}} {{.NextRun}}"], this.host).split("\n");
    return lines.find((line) => line.startsWith(`${job} `))?.slice(job.length + 1);
  }
}

test("jobs run on their schedules, whichever client creates them, and once for each time when the leader dies", async (t) => {
  await withCluster(
    t,
    "sj",
    { hosts: HOSTS, managers: HOSTS, daemonArguments: ["--metrics-addr", METRICS] },
    async (cluster) => {
      const user = new User(t, cluster);
      const env = { PATH: process.env.PATH, DOCKER_HOST: `unix://${localSockets(cluster.socket).docker}` };
      const docker = new DockerCliUser(t, { ...env, DOCKER_CONFIG: cluster.directory });
      await byHand(user);
      await byComposeFile(user);
      await byDocker(user, docker);
      await byCronjobLabels(user);
      await hanging(user);
      await throughElection(user);
    },
  );
});

async function byHand(user: User): Promise<void> {
  const { t, cluster } = user;
  const bad = ["--schedule", "61 3 * * *", "--", "true"];
  t.regex(user.tsctl("service create --mode replicated-job", bad, 1), /minute "61": .*out of range/);
  const created = user.create(
    "report",
    rarely(),
    'echo "$WORD"; exit $CODE',
    "--time-zone",
    "Asia/Tokyo",
    "-e",
    "WORD=one",
  );
  t.regex(created, /no run was started; the next is at \S+T18:00:00Z/);
  t.regex(user.tsctl("service ls"), / 0\/0 \(scheduled\) /);
  t.regex(user.tsctl("job logs report", [], 1), /has not run yet/);
  t.regex(user.tsctl("job run report"), /^1\n.*run 1 succeeded/s);
  user.tsctl("service update report --env-add WORD=two --env-add CODE=3");
  user.tsctl("service scale report=1");
  t.is(tasks(cluster, "report").length, 1);
  t.regex(user.tsctl("job run report", [], 1), /\n {2}two\n.*run 2 of job report failed: .*non-zero exit \(3\)/s);
  t.is(user.tsctl("job logs --raw report"), "two\n");
  t.is(user.tsctl("job logs --raw report 1"), "one\n");
  t.regex(user.tsctl("job runs report"), /\n2 +\S+Z +failed .*\n1 +\S+Z +succeeded +\S+s +started by hand\n$/);
  t.regex(user.tsctl("job ls"), /Asia\/Tokyo .* failed\nreport: run 2 failed/);
  t.regex(cluster.outcome(["why"]).stdout, /its last run failed.*status 3.*tsctl job logs report 2/s);
  const metrics = cluster.run("host1", ["curl", "--silent", "--fail", `http://${METRICS}/metrics`]);
  t.regex(metrics, /^tswarm_job_failed\{service="report"\} 1$/m);
  t.regex(metrics, /^tswarm_job_last_success_timestamp_seconds\{service="report"\} \d{10}/m);
  user.tsctl("service update report --env-rm CODE");
  user.tsctl("job run report");
  t.regex(user.tsctl("why report"), /its next run is at/);
  t.notRegex(user.tsctl("why"), /report/);

  user.tsctl("job pause report");
  t.regex(user.tsctl("service inspect --pretty report"), /Next run: +paused\n/);
  t.regex(user.tsctl("service rollback report"), /was paused, and this change resumes it/);
  t.regex(user.tsctl("service update report --schedule", [""]), /no longer has a schedule/);
  t.regex(user.tsctl("job pause report", [], 1), /has no schedule/);
  t.is(tasks(cluster, "report").length, 3);
  user.tsctl("service rm report");
}

async function byComposeFile(user: User): Promise<void> {
  const { t, cluster } = user;
  const file = join(cluster.directory, "compose.yaml");
  const write = (schedule: string, word: string) => {
    const deploy = { mode: "replicated-job", labels: { "tswarm.schedule": schedule, "tswarm.schedule.keep": "100" } };
    const services = {
      tick: { "x-tswarm-process": true, command: ["echo", word], deploy },
      web: { "x-tswarm-process": true, command: ["sleep", "1000000"], depends_on: ["tick"] },
    };
    writeFileSync(file, JSON.stringify({ services }));
  };
  write(rarely(), "one");
  t.regex(user.tsctl(`stack deploy -c ${file} shop`), /tick: the job runs on its schedule.*has converged/s);
  user.tsctl("job pause shop_tick");
  user.tsctl(`stack diff --exit-code -c ${file} shop`);
  write(OFTEN, "two");
  t.regex(user.tsctl(`stack diff -c ${file} shop`), /update service shop_tick: no run is started/);
  t.regex(user.tsctl(`stack deploy -c ${file} shop`), /job shop_tick stays paused/);
  t.is(user.nextRun("shop_tick"), "paused");
  t.deepEqual(user.runs("shop_tick"), []);
  user.tsctl("job resume shop_tick");
  await user.untilSucceeded("shop_tick", 2);
  t.is(user.tsctl(`job logs --raw shop_tick ${user.succeeded("shop_tick")[0]!.run}`), "two\n");
  user.tsctl("stack rm shop");
}

/** No container starts, so the hosts need no engine. Without --detach, docker waits for the tasks of a job. */
async function byDocker(user: User, docker: DockerCliUser): Promise<void> {
  const { t, cluster } = user;
  const label = ["--label", `tswarm.schedule=${rarely()}`, "app:1"];
  for (const mode of ["replicated-job", "global-job"]) {
    await docker.docker(`service create --no-resolve-image --name ${mode} --mode ${mode}`, { rest: label });
    await docker.docker(`service update --no-resolve-image --env-add A=1 ${mode}`);
    await docker.docker(`service rollback ${mode}`);
    t.regex(await docker.docker(`service inspect --pretty ${mode}`), /tswarm\.schedule=/);
    t.deepEqual(tasks(cluster, mode), []);
    await docker.docker(`service rm ${mode}`);
  }
  const file = join(cluster.directory, "stack.yaml");
  const deploy = { mode: "replicated-job", labels: { "tswarm.schedule": rarely() } };
  writeFileSync(file, JSON.stringify({ version: "3.8", services: { job: { image: "app:1", deploy } } }));
  const command = `stack deploy --resolve-image never -c ${file} plain`;
  await docker.docker(command);
  user.tsctl("job pause plain_job");
  t.regex(await docker.warnings(command), /job plain_job was paused, and this change resumes it/);
  t.deepEqual(user.runs("plain_job"), []);
  await docker.docker("stack rm plain");
}

async function byCronjobLabels(user: User): Promise<void> {
  const { t, cluster } = user;
  const labels = ["enable=true", `schedule=${OFTEN}`, "skip-running=true"].flatMap((one) => [
    "-l",
    `swarm.cronjob.${one}`,
  ]);
  user.tsctl("service create --name old --replicas 0 --restart-condition none --schedule-keep 100", [
    ...labels,
    "--",
    "echo",
    "old",
  ]);
  user.create("witness", OFTEN, "true");
  await user.untilSucceeded("witness", 2);
  user.tsctl("service rm witness");
  t.deepEqual(tasks(cluster, "old"), []);
  t.is(user.tsctl("job cronjob-labels"), "off\n");
  t.regex(user.tsctl("job run old", [], 1), /has no schedule/);

  t.is(user.tsctl("job cronjob-labels on --time-zone Europe/Berlin"), "on, in the time zone Europe/Berlin\n");
  await user.untilSucceeded("old", 2);
  t.is(user.tsctl(`job logs --raw old ${user.succeeded("old")[0]!.run}`), "old\n");
  t.regex(user.tsctl("service update old --label-add swarm.cronjob.enable=false"), /is paused/);
  t.is(user.nextRun("old"), "paused");
  t.regex(user.tsctl("job resume old", [], 1), /swarm\.cronjob\.enable/);
  user.tsctl("job cronjob-labels off");
  user.tsctl("service rm old");
}

/** The job waits for a lock that another process holds. */
async function hanging(user: User): Promise<void> {
  const { t, cluster } = user;
  const lock = join(cluster.directory, "lock");
  // The processes of each task hold a lock of their own for as long as they live.
  const hasEnded = (number: number) => {
    const [task] = user.runs("stuck").find(({ run }) => run === number)!.tasks;
    return spawnSync("flock", ["--nonblock", `${lock}-${task}`, "true"]).status === 0;
  };
  user.tsctl("service create --name holder --", ["flock", lock, "sleep", "1000000"]);
  const script = `echo waiting; exec flock ${lock}-$ID flock ${lock} true`;
  user.create("stuck", OFTEN, script, "-e", "ID={{.Task.ID}}", "--schedule-keep", "100");
  await cluster.until("why names both remedies", () =>
    /times were skipped.*--schedule-timeout.*tsctl job stop stuck 1/s.test(cluster.outcome(["why", "stuck"]).stdout),
  );
  await cluster.until("the first run waits for the lock", () => !hasEnded(1));
  t.regex(user.tsctl("job stop stuck 99", [], 1), /has no run 99/);
  t.is(user.tsctl("job stop stuck"), "1\n");
  t.true(hasEnded(1));
  t.regex(user.tsctl("job stop stuck 1"), /run 1 has already ended/);
  t.regex(user.tsctl("job runs stuck"), /\n1 +\S+Z +stopped .*stopped by hand/);

  user.tsctl("service update stuck --schedule-timeout 5s");
  await cluster.until("a run has failed", () => user.runs("stuck").some(({ status }) => status === "failed"));
  await cluster.until("its process has ended", () => hasEnded(2));
  const cause = /was stopped at its time limit of 5s/;
  for (const command of ["job ls", "job runs stuck"]) t.regex(user.tsctl(command), cause);
  t.regex(cluster.outcome(["why", "stuck"]).stdout, cause);
  t.regex(user.tsctl("events --since 10m --until 0s"), cause);
  t.regex(user.tsctl("service inspect --pretty stuck"), /Time limit: +5s/);
  t.is(user.tsctl("job logs --raw stuck 2"), "waiting\n");
  user.tsctl("service rm holder");
  await user.untilSucceeded("stuck", 1);
  user.tsctl("service rm stuck");
}

async function throughElection(user: User): Promise<void> {
  const { t, cluster } = user;
  const leader = await cluster.untilLeader();
  user.host = HOSTS.find((host) => host !== leader)!;
  const witness = join(cluster.directory, "runs");
  const gate = join(cluster.directory, "gate");
  const elsewhere = ["--constraint", `node.hostname!=${leader}`];
  user.create("tick", OFTEN, `echo $ID >> ${witness}`, "-e", "ID={{.Task.ID}}", "--schedule-keep", "100", ...elsewhere);
  user.create("long", rarely(), `until [ -e ${gate} ]; do sleep 0.1; done`, ...elsewhere);
  const waiting = cluster.outcomeMeanwhile(["job", "run", "long"], user.host);
  await cluster.until("the long run is under way", () => user.runs("long")[0]?.status === "running");
  t.regex(user.tsctl("job run long", [], 1), /cannot run now/);
  await user.untilSucceeded("tick", 2);
  user.create("limited", rarely(), "exec sleep 1000000", "--schedule-timeout", "5s", ...elsewhere);
  user.tsctl("job run --detach limited");

  // A stopped daemon does not restart its manager, so another one has to lead.
  cluster.killManager(leader);
  await cluster.stopDaemon(leader, "SIGKILL");
  await cluster.until("another manager leads", async () => ![undefined, leader].includes(await cluster.leaderName()));
  await cluster.until("the new leader answers", () => cluster.outcome(["job", "ls"], user.host).status === 0);
  await user.untilSucceeded("tick", user.succeeded("tick").length + 2);
  await cluster.until("the time limit has ended its run", () => user.runs("limited")[0]?.status === "failed");
  writeFileSync(gate, "");
  const { status, stderr } = await waiting;
  t.is(status, 0, stderr);

  user.tsctl("job pause tick");
  await cluster.until("no run is under way", () =>
    user.runs("tick").every(({ status }) => !/running|waiting/.test(status)),
  );
  const runs = user.succeeded("tick");
  t.deepEqual(readFileSync(witness, "utf8").trimEnd().split("\n").sort(), runs.flatMap((run) => run.tasks).sort());
  t.is(new Set(runs.map(({ scheduled }) => scheduled)).size, runs.length);
}
