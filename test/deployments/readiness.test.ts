/** When containers on two hosts get traffic and are stopped: what they wait for, and what they do not. */
import { once } from "node:events";
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { running, tasks } from "../cluster/with-cluster.js";
import { inTaskOf, virtualIp } from "./request-load.js";

/** An echo server that ends at once on SIGTERM. */
const SERVER = "trap exit TERM; nc -ll -p 80 -e cat & wait";
const IDLE = "trap exit TERM; sleep 1000000 & wait";
/** A timeout that no test outlasts: a task that stops has not waited for it. */
const FOR_EVER = ["--drain-timeout", "1h"];

let cluster: Cluster;

test.before(async (t) => {
  t.timeout(300_000);
  cluster = await Cluster.start({
    tag: `rd${process.pid % 10_000}`,
    hosts: ["host1", "host2"],
    engines: {},
    timeoutMs: 120_000,
  });
  await cluster.engines.load(makeImage({ tags: ["plain:1"] }));
  await cluster.engines.load(makeImage({ tags: ["exposed:1"], config: { ExposedPorts: { "80/tcp": {} } } }));
  cluster.control(["network", "create", "shop"]);
  create("caller", ["--constraint", "node.hostname==host1"], IDLE);
});

test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster.logs());
});

test.after.always(() => cluster?.remove());

function create(name: string, flags: readonly string[], script: string, image = "plain:1"): void {
  const common = ["--quiet", "--verify", "0s", "--no-resolve-image", "--network", "shop", "--image", image];
  cluster.control(["service", "create", "--name", name, ...common, ...flags, "--", "sh", "-c", script]);
}

const update = (name: string, ...flags: readonly string[]) =>
  cluster.control(["service", "update", "-d", ...flags, name]);
const inTask = (task: string, script: string) => cluster.outcome(["exec", task, "--", "sh", "-c", script]);
const listens = (task: string) => inTask(task, "netstat -ltn | grep -q ':80 '").status === 0;
const stateOf = (service: string, taskId: string) =>
  tasks(cluster, service).find(({ id }) => id === taskId)?.currentState;

/** Returns the addresses that the task of `caller` finds for a name. */
function lookUp(name: string): readonly string[] {
  return inTask("caller.1", `nslookup -type=a ${name}`).stdout.match(/\b10\.[\d.]+/g) ?? [];
}

/** Opens a connection to a service's virtual IP and leaves it open, as a pool does. */
async function pooled(t: ExecutionContext, service: string) {
  for (const { id } of running(cluster, service)) await cluster.until(`${service} listens`, () => listens(id));
  const { host, within } = inTaskOf(cluster, "caller");
  const script = `const socket = require("node:net").connect(80, process.argv[1]).on("error", () => {});
    socket.on("close", () => process.exit()).pipe(process.stdout); setInterval(() => socket.write("."), 100);`;
  const client = cluster.spawn(host, [...within, process.execPath, "-e", script, virtualIp(cluster, service)]);
  t.teardown(() => client.kill());
  const closed = once(client, "exit");
  await once(client.stdout!, "data");
  let echoes = 0;
  client.stdout!.on("data", (dots: Buffer) => {
    echoes += dots.length;
  });
  /** Resolves after as many echoes as take this many seconds at least; to false if the connection is closed first. */
  const lasts = async (seconds: number) => {
    const goal = echoes + seconds * 10;
    await cluster.until("the connection echoes", () => echoes >= goal || client.exitCode !== null);
    return client.exitCode === null;
  };
  return { closed, lasts, close: () => client.kill() };
}

/** Waits until a task is told to stop and another one serves. @returns the task's id */
async function replaced(service: string): Promise<string> {
  const { id } = running(cluster, service)[0]!;
  update(service, "--force", "--update-order", "start-first");
  const isReplaced = () => running(cluster, service).length === 1 && running(cluster, service)[0]!.id !== id;
  await cluster.until(`${service} has a new task`, isReplaced);
  return id;
}

const stopped = (service: string, id: string) =>
  cluster.until("the task stops", () => stateOf(service, id) === "shutdown");

