/**
 * Tests `node retire --restore` on real nodes with engines, restic and PostgreSQL, for projects that were taken over
 * from the real Compose. Each host has a file system of its own at the projects' path.
 */

import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { dockerToolsEnvironment } from "../../scripts/fabric/docker-tools.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { directoryVolumeName } from "../../src/model/volumes/volume-directories.js";
import { DockerCliUser } from "../engine-api/docker-cli-user.js";
import { postgresImage } from "../https/application/images.js";
import { running, STEADY_LEADER } from "./with-cluster.js";

const IDLE = { image: "app:1", command: "sleep 1000000", stop_signal: "SIGKILL", restart: "always" };
const SHOP = {
  services: {
    db: {
      image: "postgres:15",
      restart: "always",
      environment: { POSTGRES_PASSWORD: "secret" },
      volumes: ["data:/var/lib/postgresql/data"],
      healthcheck: { test: "pg_isready -h 127.0.0.1", interval: "1s", retries: 200 },
    },
    web: {
      ...IDLE,
      depends_on: { db: { condition: "service_healthy" } },
      volumes: ["./uploads:/uploads", "./settings.json:/settings.json"],
    },
    worker: IDLE,
  },
  volumes: { data: {} },
};
/** Only its volume `posts` is backed up. */
const BLOG = {
  services: {
    pages: { ...IDLE, volumes: ["posts:/posts"] },
    search: { ...IDLE, volumes: ["index:/index"] },
    admin: { ...IDLE, volumes: ["./users.txt:/users.txt"] },
  },
  volumes: { posts: {}, index: {} },
};
const HOSTS = ["host1", "host2", "host3"];

let cluster: Cluster;

const pathOf = (name: string): string => join(cluster.directory, name);
const nodesOf = (service: string): string[] => running(cluster, service).map(({ node }) => node);
const upLine = (project: string): string => `up -f ${pathOf(`laptop/${project}/compose.yaml`)} --verify 0s`;

async function tsctl(t: ExecutionContext, wanted: number, line: string, ...more: string[]): Promise<string> {
  t.timeout(600_000);
  const { status, stdout, stderr } = await cluster.outcomeMeanwhile([...line.split(" "), ...more]);
  if (!line.startsWith("exec")) t.log(`$ tsctl ${line}\n${stdout}${stderr}`);
  if (status !== wanted) throw new Error(`tsctl ${line} has ended with ${status}:\n${stdout}${stderr}`);
  return (stdout + oneLine(stderr)).replace(/\s+/g, " ").trim();
}

const inTask = (t: ExecutionContext, service: string, script: string): Promise<string> =>
  tsctl(t, 0, `exec ${service} -- sh -c`, script);
const sql = (t: ExecutionContext, text: string): Promise<string> =>
  tsctl(t, 0, "exec shop_db -- psql -U postgres -Atc", text);

/** Runs tsctl on a terminal, and answers its questions in turn. @returns the screen */
async function onTerminal(t: ExecutionContext, line: string, answers: string[]): Promise<string> {
  const MAIN = join(BUILD, "src/cli/main.js");
  const env = { PATH: process.env.PATH, SWARM_SOCKET: cluster.socket, NODE: process.execPath, MAIN };
  const terminal = spawn("script", ["-qec", `stty cols 80; "$NODE" "$MAIN" ${line}`, "/dev/null"], { env });
  let shown = "";
  terminal.stdout.on("data", (text) => {
    shown += text;
    if (shown.endsWith("[y/N] ")) terminal.stdin.write(`${answers.shift() ?? ""}\n`);
  });
  await once(terminal, "close");
  t.log(shown);
  t.deepEqual(answers, []);
  return shown;
}

function dockerOf(t: ExecutionContext, host: string): DockerCliUser {
  return new DockerCliUser(t, dockerToolsEnvironment(cluster.engines.of(host).socket, pathOf("home")));
}

/** Starts a project under Compose on a host, and takes it over from another checkout. */
async function takeOver(t: ExecutionContext, host: string, name: string, project: object, file: string): Promise<void> {
  const content = JSON.stringify({ name, ...project });
  const [laptop, server] = [pathOf(`laptop/${name}`), pathOf(`srv/${name}`)];
  // Compose reads the file outside of the host.
  for (const folder of [laptop, server]) {
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, "compose.yaml"), content);
  }
  writeFileSync(join(laptop, file), "checkout\n");
  cluster.run(host, ["sh", "-ec", `mkdir -p ${server}/uploads; echo checkout >${server}/${file}`]);
  await dockerOf(t, host).docker(`compose -f ${server}/compose.yaml up -d`);
  await tsctl(t, 0, `${upLine(name)} --take-over`);
}

