/** Tests on real engines that a task serves until its successor is ready, and that what happens to it from outside is not held against it. */
import { execFileSync } from "node:child_process";
import { cpus } from "node:os";
import test from "ava";
import { RequestStream } from "../../scripts/demo/request-stream.js";
import { askEngine } from "../../scripts/fabric/engine-api.js";
import { seededContent } from "../chance.js";
import { running, tasks } from "../cluster/with-cluster.js";
import { release, useRegistryCluster } from "./registry-bed.js";

const nextContent = seededContent();
const bed = useRegistryCluster(test, "ho", { hosts: ["host1", "host2"], clients: ["client"] });
const ON_HOST1 = ["--constraint", "node.hostname==host1"];
const QUICK = ["--restart-delay", "1s", "--update-monitor", "1s", "--rollback-monitor", "1s"];

test.serial.afterEach.always(async () => {
  const { cluster, registry } = bed();
  await registry.serve();
  for (const id of cluster.control(["service", "ls", "--quiet"]).split("\n").filter(Boolean))
    cluster.control(["service", "rm", id]);
});

const urlOf = (port: number) => `http://${bed().cluster.host("host1").address}:${port}/`;

function answerAt(port: number): string {
  return bed()
    .cluster.run("client", ["sh", "-c", `curl --silent --max-time 15 ${urlOf(port)} || true`])
    .trim();
}

/** Sends a request about the container of a service's running task to the engine of host1. */
function toContainer(service: string, method: string, rest: string): Promise<string> {
  const { cluster } = bed();
  const { id, slot } = running(cluster, service)[0]!;
  return askEngine(cluster.engines.of("host1").socket, method, `/containers/${service}.${slot}.${id}${rest}`);
}

/** Does something to a service's only task, and waits until another one runs. */
async function replacing(service: string, act: () => Promise<unknown>): Promise<void> {
  const { cluster } = bed();
  const { id } = running(cluster, service)[0]!;
  await act();
  await cluster.until(`task ${id} is replaced`, () => running(cluster, service).some((task) => task.id !== id));
}

test.serial("the old task serves during the pull, on a node whose port, CPUs and volume it holds", async (t) => {
  const { cluster, registry } = bed();
  await registry.push("full:1", release("v1"));
  await registry.push("full:2", release("v2", { "/ballast": nextContent(3_000_000) }));
  const holds = [
    "--publish",
    "mode=host,published=8081,target=80",
    "--reserve-cpu",
    String(cpus().length),
    "--replicas-max-per-node",
    "1",
    "--mount",
    "type=volume,source=data,target=/data",
  ];
  cluster.control([
    "service",
    "create",
    "--name",
    "full",
    ...ON_HOST1,
    ...QUICK,
    ...holds,
    "--image",
    registry.image("full:1"),
  ]);
  const [old] = running(cluster, "full");

  await registry.serve(20_000);
  const update = cluster.controlMeanwhile(["service", "update", "--image", registry.image("full:2"), "full"]);
  await cluster.until("the new task pulls", () =>
    tasks(cluster, "full").some(({ currentState }) => currentState === "preparing"),
  );
  t.deepEqual(
    running(cluster, "full").map(({ id }) => id),
    [old!.id],
  );
  t.is(answerAt(8081), "v1");
  await registry.serve();
  await update;
  t.is(answerAt(8081), "v2");
});

