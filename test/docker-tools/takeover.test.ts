/** `tsctl up` takes a project over from the real Compose on a worker, from another checkout, while PostgreSQL is written to. Needs root. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { CommitRecord, DATABASE_CLIENT } from "../../scripts/database/commit-record.js";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { dockerToolsEnvironment } from "../../scripts/fabric/docker-tools.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";
import { postgresImage } from "../https/application/images.js";

/** The database is in the anonymous volume of its image. `app` is slow to stop, and notes when it has a second writer. */
const PROJECT = `
name: shop
services:
  db:
    image: postgres:15
    restart: always
    environment: { POSTGRES_PASSWORD: secret }
    ports: ["5432:5432"]
    healthcheck: { test: pg_isready -h 127.0.0.1, interval: 1s, retries: 100 }
  app:
    image: app:1
    restart: on-failure:7
    depends_on: { db: { condition: service_healthy } }
    volumes: [./uploads:/uploads, lock:/lock]
    command:
      - sh
      - -c
      - |
        trap 'sleep 2; rmdir /lock/held; exit' TERM
        mkdir /lock/held || echo second writer >>/uploads/starts
        cat /version >>/uploads/starts
        sleep 100000 & wait
  built:
    build: .
    command: sleep 100000
    stop_signal: SIGKILL
volumes: { lock: {} }
`;
const EXTRAS = {
  failing: '{ image: app:1, command: "false", restart: always, depends_on: [app] }',
  crashing: `{ image: app:1, command: "sh -c 'sleep 3; exit 1'", restart: always }`,
  unplaceable: "{ image: app:1, deploy: { placement: { constraints: [node.labels.gpu==yes] } } }",
};
const AS_BEFORE = "true always:0\ntrue on-failure:7";
const TAKEN = "false no:0\nfalse no:0";

let cluster: Cluster;
let record: CommitRecord;
let ownRestartMs: number;

const pathOf = (name: string) => join(cluster.directory, name);
const appImage = (version: string) =>
  makeImage({ tags: ["app:1", "shop-built:latest"], files: { "/version": `${version}\n` } });
const argsOf = (command: string, ...more: string[]) => [command, "-f", pathOf("laptop/compose.yaml"), ...more];
const starts = () => readFileSync(pathOf("server/uploads/starts"), "utf8");

function dockerOf(t: ExecutionContext, socket = cluster.engines.of("host2").socket): DockerCliUser {
  t.timeout(300_000);
  const env = { ...dockerToolsEnvironment(socket, pathOf("home")), COMPOSE_FILE: pathOf("server/compose.yaml") };
  return new DockerCliUser(t, env);
}

function states(t: ExecutionContext): Promise<string> {
  const format =
    "{{.State.Running}} {{.HostConfig.RestartPolicy.Name}}:{{.HostConfig.RestartPolicy.MaximumRetryCount}}";
  return dockerOf(t).docker("inspect shop-db-1 shop-app-1 -f", { rest: [format] });
}

async function tsctl(t: ExecutionContext, wanted: number, command: string, ...more: string[]): Promise<string> {
  t.timeout(300_000);
  const { status, stdout, stderr } = await cluster.outcomeMeanwhile(argsOf(command, ...more));
  t.log(stdout + stderr);
  t.is(status, wanted);
  return stdout + stderr;
}

/** Sends the signal while the containers are being stopped. */
async function breakTakeover(t: ExecutionContext, signal: NodeJS.Signals): Promise<void> {
  const child = spawn(
    process.execPath,
    [join(BUILD, "src/cli/main.js"), "-s", cluster.socket, ...argsOf("up", "--take-over")],
    {
      stdio: "ignore",
    },
  );
  const ended = once(child, "exit");
  await dockerOf(t).until("inspect -f {{.HostConfig.RestartPolicy.Name}} shop-db-1", /^no$/m);
  child.kill(signal);
  await ended;
}

async function checkData(t: ExecutionContext): Promise<void> {
  const sinceMs = Date.now();
  await cluster.until("a commit", () => (record.commits.at(-1)?.atMs ?? 0) > sinceMs);
  t.deepEqual(await record.lost(), []);
  t.notRegex(starts(), /second writer/);
}

test.before(async (t) => {
  t.timeout(300_000);
  const hosts = ["host1", "host2"];
  cluster = await Cluster.start({ tag: `to${process.pid % 10_000}`, hosts, clients: [DATABASE_CLIENT], engines: {} });
  for (const folder of ["server", "laptop"]) {
    mkdirSync(pathOf(folder));
    writeFileSync(pathOf(`${folder}/compose.yaml`), PROJECT);
  }
  for (const [name, service] of Object.entries(EXTRAS)) writeFileSync(pathOf(name), `services: { extra: ${service} }`);
  const engine = cluster.engines.of("host2");
  await engine.load(postgresImage("postgres:15"));
  await engine.load(appImage("old"));
  const user = dockerOf(t);
  await user.docker("compose up -d --no-build");
  await engine.load(appImage("new"));
  await dockerOf(t, cluster.engines.of("host1").socket).docker("volume create shop_lock");
  await user.docker("exec shop-db-1 sed -i s/scram-sha-256/trust/ /var/lib/postgresql/data/pg_hba.conf");
  await user.docker("exec shop-db-1 psql -U postgres -c", {
    rest: ["CREATE TABLE commits (id bigint); SELECT pg_reload_conf()"],
  });
  record = new CommitRecord(cluster, 5432, { pauseMs: 100 });
  await checkData(t);
  const sinceMs = Date.now();
  await user.docker("restart shop-db-1");
  await checkData(t);
  ownRestartMs = record.longestGapMs(sinceMs);
});

