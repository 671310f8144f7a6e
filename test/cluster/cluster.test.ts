/** Tests the most important commands and guarantees on three hosts with real daemons. */

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import type { ExecutionContext } from "ava";
import test from "ava";
import { type RequestResult, readAnswers } from "../../scripts/demo/answers.js";
import { namespacesOfNetwork, sandboxOfTask, taskProcess } from "../../scripts/demo/task-process.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { showsDrift, showsNoDrift } from "../../scripts/fabric/drift.js";
import { passed } from "../../scripts/fabric/poll.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { failingConnections } from "./failing-connections.js";
import { overviewFitsScreen } from "./overview.js";
import { sharedCluster } from "./shared-cluster.js";
import { running, tasks } from "./with-cluster.js";

const DEMO = resolve(import.meta.dirname, "../../../scripts/demo");
const THREE_HOSTS = { hosts: ["host1", "host2", "host3"], clients: ["client"] };
const SERVER = [process.execPath, join(DEMO, "web-server.mjs")];

const withShared = sharedCluster("c", THREE_HOSTS);

/** Runs a test on the shared cluster, and removes its services afterwards. */
function withCluster(t: ExecutionContext, work: (cluster: Cluster) => Promise<void>): Promise<void> {
  return withShared(t, (cluster) =>
    work(cluster).finally(() => {
      const services = cluster.control(["service", "ls", "-q"]).split("\n").filter(Boolean);
      if (services.length > 0) cluster.control(["service", "rm", ...services]);
    }),
  );
}

function request(cluster: Cluster, host: string, port: number, count: number): readonly RequestResult[] {
  const url = `http://${cluster.host(host).address}:${port}/`;
  return readAnswers(cluster.run("client", [process.execPath, join(DEMO, "requests.mjs"), url, String(count)]));
}

/**
 * Sends requests until so many tasks answer, since a command does not wait until every node knows of a change.
 * @returns the results of all requests
 */
async function untilSpread(
  cluster: Cluster,
  host: string,
  port: number,
  replicas: number,
): Promise<readonly RequestResult[]> {
  const results: RequestResult[] = [];
  await cluster.until(`${replicas} tasks answer at port ${port} of ${host}`, () => {
    const round = request(cluster, host, port, 4 * replicas);
    results.push(...round);
    const answers = new Set(round.map(({ answer }) => answer));
    return answers.size === replicas && !answers.has(undefined);
  });
  return results;
}

function untilClosed(cluster: Cluster, host: string, port: number): Promise<void> {
  return cluster.until(`port ${port} of ${host} is closed`, () =>
    /ECONNREFUSED/.test(request(cluster, host, port, 1)[0]?.error ?? ""),
  );
}

function createWeb(cluster: Cluster, ...more: readonly string[]): void {
  cluster.control([
    ...["service", "create", "--name", "web", "--replicas", "3", "--publish", "8080:80"],
    ...["--env", "TASK_NAME={{.Task.Name}}", "--restart-delay", "500ms", ...more, "--", ...SERVER],
  ]);
}

/** Runs tsctl and expects a refusal: one line, a non-zero status. */
function refused(t: ExecutionContext, cluster: Cluster, args: readonly string[], words: RegExp): void {
  const { status, stderr } = cluster.outcome(args);
  t.not(status, 0, args.join(" "));
  t.regex(stderr, words, args.join(" "));
  t.is(oneLine(stderr).trim().split("\n").length, 1, `one message: ${stderr}`);
}