test.serial("a task whose image exposes a port runs once it listens", (t) => {
  create("exposed", [], `sleep 2; ${SERVER}`, "exposed:1");
  t.true(listens("exposed.1"));
});

test.serial(
  "a task learns the ports of a virtual IP from a task on another node, and may be slow to listen",
  async (t) => {
    create("learning", ["--constraint", "node.hostname==host1"], `sleep \${DELAY:-0}; ${SERVER}`);
    await cluster.until("the first task listens", () => listens("learning.1"));
    const move = ["--constraint-rm", "node.hostname==host1", "--constraint-add", "node.hostname==host2"];
    update("learning", ...move, "--env-add", "DELAY=7", "--update-order", "start-first");
    const moved = () => running(cluster, "learning").find(({ node }) => node === "host2");
    await cluster.until("the new task runs", () => moved() !== undefined);
    t.true(listens(moved()!.id));
  },
);

test.serial("a task with neither a port nor a health check is not waited for", async (t) => {
  create("worker", [], IDLE);
  await stopped("worker", await replaced("worker"));
  create("mute", [], IDLE, "exposed:1");
  const warning = /mute\.1\.\w+: is not listening on any port after [\d.]+ s; sending it traffic anyway/;
  await cluster.until("a wait in vain is logged", () => warning.test(cluster.logs()));
  t.notRegex(cluster.logs(), /worker\.1\.\w+: is not listening/);
});

test.serial("an old task waits for its last connection, through a restart of its agent", async (t) => {
  create("patient", [...FOR_EVER, "--constraint", "node.hostname==host2"], SERVER);
  const connection = await pooled(t, "patient");
  const id = await replaced("patient");
  t.true(await connection.lasts(2));
  await cluster.stopDaemon("host2");
  await cluster.startDaemon("host2");
  await cluster.until("the agent is back", () => listens(id));
  t.true(await connection.lasts(2));
  connection.close();
  await stopped("patient", id);
});

test.serial("a pooled connection is cut at the drain timeout, whose change applies at once", async (t) => {
  create("pooling", FOR_EVER, SERVER);
  const connection = await pooled(t, "pooling");
  const id = await replaced("pooling");
  t.true(await connection.lasts(2));
  update("pooling", "--label-add", "tswarm.drain-timeout=1s");
  await stopped("pooling", id);
  await connection.closed;
  t.regex(cluster.logs(), /pooling\.1\.\w+: still has connections after the drain timeout of 1 s/);
});

test.serial("the only task does not wait for a pooled connection", async (t) => {
  create("only", FOR_EVER, SERVER);
  const connection = await pooled(t, "only");
  const { id } = running(cluster, "only")[0]!;
  update("only", "--force");
  await stopped("only", id);
  t.false(await connection.lasts(60));
});

for (const [name, command] of [
  ["removed", ["rm", "removed"]],
  ["emptied", ["scale", "-d", "emptied=0"]],
] as const) {
  test.serial(`the tasks of a service that is ${name} do not wait for each other`, async (t) => {
    create(name, [...FOR_EVER, "--replicas", "2"], SERVER);
    await pooled(t, name);
    await pooled(t, name);
    const processes = () =>
      ["host1", "host2"].flatMap(
        (host) =>
          cluster
            .run(host, [
              "docker",
              "-H",
              `unix://${cluster.engines.of(host).socket}`,
              "ps",
              "--quiet",
              "--filter",
              `name=${name}`,
            ])
            .trim() || [],
      );
    t.is(processes().length, 2);
    cluster.control(["service", ...command]);
    await cluster.until("the containers have ended", () => processes().length === 0);
  });
}

