/** Tests updates whose tasks listen late or elsewhere, and what their rollbacks keep, on two nodes with proxies. Needs root. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { sandboxNamespace } from "../../overlay/names.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { ask } from "../agent/mesh/ask.js";
import { running } from "../cluster/with-cluster.js";
import { useHttpsBed } from "./use-bed.js";

const bed = useHttpsBed(test, "hu", { hosts: ["host1", "host2"] });

/** It answers with its version and port. It listens on each port of PORTS, and with LATE only after SIGUSR2. */
const SERVER = `const { PORTS, VERSION, LATE } = process.env;
const listen = () => PORTS.split(",").map((port) => require("node:http").createServer((_, out) => out.end(VERSION + ":" + port + " ")).listen(+port));
process.once("SIGTERM", () => process.exit()).once("SIGUSR2", listen);
setInterval(() => {}, 1e6);
if (!LATE) listen();`;
const SILENT = "accepts no connections on its routed port 8000";

test.serial.before(() => bed().enable());

async function create(name: string, flags: string, route: Record<string, string> = {}): Promise<void> {
  const labels = { host: `${name}.test`, certificate: "none", ...route };
  const all = `--env PORTS=8000 --verify 0s --rollback-monitor 200ms --drain-timeout 1s ${flags}`.split(" ");
  await bed().createService(name, labels, all, [process.execPath, "-e", SERVER]);
  await bed().cluster.until(`${name} is served`, async () => (await answers(name)).join() === "1:8000");
}

/** Returns the different answers to 20 requests through each node. */
async function answers(name: string, rest = "/"): Promise<readonly string[]> {
  const askAt = (node: string) =>
    bed().curl(...bed().via(node), "-H", "Connection: close", `http://${name}.test${rest}?[1-20]`);
  return [...new Set((await Promise.all(bed().nodes.map(askAt))).join("").trim().split(" "))].sort();
}

function tsctl(line: string) {
  return bed().cluster.outcomeMeanwhile(line.split(" "));
}

async function untilStatus(name: string, text: string): Promise<void> {
  await bed().cluster.until(`the status of ${name} has "${text}"`, async () => {
    return (await bed().tsctl("service", "inspect", name)).includes(text);
  });
}

test.serial(
  "tasks that listen on another port replace no good task, and a corrected label ends the update",
  async (t) => {
    await create("shop", "--replicas 2 --update-order start-first --publish 8080:8000");
    const before = running(bed().cluster, "shop").map(({ id }) => id);
    const update = tsctl("service update --env-add PORTS=9000 --env-add VERSION=2 --update-progress-deadline 20s shop");
    await untilStatus("shop", SILENT);
    t.deepEqual([await answers("shop"), await answers("shop", ":8080/")], [["1:8000"], ["1:8000"]]);
    const why = (await tsctl("why shop")).stdout;
    t.regex(why.replace(/\s+/g, " "), /its update waits.* The tasks listen on 9000\/tcp.* --http-port 9000 shop/);
    const { status, stderr } = await update;
    t.is(status, 1);
    t.regex(stderr, new RegExp(`starting on host. \\(it ${SILENT}, only on 9000/tcp\\)`));
    t.regex(stderr, new RegExp(`is paused\\n  The task shop\\.\\d on host. ${SILENT}.*\\n.* no progress for 20s`));
    t.is(running(bed().cluster, "shop").filter(({ id }) => before.includes(id)).length, 2);
    await bed().tsctl(
      ..."service update --verify 0s --http-port 9000 --publish-rm 8000 --update-parallelism 0 shop".split(" "),
    );
    t.deepEqual(await answers("shop"), ["2:9000"]);
    await bed().tsctl("service", "rm", "shop");
  },
);

test.serial("a slow starter takes over without a failed request, also after a restart of its agent", async (t) => {
  const { cluster } = bed();
  await create("slow", "--update-order start-first --constraint node.hostname==host2");
  const [old] = running(cluster, "slow");
  await bed().tsctl(..."service update -d --env-add LATE=1 --env-add VERSION=2 slow".split(" "));
  await untilStatus("slow", `${SILENT} yet`);
  await cluster.stopDaemon("host2");
  await cluster.startDaemon("host2");
  t.deepEqual(await answers("slow"), ["1:8000"]);
  const late = running(cluster, "slow").find(({ id }) => id !== old!.id)!;
  const signal = ["exec", late.id, "--", "sh", "-c", "kill -USR2 $(pgrep ^node)"];
  await cluster.until("the task has the signal", async () => (await cluster.outcomeMeanwhile(signal)).status === 0);
  const seen = new Set<string>();
  await cluster.until("the old task has ended", async () => {
    for (const answer of await answers("slow")) seen.add(answer);
    return (await bed().tsctl("service", "inspect", "slow")).includes("update completed");
  });
  t.deepEqual([...seen.add("1:8000")].sort(), ["1:8000", "2:8000"]);
  await bed().tsctl("service", "rm", "slow");
});