test.after.always(async () => {
  await record?.stop();
  await cluster?.remove();
});

test.serial("nothing stops without consent, in a dry run, or when a service has no place", async (t) => {
  await dockerOf(t).docker("run -d --name proxy --network shop_default app:1 sleep 1000");
  t.regex(await tsctl(t, 1, "up"), /add --take-over/);
  t.regex(
    await tsctl(t, 0, "up", "--dry-run"),
    /shop-db-1 will stop.*container proxy is on one of the project's networks/s,
  );
  await dockerOf(t).docker("rm -f proxy");
  t.regex(await tsctl(t, 1, "up", "--take-over", "-f", pathOf("unplaceable")), /shop_extra cannot start/);
  t.is(await states(t), AS_BEFORE);
  t.is(starts(), "old\n");
});

test.serial("a stack that does not come up gives way to the containers", async (t) => {
  t.regex(await tsctl(t, 1, "up", "--take-over", "-f", pathOf("failing")), /shop_extra created.*as they were/s);
  t.is(await states(t), AS_BEFORE);
  t.is(cluster.control(["service", "ls", "-q"]), "");
  await checkData(t);
});

test.serial("a program that keeps crashing after three seconds gives way to the containers", async (t) => {
  t.regex(await tsctl(t, 1, "up", "--take-over", "-f", pathOf("crashing")), /failed 3 times.*as they were/s);
  t.is(await states(t), AS_BEFORE);
  await checkData(t);
});

test.serial("Ctrl-C undoes a takeover, and down undoes that of a killed tsctl", async (t) => {
  await breakTakeover(t, "SIGINT");
  t.is(await states(t), AS_BEFORE);
  await breakTakeover(t, "SIGKILL");
  await tsctl(t, 0, "down");
  t.is(await states(t), AS_BEFORE);
  await checkData(t);
});

test.serial("a takeover keeps the images and every commit, and the next up restarts nothing", async (t) => {
  const [sinceMs, before] = [Date.now(), starts()];
  await tsctl(t, 0, "up", "--take-over");
  await checkData(t);
  t.log(`no commit for ${record.longestGapMs(sinceMs)} ms; with docker restart, for ${ownRestartMs} ms`);
  t.is(await states(t), TAKEN);
  t.is(starts(), `${before}old\n`);
  t.is(cluster.control(["exec", "shop_built", "cat", "/version"]), "old\n");
  const running = await dockerOf(t).docker("ps -q");
  await tsctl(t, 0, "up", "--no-build");
  t.is(await dockerOf(t).docker("ps -q"), running);
});

test.serial("a task does not start beside its old container", async (t) => {
  await cluster.controlMeanwhile(["service", "scale", "shop_app=0"]);
  await dockerOf(t).until("ps -q --filter name=shop_app", /^$/);
  await dockerOf(t).until("inspect -f {{.NetworkSettings.Networks}} shop-app-1", /^(?!.*tswarm-runs)map/);
  await dockerOf(t).docker("start shop-app-1");
  await cluster.controlMeanwhile(["service", "scale", "--detach", "shop_app=1"]);
  const tasks = () => cluster.controlMeanwhile(["service", "ps", "--no-trunc", "shop_app"]);
  await cluster.until("the task is refused", async () => (await tasks()).includes("already runs this service"));
  await checkData(t);
});

test.serial("up continues the takeover of a killed tsctl", async (t) => {
  await tsctl(t, 0, "down");
  await dockerOf(t).docker("update --restart always shop-db-1");
  await breakTakeover(t, "SIGKILL");
  t.regex(await tsctl(t, 0, "up"), /unfinished takeover/);
  t.is(await states(t), TAKEN);
  await checkData(t);
});

test.serial("the data outlives the old containers and the stack", async (t) => {
  // This socket shows the stack's network beside Compose's, under the same name.
  await dockerOf(t, localSockets(cluster.socketOf("host2")).docker).docker("compose down");
  t.is(await dockerOf(t).docker("network ls -q --filter name=shop_default"), "");
  await checkData(t);
  await tsctl(t, 0, "down");
  const before = starts();
  writeFileSync(pathOf("laptop/compose.yaml"), PROJECT.replace("build: .", "profiles: [off]\n    image: app:1"));
  await tsctl(t, 0, "up", "--resolve-image", "never");
  await checkData(t);
  t.is(starts(), `${before}new\n`);
});