test.serial(
  "replicas that need each other to become healthy find each other with the label, and get no traffic before",
  async (t) => {
    const findsPeers = `test $(nslookup -type=a tasks.quorum | grep -c 'Address: 10') = 2 && nc member-1 80 -e true && nc member-2 80 -e true`;
    const health = [
      "--health-cmd",
      `${findsPeers} && touch /found && test -e /go`,
      "--health-interval",
      "500ms",
      "--health-retries",
      "1000",
    ];
    create(
      "quorum",
      ["-d", "--replicas", "2", "--hostname", "member-{{.Task.Slot}}", "--publish", "8080:80", ...health],
      SERVER,
    );
    const members = () => tasks(cluster, "quorum").map(({ id }) => id);
    await cluster.until("both have started", () => members().filter(listens).length === 2);
    const first = members();
    t.deepEqual(lookUp("tasks.quorum"), []);
    t.is(lookUp("member-1").length, 1);
    await cluster.until("why names the label", () =>
      cluster.outcome(["why", "quorum"]).stdout.includes("tsctl service update --dns-starting-tasks quorum"),
    );

    update("quorum", "--dns-starting-tasks");
    for (const id of first) await cluster.until("it finds the other", () => inTask(id, "test -e /found").status === 0);
    t.is(lookUp("tasks.quorum").length, 2);
    const reaches = () =>
      [`quorum 80`, `${cluster.host("host1").address} 8080`].map(
        (place) => inTask("caller.1", `nc -w 20 ${place} -e true`).status === 0,
      );
    t.deepEqual(reaches(), [false, false]);
    await cluster.until("the names are as wanted", () =>
      /no drift/i.test(cluster.control(["net", "inspect", "quorum"])),
    );

    for (const id of first) inTask(id, "touch /go");
    await cluster.until("both are healthy", () => running(cluster, "quorum").length === 2);
    t.deepEqual(members(), first);
    await cluster.until("they get traffic", () => !reaches().includes(false));
  },
);

test.serial("the services of a group bind their own names, and reach each other before they are healthy", async (t) => {
  const health = ["--health-interval", "500ms", "--health-retries", "1000", "--health-cmd", "test -e /go"];
  for (const [name, host, flags] of [
    ["e1", "host1", ["--hostname", "e1"]],
    ["e2", "host2", []],
  ] as const) {
    const member = ["-d", "--label", "tswarm.group=etcd", "--constraint", `node.hostname==${host}`];
    const address = `$(nslookup -type=a ${name} | grep -o '10[.].*')`;
    create(name, [...member, ...flags, ...health], `trap exit TERM; httpd -f -p ${address}:80 & wait`);
  }
  await cluster.until("both listen", () =>
    ["e1", "e2"].every((name) => tasks(cluster, name).some(({ id }) => listens(id))),
  );
  const [first, second] = ["e1", "e2"].map((name) => tasks(cluster, name)[0]!.id);
  const reaches = (task: string, name: string) => inTask(task, `nc -w 20 ${name} 80 -e true`).status === 0;
  await cluster.until("they reach each other", () => reaches(first!, "e2") && reaches(second!, "e1"));
  t.deepEqual(lookUp("e1"), [virtualIp(cluster, "e1")]);
  t.false(reaches("caller.1", "e1"));

  update("e2", "--label-rm", "tswarm.group");
  await cluster.until("a service that has left the group is refused", () => !reaches(second!, "e1"));
  cluster.control(["service", "rm", "e1", "e2"]);
});

test.serial("a member that stops waits for its clients, but not for the other members", async (t) => {
  create("members", [...FOR_EVER, "--label", "tswarm.group=ring", "--hostname", "ring-{{.Task.Slot}}"], SERVER);
  const client = await pooled(t, "members");
  const { id } = running(cluster, "members")[0]!;
  create("arbiter", ["--label", "tswarm.group=ring"], "trap exit TERM; sleep 1000000 | nc members 80 & wait");
  inTask(id, "(sleep 1000000 | nc ring-1 80) >/dev/null 2>&1 &");
  const accepted = () => inTask(id, "netstat -tn").stdout.match(/:80 +\S+ +ESTABLISHED/g)?.length;
  await cluster.until("a client, the group and the service itself are connected", () => accepted() === 3);
  await replaced("members");
  t.true(await client.lasts(2));
  t.is(accepted(), 3);
  client.close();
  await stopped("members", id);
});
