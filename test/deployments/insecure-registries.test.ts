/** Tests the cluster's images on a node whose engine gets a list of insecure registries while the node runs. The tests build on each other. */
import { readFileSync, writeFileSync } from "node:fs";
import test from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { askEngine } from "../../scripts/fabric/engine-api.js";
import { imageParts } from "../../scripts/fabric/image.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { openChannel } from "../../src/rpc/client-call.js";
import { grpcTarget, skipVerifyCredentials } from "../../src/security/transport.js";
import { Pusher, testImage } from "../manager/cluster-images/pusher.js";
import { release } from "./registry-bed.js";

const HOST = "host1";
const KEY = "insecure-registries";
const LOOPBACK = "127.0.0.0/8";
const LAN = "registry.lan:5000";

let cluster: Cluster;
let user: Pusher;

test.before(async (t) => {
  t.timeout(600_000);
  cluster = await Cluster.start({ tag: `ir${process.pid % 10_000}`, hosts: [HOST], engines: {} });
  user = new Pusher(openChannel(grpcTarget(cluster.socketOf(HOST)), skipVerifyCredentials()));
});
test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster.logs());
});
test.after.always(async () => {
  user?.client.close();
  await cluster?.remove();
});

function settings(): Readonly<Record<string, unknown>> {
  return JSON.parse(readFileSync(cluster.engines.of(HOST).configFile, "utf8"));
}

/** Restarts the engine with a list, as an upgrade does. @returns whether the engine then refuses the loopback interface */
async function restartWith(list: readonly string[]): Promise<boolean> {
  const engine = cluster.engines.of(HOST);
  writeFileSync(engine.configFile, JSON.stringify({ ...settings(), [KEY]: list }));
  await engine.restart();
  const { RegistryConfig: config } = JSON.parse(await askEngine(engine.socket, "GET", "/info"));
  return !config.InsecureRegistryCIDRs?.includes(LOOPBACK);
}

async function deploy(name: string): Promise<void> {
  const { layers, description } = imageParts(release(name));
  const image = testImage(`${name}:1`, [description, ...layers], JSON.parse(description).architecture);
  await user.push(image);
  cluster.control(["service", "create", "-d", "--name", name, "--image", image.name]);
}

function untilRuns(name: string): Promise<void> {
  return cluster.until(`${name} runs`, () => cluster.runningTasks(name) === 1);
}

for (const list of [[], [LAN]]) {
  test.serial(`an image arrives with the list [${list}], which changes only if the engine needs that`, async (t) => {
    const refuses = await restartWith(list);
    const before = settings();
    await deploy(`web${list.length}`);
    await untilRuns(`web${list.length}`);
    t.deepEqual(settings(), { ...before, [KEY]: refuses ? [...list, LOOPBACK] : list });
  });
}

test.serial("with the set-up switched off, nothing is changed, and the advice of why works", async (t) => {
  await cluster.stopDaemon(HOST);
  process.env.TSWARM_ENGINE_SETUP = "no";
  await cluster.startDaemon(HOST).finally(() => delete process.env.TSWARM_ENGINE_SETUP);
  await cluster.untilReady();
  const refuses = await restartWith([LAN]);
  const why = (...target: readonly string[]) => oneLine(cluster.outcome(["why", ...target]).stdout);
  if (refuses) await cluster.until("why warns before a task fails", () => why().includes(KEY));
  await deploy("late");
  if (refuses) await cluster.until("why explains the service", () => why("late").includes(KEY));
  t.log(cluster.outcome(["why"]).stdout);
  t.deepEqual(settings()[KEY], [LAN]);
  const engine = cluster.engines.of(HOST);
  writeFileSync(engine.configFile, JSON.stringify({ ...settings(), [KEY]: [LAN, LOOPBACK] }));
  engine.reload();
  await untilRuns("late");
  await cluster.until("the warning has ended", () => !why().includes("cannot pull the cluster's images"));
});
