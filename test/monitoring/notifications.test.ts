/** Counts and times the messages of a real cluster with its default settings. The receiver is on a host of the test's own network. */
import { rmSync, writeFileSync } from "node:fs";
import { totalmem } from "node:os";
import { join } from "node:path";
import test from "ava";
import { withCluster } from "../cluster/with-cluster.js";
import { untilProblems } from "./faults/fault.js";
import { receive } from "./receiver.js";

const HOSTS = ["host1", "host2", "host3"];
const SETTING = { hosts: HOSTS, managers: HOSTS, clients: ["client"], timeoutMs: 240_000 };
const TARGET_MS = 90_000;
const IDLE = "-- sleep 86400";
const SERVER = [
  "--",
  "perl",
  "-MIO::Socket::INET",
  "-e",
  "$s=IO::Socket::INET->new(LocalPort=>8000,Listen=>9);close($s->accept)while(1)",
].join(" ");
const NEEDS_DB =
  "-- perl -MIO::Socket::INET -e sleep(1)while(IO::Socket::INET->new(PeerAddr=>'db:8000',Timeout=>2));die";

test.serial("a dead leader with ten services is one message within 90 s, and one at its return", async (t) => {
  await withCluster(t, "na", SETTING, async (cluster) => {
    const { tsctl, messages, twoHeartbeats } = await receive(cluster);
    const dead = await cluster.untilLeader();
    const there = `--constraint node.hostname==${dead}`;
    const route = (name: string) => `--http-host ${name}.test --http-port 8000 --http-certificate none`;
    tsctl(`ingress enable --email a@example.com --acme-directory https://${cluster.host("client").address}/unused`);
    tsctl("network create back");
    const services = {
      db: `${there} --network back --mount type=volume,source=db,target=/mnt ${SERVER}`,
      queue: `${there} --mount type=volume,source=queue,target=/mnt ${IDLE}`,
      bound: `${there} ${IDLE}`,
      everywhere: `--mode global ${IDLE}`,
      local: `--mode global ${there} ${route("local")} ${SERVER}`,
      routed: `${there} ${route("routed")} ${SERVER}`,
      spread: `--replicas 3 --replicas-max-per-node 1 ${IDLE}`,
      large: `--replicas 3 --reserve-memory ${Math.round(0.6 * totalmem())} ${IDLE}`,
      once: `${there} --restart-condition none ${IDLE}`,
      free: `--replicas 3 -p 8080:8000 ${SERVER}`,
    };
    for (const [name, flags] of Object.entries(services)) tsctl(`service create --name ${name} ${flags}`);
    tsctl(`service update --constraint-rm node.hostname==${dead} db`);
    tsctl(`service create --name app --network back --constraint node.hostname!=${dead} ${NEEDS_DB}`);

    const diedMs = Date.now();
    await cluster.powerOff(dead);
    await cluster.until("a message arrives", () => messages().length > 0);
    const { timeMs, title, message } = messages()[0]!;
    t.log(`after ${(timeMs - diedMs) / 1000} s:\n${title}\n${message}`);
    t.true(timeMs - diedMs <= TARGET_MS);
    await twoHeartbeats();
    t.regex(tsctl("why app", await cluster.untilLeader()), /the\s+node\s+is\s+down/);
    // Its restart policy would leave it a problem after the node's return.
    tsctl("service rm once", await cluster.untilLeader());
    cluster.heal(dead);
    await cluster.startDaemon(dead);
    await cluster.until("the end arrives", () => messages().some(({ title }) => title.startsWith("Resolved")));
    await twoHeartbeats();
    t.deepEqual(
      messages().map(({ problems }) => problems.map(({ status, subject }) => `${status} ${subject.name}`)),
      [[`firing ${dead}`], [`resolved ${dead}`]],
    );
  });
});

