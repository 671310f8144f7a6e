/** Tests broken releases and hung replicas on two nodes with proxies. The tests mostly wait, so they run side by side. */

import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import type { Outcome } from "../../scripts/fabric/tsctl.js";
import { BUILD } from "../../src/host/installation.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { useHttpsBed } from "../https/use-bed.js";
import { running } from "./with-cluster.js";

const bed = useHttpsBed(test, "rk", { hosts: ["host1", "host2"] });
const PROGRAM = [process.execPath, join(BUILD, "test/https/programs/breakable.js")];

test.serial.before(async () => {
  // On a busy machine a restart could otherwise take so long that the node counts as down.
  await bed().tsctl("update", "--dispatcher-heartbeat", "60s");
});

/** The first route enables the proxy, so that the first test runs without it. */
let enabling: Promise<void> | undefined;

function tsctl(line: string): Promise<Outcome> {
  return bed().cluster.outcomeMeanwhile(line.split(" "));
}

class Site {
  readonly #folder: string;

  constructor(readonly name: string) {
    this.#folder = join(bed().cluster.directory, `faults-${name}`);
    mkdirSync(this.#folder);
  }

  get taskIds(): readonly string[] {
    return running(bed().cluster, this.name).map(({ id }) => id);
  }

  get checks(): string {
    return readFileSync(join(this.#folder, "checks"), { encoding: "utf8", flag: "a+" });
  }

  async create(flags: string, route: Record<string, string> = {}): Promise<void> {
    enabling ??= bed().enable();
    await enabling;
    await this.createWith(flags, { host: `${this.name}.test`, certificate: "none", ...route });
  }

  createWith(flags: string, labels: Record<string, string>): Promise<void> {
    const own = `--env FAULTS=${this.#folder} --env TASK={{.Task.ID}} --verify 0s --rollback-monitor 200ms ${flags}`;
    return bed().createService(this.name, labels, own.split(" "), PROGRAM);
  }

  /** Creates the service, and waits until each task has passed and been asked again. */
  async serve(flags: string): Promise<this> {
    await this.create(flags);
    const ids = this.taskIds;
    await bed().cluster.until("all tasks have passed", () => ids.every((id) => this.checks.split(id).length > 2));
    await this.untilAnswers("1 200");
    return this;
  }

  /** @param of a task's id or a version @param fault empty for none */
  setFault(of: string, fault: string): void {
    // A check that found the file empty while it is written would pass.
    writeFileSync(join(this.#folder, "next"), fault);
    renameSync(join(this.#folder, "next"), join(this.#folder, of));
  }

  update(flags: string): Promise<Outcome> {
    return tsctl(`service update --verify 0s ${flags} ${this.name}`);
  }

  /** Returns the different versions and statuses that six requests through each node get. */
  answers(port = 80, ...flags: readonly string[]): Promise<string> {
    return this.answersAt(bed().nodes, port, ...flags);
  }

  async answersAt(nodes: readonly string[], port: number, ...flags: readonly string[]): Promise<string> {
    const url = `http://${this.name}.test:${port}/?[1-6]`;
    const askAt = (node: string) =>
      bed().curl(...bed().via(node), "-H", "Connection: close", "-w", "%{http_code}\n", ...flags, url);
    return [...new Set((await Promise.all(nodes.map(askAt))).join("").trim().split("\n"))].sort().join();
  }

  async untilAnswers(expected: string): Promise<void> {
    const isSo = async () => (await this.answers(80, "--max-time", "1")) === expected;
    await bed().cluster.until(`${this.name} answers ${expected}`, isSo);
  }

  async untilShown(command: string, text: string): Promise<void> {
    const isShown = async () => (await tsctl(`${command} ${this.name}`)).stdout.replace(/\s+/g, " ").includes(text);
    await bed().cluster.until(`${command} ${this.name} shows "${text}"`, isShown);
  }
}

test.serial("services without a route are checked while the proxy is off, and nothing is opened", async (t) => {
  await bed().tsctl("network", "create", "--internal", "inner");
  const [inner, outer] = [new Site("inner"), new Site("outer")];
  const flags = "--update-order start-first --env OTHER_PORT=9000";
  await Promise.all([
    inner.createWith(`${flags} --network inner --constraint node.hostname==host2`, { check: "/ready" }),
    outer.createWith(`${flags} -p 8082:9000`, { check: "/ready" }),
    bed().tsctl(
      ..."service create --name caller --network inner --update-monitor 200ms --verify 0s -- sleep 1d".split(" "),
    ),
  ]);
  const atVirtualIp = async (port: number): Promise<string> => {
    const curl = ["curl", "-sS", "-H", "Connection: close", "-w", "%{http_code}\n", `http://inner:${port}/?[1-6]`];
    return [...new Set((await bed().tsctl("exec", "caller", ...curl)).trim().split("\n"))].sort().join();
  };
  const answers = (): Promise<readonly string[]> =>
    Promise.all([atVirtualIp(8000), atVirtualIp(9000), outer.answers(8082)]);
  t.notRegex(await bed().tsctl("exec", "inner", "ip", "route"), /default/);
  t.like(await bed().status(), { settings: { isEnabled: false }, routes: { length: 0 } });
  t.regex(
    await bed().tsctl("service", "inspect", "--pretty", "inner"),
    /Route check:\s+Path:\s+\/ready\s+Port:\s+8000/,
  );

  const updates = [inner, outer].map((site) => {
    site.setFault("2", "login");
    return site.update("--env-add VERSION=2");
  });
  const failure = "answers 500 after a redirect from http://localhost:8000/ready";
  for (const command of ["service inspect", "service ps --no-trunc", "why"])
    await Promise.all([inner, outer].map((site) => site.untilShown(command, failure)));
  t.deepEqual(await answers(), ["1 200", "1 200", "1 200"]);
  t.notRegex((await tsctl("why inner")).stdout, /proxy|HTTP routes/);

  for (const site of [inner, outer]) site.setFault("2", "");
  for (const { status, stderr } of await Promise.all(updates)) {
    t.is(status, 0, stderr);
    t.notRegex(stderr, /warning/);
  }
  t.deepEqual(await answers(), ["2 200", "2 200", "2 200"]);
  await bed().tsctl("service", "rm", "inner", "outer", "caller");
});

test.serial(
  "a broken version gets no request, also after its agent restarts, and takes over once it works",
  async (t) => {
    const site = await new Site("shop").serve(
      "--update-order start-first -p 8080:8000 --constraint node.hostname==host2",
    );
    site.setFault("2", "500");
    const update = site.update("--env-add VERSION=2");
    await site.untilShown("service inspect", "fails its route check: it answers 500 at http://shop.test/");
    t.deepEqual([await site.answers(), await site.answers(8080)], ["1 200", "1 200"]);
    await bed().cluster.stopDaemon("host2");
    await bed().cluster.startDaemon("host2");
    for (const [fault, text] of [
      ["login", "answers 500 after a redirect from http://shop.test/"],
      ["loop", "redirects in a loop"],
      ["400", "answers 400"],
    ] as const) {
      site.setFault("2", fault);
      await site.untilShown("service inspect", text);
      t.is(await site.answers(), "1 200", fault);
    }
    site.setFault("2", "");
    await bed().cluster.until("the new version has taken over", async () => {
      const answers = await site.answers();
      t.regex(answers, /^([12] 200,?)+$/);
      return answers === "2 200";
    });
    const { status, stderr } = await update;
    t.is(status, 0, stderr);
    t.regex(stderr, /starting on host2 \(it answers /);
  },
);

test.serial("requests wait while a drain moves the only task, but not once it has nowhere to go", async (t) => {
  const site = await new Site("moved").serve("--stop-grace-period 1s");
  const [first] = running(bed().cluster, "moved");
  const other = bed().nodes.find((node) => node !== first!.node)!;
  const answers = new Set<string>();
  let hasMoved = false;
  t.teardown(() => {
    hasMoved = true;
  });
  const visits = (async () => {
    while (!hasMoved) answers.add(await site.answers());
  })();
  await bed().tsctl("node", "update", "--availability", "drain", first!.node);
  await bed().cluster.until("the task has moved", () => running(bed().cluster, "moved")[0]?.node === other);
  hasMoved = true;
  await visits;
  t.deepEqual([...answers], ["1 200"]);

  await bed().tsctl("node", "update", "--availability", "drain", other);
  await site.untilAnswers("503,503 No task of the service is available");
  await bed().tsctl("service", "rm", "moved");
  for (const node of bed().nodes) await bed().tsctl("node", "update", "--availability", "active", node);
});

test("a hung replica leaves the rotation and returns, and all stay when most fail", async (t) => {
  const site = await new Site("hung").serve("--replicas 2");
  const [hung, other] = site.taskIds as [string, string];
  site.setFault(hung, "hang");
  await site.untilAnswers("1 200");
  await site.untilShown("service ps --no-trunc", "gives no answer within 10 s");
  await site.untilShown("why", "gives no answer within 10 s");
  t.like(
    (await bed().status()).routes.find(({ route }) => route?.host === "hung.test"),
    { backends: [{ activeTasks: 1 }] },
  );
  site.setFault(hung, "404");
  await site.untilAnswers("1 200,1 404");
  site.setFault(hung, "500");
  await site.untilAnswers("1 200");
  site.setFault(other, "502");
  await site.untilAnswers("1 500,1 502");
  t.deepEqual(site.taskIds, [hung, other]);
});

test("with same-node, each node uses its own task, and the other one's while its own fails", async (t) => {
  const site = await new Site("near").serve("--mode global -p 8081:8000 --load-balancer-prefer same-node");
  const own = running(bed().cluster, "near").find(({ node }) => node === "host1")!.id;
  // Both statuses pass the check, and tell the tasks apart.
  site.setFault(own, "404");
  const untilAnswers = (node: string, port: number, expected: string) =>
    bed().cluster.until(`${node}:${port} answers ${expected}`, async () => {
      return (await site.answersAt([node], port)) === expected;
    });
  for (const port of [80, 8081]) {
    await untilAnswers("host1", port, "1 404");
    await untilAnswers("host2", port, "1 200");
  }
  site.setFault(own, "500");
  await untilAnswers("host1", 80, "1 200");
  await untilAnswers("host1", 8081, "1 200,1 500");
  site.setFault(own, "404");
  await untilAnswers("host1", 80, "1 404");
  const before = site.taskIds;
  await site.update("--load-balancer-prefer any-node");
  await untilAnswers("host1", 80, "1 200,1 404");
  t.deepEqual(site.taskIds, before);
});

test("a failed update without a passing old task pauses, and the next one is not held back", async (t) => {
  const site = await new Site("alone").serve("--update-failure-action rollback");
  site.setFault("2", "503");
  await site.update("--detach --env-add VERSION=2");
  await site.untilShown("service inspect", "answers 503");
  const failed = await site.update("--update-progress-deadline 8s");
  t.is(failed.status, 1);
  t.regex(failed.stderr, /is paused\n.* answers 503 .* may be migrating its data/s);
  // The paused update holds no request, and its task gets none.
  t.is(await site.answers(80, "--max-time", "30"), "503,503 No task of the service is available");
  site.setFault("3", "500");
  const next = await site.update("--env-add VERSION=3 --update-progress-deadline 10m");
  t.is(next.status, 0, next.stderr);
  t.regex((await tsctl("service ps --no-trunc alone")).stdout, /Shutdown.*answers 503/i);
});

test("a first release must pass a path from the label, which changes without new tasks", async (t) => {
  const site = new Site("first");
  site.setFault("1", "500");
  await t.throwsAsync(site.create("--update-progress-deadline 3s --verify 10s", { check: "/ready" }), {
    message: /has not passed its route check in 3s\n +The task first.1 .* at http:\/\/first.test\/ready/,
  });
  const before = site.taskIds;
  t.is((await site.update("--label-add tswarm.http.check=/health --update-progress-deadline 10m")).status, 0);
  await site.update("--label-rm tswarm.http.check");
  await site.untilShown("service ps --no-trunc", "answers 500");
  const { status, stderr } = await site.update("--label-add other=label");
  t.is(status, 0);
  t.regex(stderr, /warning: service first has a task that answers 500 at http:\/\/first.test\/\n.*tswarm.http.check/);
  site.setFault("1", "404");
  await site.update("--label-add tswarm.http.check=/helth");
  await site.untilShown("why", "answers 404 at http://first.test/helth");
  t.regex(oneLine((await site.update("--label-rm other")).stderr), /warning: .* answers 404 .* may be misspelled/);
  t.deepEqual(site.taskIds, before);
});