test.serial("a published port answers on every node, through scaling, killing, tampering and restarts", async (t) => {
  await withCluster(t, async (cluster) => {
    cluster.control(["network", "create", "shop"]);
    createWeb(cluster, "--network", "shop");
    for (const host of cluster.hosts) {
      const results = await untilSpread(cluster, host.name, 8080, 3);
      t.deepEqual(
        results.filter((result) => result.error !== undefined),
        [],
        host.name,
      );
      t.is(new Set(results.map((result) => result.answer)).size, 3, "three replicas, one client address");
      t.true(results.every((result) => result.answer?.endsWith(cluster.host("client").address)));
    }

    await killUnderLoad(t, cluster);

    cluster.control(["service", "scale", "web=5"]);
    t.deepEqual(
      (await untilSpread(cluster, "host2", 8080, 5)).filter((result) => result.error !== undefined),
      [],
    );
    const streamed = await duringStream(cluster, "host1", async () => {
      cluster.control(["service", "scale", "web=2"]);
      await cluster.until(
        "three tasks are gone",
        () => tasks(cluster, "web").length === 2 || running(cluster, "web").length === 2,
      );
    });
    t.deepEqual(
      streamed.filter((result) => result.error !== undefined),
      [],
      "scaling down drains: no request fails",
    );

    await tamper(t, cluster);
    await restartAgents(t, cluster);

    cluster.control(["service", "rm", "web"]);
    // While the tasks stop, one of them may fail a request although the port is still open.
    const errors = () => request(cluster, "host3", 8080, 3).map(({ error = "" }) => error);
    await cluster.until("the port refuses", () => errors().every((error) => /ECONNREFUSED/.test(error)));
    await cluster.until(
      "the tasks are gone",
      () => JSON.parse(cluster.control(["task", "ls", "--format", "json"])).length === 0,
    );
    cluster.control(["network", "rm", "shop"]);
    // A node removes a sandbox after it has reported the end of the task.
    await cluster.until("no sandbox stays", () =>
      execFileSync("ip", ["netns", "ls"], { encoding: "utf8" })
        .split("\n")
        .filter((line) => line.includes("-sbx-") && cluster.hosts.some((host) => belongsTo(cluster, host.name, line)))
        .every((line) => line.includes("-sbx-ingress")),
    );
  });
});

async function killUnderLoad(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const victim = running(cluster, "web")[0]!;
  const entry = cluster.hosts.find((host) => host.name !== victim.node)!;
  let noticedAt = 0;
  const results = await duringStream(cluster, entry.name, async () => {
    process.kill(taskProcess(victim.id), "SIGKILL");
    // The second counts from the report, because nobody can notice anything while the task's node stands still.
    await cluster.until("the death is reported", () => running(cluster, "web").every(({ id }) => id !== victim.id));
    await passed(1000);
    noticedAt = Date.now();
    await cluster.until("a new task serves", () => {
      const now = running(cluster, "web");
      return now.length === 3 && now.every((task) => task.id !== victim.id);
    });
  });
  const late = results.filter((result) => result.error !== undefined && result.started > noticedAt);
  t.deepEqual(late, [], "no request that starts later than a second after the report fails");
}

async function tamper(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const [task] = running(cluster, "web");
  const sandbox = sandboxOfTask(task!.id);
  const [network] = JSON.parse(cluster.control(["network", "inspect", "shop", "--format", "json"])) as { id: string }[];
  await cluster.until("the drift is seen, and not healed before that", () => {
    execFileSync("ip", ["-n", sandbox, "link", "del", "eth0"]);
    execFileSync("ip", ["-n", namespacesOfNetwork(network!.id)[0]!, "link", "set", "vxlan0", "down"]);
    return showsDrift(cluster.control(["net", "inspect", "shop"]));
  });
  await cluster.until("the kernel is healed", () => showsNoDrift(cluster.control(["net", "inspect", "shop"])), 15_000);
  t.deepEqual(
    request(cluster, "host1", 8080, 10).filter((result) => result.error !== undefined),
    [],
  );
}