test.serial(
  "a route is served as soon as its own port is open, and the sandbox admits only routed ports",
  async (t) => {
    const route = ["host=two.test", "certificate=none", "port=8000", "routes.api.path=/api", "routes.api.port=8001"];
    const labels = route.map((label) => `--label tswarm.http.${label}`).join(" ");
    const flags = `--name two --verify 0s --update-monitor 200ms --env PORTS=8001,8002 --env VERSION=1 ${labels}`;
    const { cluster } = bed();
    const created = await cluster.outcomeMeanwhile([
      "service",
      "create",
      ...flags.split(" "),
      "--",
      process.execPath,
      "-e",
      SERVER,
    ]);
    t.regex(created.stderr, new RegExp(`service two has a task that ${SILENT}, only on 8001/tcp, 8002/tcp`));
    await cluster.until("the open port is served", async () => (await answers("two", "/api")).join() === "1:8001");
    t.regex(await bed().curl(...bed().via("host1"), "--include", "http://two.test/"), /^HTTP\/1.1 503/);
    const shown = await bed().tsctl("exec", "two.1", "--", "ip", "address", "show", "eth0");
    const address = /inet (10\.[\d.]+)/.exec(shown)![1]!;
    const fromProxy = async (port: number) =>
      (await ask(sandboxNamespace(cluster.nodeId("host1"), "ingress"), "tcp", address, port, 1)).join();
    t.regex(await fromProxy(8002), /REFUSED/);
    await bed().tsctl(..."service update --verify 0s --http-port 8002 two".split(" "));
    t.deepEqual([await answers("two"), await answers("two", "/api")], [["1:8002"], ["1:8001"]]);
    await bed().tsctl("service", "rm", "two");
  },
);

test.serial("the rollback at the deadline keeps the address of a port and the access rule of a route", async (t) => {
  await create(
    "db",
    "--replicas 2 --publish 5432:8000 --update-failure-action rollback --update-progress-deadline 12s",
  );
  const restrict = "--label-add tswarm.publish-on=127.0.0.1:5432 --label-add tswarm.http.allow=192.0.2.99";
  const { status, stderr } = await tsctl(`service update --env-add PORTS=9000 ${restrict} db`);
  t.is(status, 1);
  t.regex(
    oneLine(stderr),
    /service db failed and was rolled back;.* access stays restricted by the update's labels tswarm.http.allow, tswarm.publish-on; to see /,
  );
  t.regex(await bed().curl(...bed().via("host1"), "http://db.test:5432/"), /^curl: \(7\)/);
  t.regex(await bed().curl(...bed().via("host1"), "--include", "http://db.test/"), /^HTTP\/1.1 403/);
  t.is((await bed().run("host1", ["curl", "--silent", "--noproxy", "*", "http://127.0.0.1:5432/"])).stdout, "1:8000 ");
  await bed().tsctl("service", "rm", "db");
});

test.serial("a deployment says what it waits for, and its rollback keeps the address of a port", async (t) => {
  const file = join(bed().cluster.directory, "compose.json");
  const deploy = (PORTS: string, port: string) => {
    const labels = {
      "tswarm.http.host": "app.test",
      "tswarm.http.port": "8000",
      "tswarm.http.certificate": "none",
      "tswarm.update.progress-deadline": "12s",
    };
    const web = {
      "x-tswarm-process": true,
      command: [process.execPath, "-e", SERVER],
      environment: { PORTS, VERSION: "1" },
      ports: [port],
      deploy: { labels, update_config: { monitor: "200ms" } },
    };
    writeFileSync(file, JSON.stringify({ services: { web } }));
    return tsctl(`stack deploy --verify 0s --rollback-on-failure -c ${file} app`);
  };
  const first = await deploy("8000", "8081:8000");
  t.is(first.status, 0, first.stderr);
  const { status, stderr } = await deploy("9000", "127.0.0.1:8081:8000");
  t.is(status, 1);
  t.regex(stderr, new RegExp(`0 of 1 tasks updated.*\\(it ${SILENT}, only on 9000/tcp\\)`));
  t.regex(
    stderr,
    /was rolled back$.*[Ss]ervice app_web keeps its new label tswarm.publish-on despite the rollback, .* stays restricted\.$/ms,
  );
  t.deepEqual(await answers("app"), ["1:8000"]);
  t.regex(await bed().curl(...bed().via("host1"), "http://app.test:8081/"), /^curl: \(7\)/);
});