async function untilSilent(host: string): Promise<void> {
  const advises = async () => (await cluster.outcomeMeanwhile(["why", host])).stdout.replace(/\s+/g, " ");
  const step = new RegExp(`Next step(?: for the .*)?: tsctl node retire --restore ${host}`);
  await cluster.until(`why advises the retirement of ${host}`, async () => step.test(await advises()));
}

test.before(async (t) => {
  t.timeout(600_000);
  const tag = `rr${process.pid % 10_000}`;
  cluster = await Cluster.start({ tag, hosts: HOSTS, engines: {}, timeoutMs: 60_000, daemonArguments: STEADY_LEADER });
  for (const folder of ["srv", "backups"]) mkdirSync(pathOf(folder));
  for (const host of HOSTS) {
    mkdirSync(pathOf(`disk-${host}`));
    cluster.run(host, ["mount", "--bind", pathOf(`disk-${host}`), pathOf("srv")]);
  }
  writeFileSync(pathOf("key"), randomBytes(32).toString("hex"));
  await tsctl(t, 0, "secret create key", pathOf("key"));
  await tsctl(t, 0, "backup-target create nas --no-nightly --password-secret key --repository", pathOf("backups"));
  await cluster.engines.load(makeImage({ tags: ["app:1"] }));
  const postgres = postgresImage("postgres:15");
  for (const host of ["host1", "host2"]) await cluster.engines.of(host).load(postgres);
  await tsctl(t, 0, "node update --availability pause host3");
});

test.after.always(() => cluster?.remove());

test.serial("one command brings back a project with a database, a folder and a single file", async (t) => {
  await takeOver(t, "host2", "shop", SHOP, "settings.json");
  await sql(t, "CREATE TABLE orders AS SELECT generate_series(1, 25) AS id");
  await inTask(t, "shop_web", "echo photo >/uploads/a; echo edited >/settings.json");
  const paths = ["uploads", "settings.json"].map((name) => pathOf(`srv/shop/${name}`));
  for (const volume of ["shop_data", ...paths.map(directoryVolumeName)]) await tsctl(t, 0, "backup create", volume);
  await cluster.until("the database is back", () => nodesOf("shop_db").length + nodesOf("shop_web").length === 2);
  await sql(t, "INSERT INTO orders VALUES (26)");
  await inTask(t, "shop_web", "echo later >/uploads/b");
  t.regex(await tsctl(t, 1, "node retire --restore --yes host2"), /nothing was changed: host2 is not down/);

  await cluster.stopDaemon("host2", "SIGKILL");
  await cluster.until("host2 is down", () => /host2 +Down/.test(cluster.control(["node", "ls"])));
  t.regex(
    await tsctl(t, 1, "node retire --restore --yes host2"),
    /host2 is down, but its host still answers on the network/,
  );

  await cluster.powerOff("host2");
  await untilSilent("host2");
  t.regex(await tsctl(t, 1, upLine("shop")), /would wait for node host2, .*"tsctl node retire --restore host2"/);
  t.regex(await tsctl(t, 1, "node retire host2"), /run "tsctl node retire --restore host2"/);
  t.regex(
    await tsctl(t, 2, "backup restore shop_data"),
    /to shop_data on host1 .*a constraint ties it to .*, run "tsctl node retire/,
  );
  const plan = await tsctl(t, 0, "node retire --restore --dry-run host2");
  for (const name of ["shop_data", ...paths]) t.true(plan.includes(`${name}: restored on host1 from a backup that is`));
  t.regex(await tsctl(t, 2, "node retire --restore host2"), /Make sure that host2 is switched off.*add --yes/);
  t.false(["shop_db", "shop_web", "shop_worker"].flatMap(nodesOf).includes("host1"));

  const sinceMs = Date.now();
  await tsctl(t, 0, "node retire --restore --yes host2");
  t.log(`the project served again after ${Date.now() - sinceMs} ms`);
  t.is(await sql(t, "SELECT count(*) FROM orders"), "25");
  t.is(await inTask(t, "shop_web", "cat /uploads/* /settings.json"), "photo edited");
  t.deepEqual(["shop_db", "shop_web", "shop_worker"].flatMap(nodesOf), ["host1", "host1", "host1"]);

  await tsctl(t, 0, upLine("shop"));
  t.is(await inTask(t, "shop_web", "cat /uploads/* /settings.json"), "photo edited");
});