test.serial("a crash loop is sent within 90 s, and the next leader delivers what has failed", async (t) => {
  await withCluster(t, "nb", SETTING, async (cluster) => {
    const { tsctl, messages, twoHeartbeats } = await receive(cluster);
    const fails = join(cluster.directory, "phone.fails");
    writeFileSync(fails, "");
    const brokenMs = Date.now();
    cluster.control(["service", "create", "-d", "--name", "crash", "--", "sh", "-c", "sleep 3; exit 3"]);
    await cluster.until("a delivery fails", () => messages(503).length > 0);
    const { id, timeMs, title, message } = messages(503)[0]!;
    t.log(`after ${(timeMs - brokenMs) / 1000} s:\n${title}\n${message}`);
    t.true(timeMs - brokenMs <= TARGET_MS);
    await untilProblems(cluster, "the failure is a problem", (all) => all.some(({ key }) => key === "notify/phone"));
    t.log(tsctl("why"), tsctl("notify ls"));

    const leader = await cluster.untilLeader();
    cluster.pauseManager(leader);
    rmSync(fails);
    await cluster.until("the message arrives", () => messages().length > 0);
    cluster.continueManager(leader);
    await twoHeartbeats();
    t.deepEqual(
      messages().map((one) => one.id),
      [id],
    );
    await untilProblems(cluster, "the failure ends", (all) => all.every(({ key }) => key !== "notify/phone"));
    const history = tsctl("events --since 1h --until 0s");
    t.regex(history, /notification target phone \(webhook\) added/);
    t.false((history + cluster.logs()).includes(":8000"));
  });
});

test.serial(
  "requests that fail for 40 s send nothing, and those that go on failing are sent within 90 s",
  async (t) => {
    await withCluster(t, "nd", { ...SETTING, hosts: ["host1"], managers: ["host1"] }, async (cluster) => {
      const { tsctl, messages, twoHeartbeats } = await receive(cluster);
      tsctl(`ingress enable --email a@example.com --acme-directory https://${cluster.host("client").address}/unused`);
      const server = `-- ${process.execPath} -e http.createServer((_,response)=>response.writeHead(500).end()).listen(8000)`;
      const seconds = { burst: 40, lasting: 600 };
      for (const name of Object.keys(seconds)) {
        tsctl(
          `service create --name ${name} --http-host ${name}.test --http-port 8000 --http-certificate none ${server}`,
        );
      }
      const beganMs = Date.now();
      for (const [name, count] of Object.entries(seconds)) {
        const urls = `http://${cluster.host("host1").address}/[1-${count}]`;
        cluster.spawn("client", ["curl", "-s", "--noproxy", "*", "--rate", "1/s", "-H", `Host: ${name}.test`, urls]);
      }
      await untilProblems(cluster, "why shows the burst", (all) => all.some(({ subject }) => subject.name === "burst"));
      await cluster.until("a message arrives", () => messages().length > 0);
      const afterMs = messages()[0]!.timeMs - beganMs;
      t.log(`after ${afterMs / 1000} s`);
      t.true(afterMs <= TARGET_MS);
      await twoHeartbeats();
      t.deepEqual(
        messages().flatMap(({ problems }) => problems.map(({ subject }) => subject.name)),
        ["lasting"],
      );
    });
  },
);

test.serial("100 deployments and 10 drains send nothing", async (t) => {
  await withCluster(t, "nc", SETTING, async (cluster) => {
    const { tsctl, messages, twoHeartbeats } = await receive(cluster);
    const services = Object.entries({
      one: IDLE,
      web: `--replicas 2 -p 8080:8000 ${SERVER}`,
      first: `--replicas 2 --update-order start-first -p 8081:8000 ${SERVER}`,
      checked: `--health-cmd true --health-interval 2s ${IDLE}`,
      agent: `--mode global ${IDLE}`,
    });
    for (const [name, flags] of services) tsctl(`service create --name ${name} ${flags}`);
    for (let round = 0; round < 20; round++) {
      const host = HOSTS[Math.floor(round / 2) % HOSTS.length];
      tsctl(`node update --availability ${round % 2 === 0 ? "drain" : "active"} ${host}`);
      const updates = services.map(([name]) =>
        cluster.outcomeMeanwhile(["service", "update", "--env-add", `V=${round}`, name]),
      );
      for (const { status, stderr } of await Promise.all(updates)) t.is(status, 0, stderr);
    }
    await twoHeartbeats();
    t.deepEqual(messages(), []);
  });
});