/** Every agent is killed and started again under load: tasks run on, and traffic does not notice. */
async function restartAgents(t: ExecutionContext, cluster: Cluster): Promise<void> {
  const before = running(cluster, "web").map((task) => task.id);
  const results = await duringStream(cluster, "host2", async () => {
    for (const name of ["host2", "host3"]) {
      await cluster.stopDaemon(name, "SIGKILL");
      await cluster.startDaemon(name);
      await cluster.until(`${name} is ready again`, () => {
        const nodes = JSON.parse(cluster.control(["node", "ls", "--format", "json"])) as {
          hostname: string;
          status: string;
        }[];
        return (
          nodes.find((node) => node.hostname === name)?.status.toLowerCase() === "ready" &&
          showsNoDrift(cluster.control(["net", "inspect", "web"]))
        );
      });
    }
  });
  t.deepEqual(
    results.filter((result) => result.error !== undefined),
    [],
    "no request fails while agents restart",
  );
  t.deepEqual(
    running(cluster, "web").map((task) => task.id),
    before,
    "the same tasks run",
  );
}

/** @returns the results of requests that go on while `work` does something, and a little before and after */
async function duringStream(
  cluster: Cluster,
  host: string,
  work: () => Promise<void>,
): Promise<readonly RequestResult[]> {
  const url = `http://${cluster.host(host).address}:8080/`;
  const stream = cluster.spawn("client", [process.execPath, join(DEMO, "requests.mjs"), url, "stream", "3"]);
  const results: RequestResult[] = [];
  createInterface({ input: stream.stdout! }).on("line", (line) => results.push(JSON.parse(line) as RequestResult));
  const ended = once(stream, "exit");
  try {
    await cluster.until("the stream runs", () => results.length >= 20);
    await work();
    const enough = results.length + 20;
    await cluster.until("the stream goes on", () => results.length >= enough);
  } finally {
    stream.kill("SIGTERM");
    await ended;
  }
  return results;
}

function belongsTo(cluster: Cluster, host: string, namespace: string): boolean {
  return namespace.startsWith(`tsw-${cluster.nodeId(host).slice(0, 8)}-`);
}

test.serial(
  "ports change while a service runs, a port can be a node's own, and IPv6 clients are refused at once",
  async (t) => {
    await withCluster(t, async (cluster) => {
      createWeb(cluster, "--replicas", "2");
      cluster.control(["service", "update", "web", "--publish-add", "8081:80", "--publish-rm", "80"]);
      for (const host of cluster.hosts) {
        await untilSpread(cluster, host.name, 8081, 2);
        await untilClosed(cluster, host.name, 8080);
      }
      const ask = (host: string, url: string) =>
        readAnswers(cluster.run(host, [process.execPath, join(DEMO, "requests.mjs"), url, "1"]))[0];
      t.regex(ask("host1", "http://[::1]:8081/")?.error ?? "", /ECONNREFUSED|EADDRNOTAVAIL/, "refused, not hanging");
      t.truthy(ask("host1", "http://127.0.0.1:8081/")?.answer, "loopback answers too");

      cluster.control([
        ...["service", "create", "--name", "own", "--constraint", "node.hostname==host2"],
        ...["--publish", "published=9090,target=80,mode=host", "--env", "TASK_NAME=own", "--", ...SERVER],
      ]);
      t.is(request(cluster, "host2", 9090, 1)[0]?.answer, `own ${cluster.host("client").address}`);
      t.truthy(ask("host2", "http://127.0.0.1:9090/")?.answer, "on its own host by loopback");
      t.regex(request(cluster, "host1", 9090, 1)[0]?.error ?? "", /ECONNREFUSED/, "on its own node alone");
      cluster.control(["service", "rm", "own"]);
      await untilClosed(cluster, "host2", 9090);
    });
  },
);