test.serial(
  "an image that cannot be had pauses the update, and the old version serves through retries, a kill and the rollback",
  async (t) => {
    const { cluster, registry } = bed();
    await registry.push("typo:1", release("v1"));
    cluster.control([
      "service",
      "create",
      "--name",
      "typo",
      ...ON_HOST1,
      ...QUICK,
      "--publish",
      "8082:80",
      "--image",
      registry.image("typo:1"),
    ]);
    const ids = () => running(cluster, "typo").map(({ id }) => id);
    const before = ids();
    const requests = new RequestStream(cluster, "client", urlOf(8082), 20);
    t.teardown(() => requests.stop());

    // A registry that answers would have the tag refused before the update begins.
    await registry.stop();
    const mistype = () => cluster.outcomeMeanwhile(["service", "update", "--image", registry.image("typo:l"), "typo"]);
    const { status, stderr } = await mistype();
    t.is(status, 1);
    t.regex(stderr, /the update of service typo failed and is paused/);
    await cluster.until(
      "the new task was retried",
      () => tasks(cluster, "typo").filter(({ currentState }) => currentState === "rejected").length >= 3,
    );
    await cluster.controlMeanwhile(["service", "rollback", "typo"]);
    t.deepEqual(ids(), before);
    t.true(requests.results.length > 0);
    t.deepEqual(requests.failed, []);

    t.is((await mistype()).status, 1);
    await replacing("typo", () => toContainer("typo", "POST", "/kill"));
    t.is(answerAt(8082), "v1");
  },
);

test.serial("a drain of a start-first service fails no request", async (t) => {
  const { cluster, registry } = bed();
  await registry.push("moving:1", release("v1"));
  const availability = (word: string, host: string) =>
    cluster.controlMeanwhile(["node", "update", "--availability", word, host]);
  await availability("pause", "host1");
  const slow = ["sh", "-c", "trap exit TERM; sleep 1; httpd -f -h /www & wait"];
  cluster.control([
    "service",
    "create",
    "--name",
    "moving",
    "--update-order",
    "start-first",
    "--publish",
    "8083:80",
    "--image",
    registry.image("moving:1"),
    "--",
    ...slow,
  ]);
  await availability("active", "host1");
  const requests = new RequestStream(cluster, "client", urlOf(8083), 20);
  await cluster.until("requests are sent", () => requests.results.length > 0);
  await availability("drain", "host2");
  await cluster.until("host2 is empty", () =>
    tasks(cluster, "moving").some(({ node, currentState }) => node === "host2" && currentState === "shutdown"),
  );
  await requests.stop();
  t.deepEqual(
    running(cluster, "moving").map(({ node }) => node),
    ["host1"],
  );
  t.deepEqual(requests.failed, []);
});

test.serial(
  "ends from outside use no restart attempts, and service ps says when failures have used them up",
  async (t) => {
    const { cluster, registry } = bed();
    await registry.push("tough:1", release("v1"));
    cluster.control([
      "service",
      "create",
      "--name",
      "tough",
      ...ON_HOST1,
      ...QUICK,
      "--restart-max-attempts",
      "1",
      "--image",
      registry.image("tough:1"),
    ]);
    await replacing("tough", () => cluster.engines.of("host1").restart());
    await replacing("tough", () => toContainer("tough", "POST", "/kill"));
    await replacing("tough", () => toContainer("tough", "POST", "/stop"));
    await replacing("tough", () => toContainer("tough", "DELETE", "?force=1"));

    await replacing("tough", () =>
      cluster.controlMeanwhile(["service", "update", "--detach", "--force", "--update-monitor", "1h", "tough"]),
    );
    await replacing("tough", () => toContainer("tough", "POST", "/kill"));
    t.regex(cluster.control(["service", "inspect", "--format", "json", "tough"]), /update in progress/);

    cluster.control([
      "service",
      "create",
      "--detach",
      "--name",
      "frail",
      ...QUICK,
      "--restart-max-attempts",
      "2",
      "--image",
      registry.image("tough:1"),
      "--",
      "sh",
      "-c",
      "exit 3",
    ]);
    const usedUp = "not restarted: its 2 restart attempts are used up (task: non-zero exit (3))";
    await cluster.until("the slot is given up", () => tasks(cluster, "frail").some(({ error }) => error === usedUp));
    const listed = execFileSync("docker", ["service", "ps", "--no-trunc", "frail"], {
      env: bed().dockerEnvironment(),
      encoding: "utf8",
    });
    t.true(listed.includes(usedUp), listed);
    t.log(cluster.control(["service", "ps", "frail"]));
  },
);