test.serial("the host that returns neither runs nor deletes its old data", async (t) => {
  t.notRegex(await tsctl(t, 0, "node ls"), /host2/);
  cluster.heal("host2");
  await cluster.engines.of("host2").restart();
  await cluster.startDaemon("host2");
  await cluster.until("it knows of its removal", () => /refuse this node, because it was removed/.test(cluster.logs()));
  const user = dockerOf(t, "host2");
  // A removed node stops nothing, so a task that had started again would stay in this list.
  await user.until("ps --format {{.Names}}", /^$/);
  t.regex(await user.docker("run --rm -v shop_data:/data app:1 cat /data/PG_VERSION"), /^15/);
  t.is(
    cluster.run("host2", ["cat", pathOf("srv/shop/uploads/b"), pathOf("srv/shop/settings.json")]),
    "later\nedited\n",
  );
});

test.serial("what has no backup stays down until its loss is accepted, and the command can be repeated", async (t) => {
  await tsctl(t, 0, "node update --availability active host3");
  await takeOver(t, "host3", "blog", BLOG, "users.txt");
  await tsctl(t, 0, "service update --update-monitor 200ms --constraint-add node.hostname==host3 blog_pages");
  await inTask(t, "blog_pages", "echo hello >/posts/first");
  await inTask(t, "blog_search", "echo words >/index/all");
  await inTask(t, "blog_admin", "echo alice >/users.txt");
  await tsctl(t, 0, "backup create blog_posts");
  await cluster.powerOff("host3");
  await untilSilent("host3");

  const words = ["node", "retire", "--restore", "--yes", "host3"];
  const advice = await tsctl(t, 1, words.join(" "));
  t.notRegex(advice, /--accept-loss (?:blog_posts|NAME)/);
  await tsctl(t, 0, /"tsctl (service update .*? blog_pages)"/.exec(advice)![1]!);

  const interrupt = new AbortController();
  const ended = cluster.controlMeanwhile(words, "host1", interrupt.signal).catch(() => undefined);
  const isBegun = async () =>
    /blog_posts .*(?:restoring|host1)/.test((await cluster.outcomeMeanwhile(["volume", "ls"])).stdout);
  await cluster.until("the restore has begun", isBegun);
  interrupt.abort();
  await ended;

  const file = pathOf("srv/blog/users.txt");
  const refusal = await tsctl(t, 1, words.join(" "));
  t.regex(refusal, /host3 was not removed.* blog_admin, blog_search stay down/);
  t.true(refusal.includes(`--accept-loss blog_index --accept-loss ${file}`));
  t.is(await inTask(t, "blog_pages", "cat /posts/first"), "hello");
  t.false(["blog_admin", "blog_search"].flatMap(nodesOf).includes("host1"));

  t.regex(await onTerminal(t, "node retire --restore host3", ["y", "y", ""]), /nothing was changed/);
  t.false(nodesOf("blog_search").includes("host1"));
  t.regex(await onTerminal(t, "node retire --restore host3", ["y", "n", "y"]), /host3 was not removed/);
  t.is(await inTask(t, "blog_search", "ls /index"), "");

  const accepted = await tsctl(t, 1, `${words.join(" ")} --accept-loss ${file}`);
  t.regex(accepted, /host3 was removed, but not all.* "tsctl up --allow-empty-volumes"$/);
  t.false(nodesOf("blog_admin").includes("host1"));
  t.regex(await tsctl(t, 1, upLine("blog")), /cluster's copy of \S*users\.txt .*--allow-empty-volumes/);
  await tsctl(t, 0, `${upLine("blog")} --allow-empty-volumes`);
  t.is(await inTask(t, "blog_admin", "cat /users.txt"), readFileSync(pathOf("laptop/blog/users.txt"), "utf8").trim());
  t.is(await inTask(t, "blog_pages", "cat /posts/first"), "hello");
});