test.serial("the first task of a network on its node can call a virtual IP at once", async (t) => {
  await withCluster(t, async (cluster) => {
    const on = (host: string): string[] => ["--constraint", `node.hostname==${host}`];
    const networks = ["joined1", "joined2", "joined3"];
    for (const network of networks) cluster.control(["network", "create", network]);
    createWeb(cluster, ...on("host1"), ...networks.flatMap((network) => ["--network", network]));
    for (const network of networks) {
      const job = ["--name", `caller-${network}`, "--mode", "replicated-job", "--restart-condition", "none"];
      const call = ["curl", "--silent", "--show-error", "http://web/"];
      const { status, stderr } = cluster.outcome([
        ...["service", "create", ...job, "--network", network, ...on("host2"), "--", ...call],
      ]);
      t.is(status, 0, stderr);
    }
    cluster.control(["service", "rm", "web", ...networks.map((network) => `caller-${network}`)]);
    cluster.control(["network", "rm", ...networks]);
  });
});

test.serial("the overview of net inspect fits one screen, and the tables follow in a pipe", async (t) => {
  await withCluster(t, (cluster) => overviewFitsScreen(t, cluster));
});

test.serial("why and net inspect name the causes of connections that fail", async (t) => {
  await withCluster(t, (cluster) => failingConnections(t, cluster));
});

test.serial("wrong input is one clear message, and changes nothing", async (t) => {
  await withCluster(t, async (cluster) => {
    cluster.control(["network", "create", "shop", "--subnet", "10.9.0.0/29"]);
    createWeb(cluster);
    const create = (...args: string[]) => ["service", "create", "--detach", ...args, "--", "sleep", "1"];
    refused(t, cluster, create("--name", "web"), /web.*(exists|in use)/i);
    refused(t, cluster, create("--name", "other", "--publish", "8080:80"), /8080/);
    refused(t, cluster, create("--name", "other", "--network", "nowhere"), /nowhere/);
    for (const port of ["2377", "7946"])
      refused(t, cluster, create("--name", "other", "--publish", `${port}:80`), new RegExp(port));
    refused(t, cluster, create("--name", "other", "--publish", "4789:80/udp"), /4789/);
    refused(t, cluster, ["network", "create", "bad", "--subnet", "10.9.0.0/99"], /10\.9\.0\.0\/99/);
    refused(t, cluster, ["network", "create", "overlapping", "--subnet", "10.9.0.0/24"], /shop|overlap/i);
    refused(t, cluster, ["network", "create", "shop"], /shop.*exists/i);
    refused(t, cluster, ["service", "inspect", "nothing"], /nothing/);
    refused(t, cluster, ["service", "scale", "nothing=3"], /nothing/);
    refused(t, cluster, ["net", "inspect", "nothing"], /nothing/);
    t.deepEqual(
      (JSON.parse(cluster.control(["service", "ls", "--format", "json"])) as { name: string }[]).map((one) => one.name),
      ["web"],
    );
    t.deepEqual(
      (JSON.parse(cluster.control(["network", "ls", "--format", "json"])) as { name: string }[])
        .map((one) => one.name)
        .sort(),
      ["bridge", "host", "ingress", "shop"],
    );

    cluster.control([
      "service",
      "create",
      "--detach",
      "--name",
      "many",
      "--replicas",
      "8",
      "--network",
      "shop",
      "--",
      "sleep",
      "infinity",
    ]);
    await cluster.until("a task says that no address is left", () =>
      tasks(cluster, "many").some((task) => /address/i.test(task.error)),
    );
    cluster.control([
      "service",
      "create",
      "--detach",
      "--name",
      "nowhere",
      "--constraint",
      "node.labels.disk==ssd",
      "--",
      "sleep",
      "infinity",
    ]);
    await cluster.until("a task says why it has no node", () =>
      tasks(cluster, "nowhere").some((task) => /no suitable node/i.test(task.error)),
    );
    cluster.control(["service", "create", "--detach", "--name", "missing", "--", "no-such-program"]);
    await cluster.until("a task says what is missing", () =>
      tasks(cluster, "missing").some((task) => /no-such-program/.test(task.error)),
    );
    refused(t, cluster, ["network", "rm", "shop"], /in use/i);
  });
});
