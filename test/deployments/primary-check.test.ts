/** Unhealthy containers that keep running and a primary that moves, from a Compose file to the answers that a client gets. */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { askEngine } from "../../scripts/fabric/engine-api.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { answersAt, STEADY_LEADER, type TaskRow } from "../cluster/with-cluster.js";

const HOSTS = ["host1", "host2"];
const DB = {
  image: "db:1",
  pull_policy: "never",
  init: true,
  command: ["sh", "-c", "mkdir /www; echo db.$$SLOT >/www/index.html; exec httpd -f -p 80 -h /www"],
  environment: { SLOT: "{{.Task.Slot}}" },
  ports: ["8080:80"],
  healthcheck: { test: "[ ! -e /out/ill$$SLOT ] || { echo no quorum; exit 1; }", interval: "300ms", retries: 2 },
  labels: { "com.tswarm.on-unhealthy": "no-traffic", "com.tswarm.primary-check": "[ -e /out/primary$$SLOT ]" },
  deploy: { replicas: 2, update_config: { monitor: "100ms" } },
};

let cluster: Cluster;
let folder: string;
let first: readonly Row[];

interface Row extends TaskRow {
  readonly role: string;
  readonly since: string;
}

const add = (name: string) => writeFileSync(join(folder, name), "");
const remove = (name: string) => rmSync(join(folder, name));
const answers = (host = "host1") => answersAt(cluster, cluster.host(host).address).join();
const untilAnswers = (name: string) =>
  cluster.until(`only ${name} answers`, () => HOSTS.every((host) => answers(host) === name));
const untilRoles = (roles: string) =>
  cluster.until(`the roles are ${roles}`, async () => (await rows()).map(({ role }) => role).join() === roles);
const untilWhy = (pattern: RegExp) =>
  cluster.until(`why says ${pattern}`, async () =>
    pattern.test((await cluster.outcomeMeanwhile(["why", "shop_db"])).stdout.replace(/\s+/g, " ")),
  );

async function rows(): Promise<readonly Row[]> {
  return JSON.parse(await cluster.controlMeanwhile(["service", "ps", "shop_db", "--format", "json"])) as Row[];
}

test.before(async (t) => {
  t.timeout(600_000);
  const tag = `rd${process.pid % 10000}`;
  cluster = await Cluster.start({
    hosts: HOSTS,
    clients: ["client"],
    engines: {},
    daemonArguments: STEADY_LEADER,
    tag,
  });
  await cluster.engines.load(makeImage({ tags: ["db:1"] }));
  folder = join(cluster.directory, "out");
  mkdirSync(folder);
});
test.after.always(() => cluster?.remove());

test.serial("a task that starts unhealthy is waited for, and standbys count as running without traffic", async (t) => {
  const file = join(cluster.directory, "compose.json");
  writeFileSync(file, JSON.stringify({ services: { db: { ...DB, volumes: [`${folder}:/out`] } } }));
  add("ill2");
  const deployment = cluster.outcomeMeanwhile(["stack", "deploy", "-c", file, "shop"]);
  await cluster.until("an engine has found a container unhealthy", async () => {
    const lists = HOSTS.map((host) => askEngine(cluster.engines.of(host).socket, "GET", "/containers/json"));
    return (await Promise.all(lists)).join().includes("(unhealthy)");
  });
  t.like((await rows())[1], { currentState: "starting" });
  remove("ill2");
  t.like(await deployment, { status: 0 });
  first = await rows();
  t.like(first, [{ role: "standby" }, { role: "standby" }]);
  t.notRegex(answers(), /db\./);
  await untilWhy(/none is the primary/);
});

test.serial("the port follows the primary", async (t) => {
  add("primary1");
  await untilAnswers("db.1");
  remove("primary1");
  add("primary2");
  const beganMs = performance.now();
  await untilAnswers("db.2");
  t.log(`the port followed after ${Math.round(performance.now() - beganMs)} ms`);
  await untilRoles("standby,primary");
  t.regex(cluster.control(["service", "ps", "shop_db"]), /ROLE.*\n.* standby\s.*\n?.* primary\s/);
  t.regex(await cluster.controlMeanwhile(["why", "shop_db"]), /Nothing is wrong.*passes in shop_db\.2/s);
});

test.serial("an unhealthy primary gets no traffic, also while its agent restarts, and returns", async (t) => {
  add("ill2");
  await untilRoles("standby,unhealthy");
  await untilWhy(/1 is unhealthy.*no quorum/);
  const { node } = first[1]!;
  await cluster.stopDaemon(node, "SIGKILL");
  let isBack = false;
  const restart = cluster.startDaemon(node).then(() => cluster.untilReady());
  void restart.finally(() => (isBack = true));
  await cluster.until("the agent is back", () => {
    for (const host of HOSTS) t.notRegex(answers(host), /db\./);
    return isBack;
  });
  await restart;
  await untilRoles("standby,unhealthy");
  remove("ill2");
  await untilAnswers("db.2");
  await untilRoles("standby,primary");
  t.like(
    await rows(),
    first.map(({ id, since }) => ({ id, since, error: "" })),
  );
});
