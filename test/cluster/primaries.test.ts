/** Tests which tasks get a service's traffic when checks decide it, and what becomes of open connections. No manager runs while the roles change. */
import { once } from "node:events";
import { rmSync, writeFileSync } from "node:fs";
import type { Socket } from "node:net";
import { join } from "node:path";
import test from "ava";
import { connectTcp, openNamespace } from "../../netns/index.js";
import { sandboxOfTask } from "../../scripts/demo/task-process.js";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { DOUBT_MS } from "../../src/agent/link/primary-directory.js";
import { resolveIn } from "../../src/agent/probe/dns-probe.js";
import { RESIGN_MS } from "../../src/model/readiness/primary-claims.js";
import {
  ON_UNHEALTHY_LABEL,
  PRIMARY_CHECK_LABEL,
  SINGLE_PRIMARY_LABEL,
} from "../../src/model/readiness/readiness-checks.js";
import { ask, Rotation } from "./rotation.js";
import { running, withCluster } from "./with-cluster.js";

const H1 = "host1";
const H2 = "host2";
const H3 = "host3";
const ALL = [H1, H2, H3];
const SETTING = { hosts: ALL, clients: ["client"] };
const ENDED = /^E(CONNRESET|CONNABORTED|PIPE)$/;

/** A service whose check passes on the hosts that have a file. */
class Checked {
  readonly rotation: Rotation;
  readonly #cluster: Cluster;
  readonly #taskIds: ReadonlyMap<string, string>;
  readonly #sockets: Socket[] = [];

  /** @param flags returns the flags of `service create` for a check */
  constructor(cluster: Cluster, passing: readonly string[], flags: (check: string) => readonly string[]) {
    this.#cluster = cluster;
    for (const host of passing) this.pass(host);
    cluster.control(["network", "create", "shop"]);
    const own = ["--publish", "8080:80", "--hostname", "at-{{.Node.Hostname}}"];
    this.rotation = new Rotation(cluster, [...own, ...flags(`test -e ${cluster.directory}/$NODE_NAME.passes`)]);
    this.#taskIds = new Map(running(cluster, "web").map(({ node, id }) => [node, id]));
  }

  pass(host: string): void {
    writeFileSync(join(this.#cluster.directory, `${host}.passes`), "");
  }

  fail(host: string): void {
    rmSync(join(this.#cluster.directory, `${host}.passes`));
  }

  async resolve(from: string, name: string): Promise<readonly string[]> {
    using sandbox = openNamespace(sandboxOfTask(this.#taskIds.get(from)!));
    return (await resolveIn(sandbox.fd, name, 60_000)) ?? [];
  }

  /** Returns a connection from the task of one host, by a name, that the task of another has answered. */
  async hold(from: string, name: string, host: string): Promise<Socket> {
    const [address = ""] = await this.resolve(from, name);
    await this.#cluster.until(`${name} leads from ${from} to ${host}`, async () => {
      using sandbox = openNamespace(sandboxOfTask(this.#taskIds.get(from)!));
      this.#sockets.push(connectTcp(sandbox, { address, port: 80 }));
      return (await ask(this.#sockets.at(-1)!, 200)) === host;
    });
    return this.#sockets.at(-1)!;
  }

  async holdPort(entry: string, host: string): Promise<Socket> {
    this.#sockets.push(await this.rotation.hold(entry, host));
    return this.#sockets.at(-1)!;
  }

  async untilClosed(socket: Socket): Promise<string> {
    if (!socket.errored) await once(socket, "error", { signal: AbortSignal.timeout(60_000) });
    return (socket.errored as NodeJS.ErrnoException).code ?? "";
  }

  [Symbol.dispose](): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}

/** With so many retries, a primary loses its traffic only because another task passes instead. */
function primaryCheck(check: string, interval = "200ms"): readonly string[] {
  const settings = [`=${check}`, `.interval=${interval}`, ".retries=999"];
  return settings.flatMap((setting) => ["--env", PRIMARY_CHECK_LABEL + setting]);
}

test.serial("the virtual IP and the ports follow the primary, whatever has become of the old one", async (t) => {
  await withCluster(t, "pf", SETTING, async (cluster) => {
    using web = new Checked(cluster, [], primaryCheck);
    await web.rotation.until(ALL, ["ECONNREFUSED"], 3);
    cluster.pauseManager(H1);
    web.pass(H2);
    await web.rotation.until(ALL, [H2], 3);

    const member = await web.hold(H1, `at-${H2}`, H2);
    const pooled = await web.hold(H1, "web", H2);
    const outside = await web.holdPort(H3, H2);
    web.fail(H2);
    web.pass(H3);
    await web.rotation.until(ALL, [H3], 3);
    t.regex(await web.untilClosed(pooled), ENDED, "a client that only waits");
    t.regex(await web.rotation.untilReset(outside), ENDED);
    t.is(await ask(member), H2);

    for (const host of [H2, H3]) await cluster.install(host);
    await web.rotation.until(ALL, [H3], 3);

    const toFrozen = await web.hold(H1, "web", H3);
    process.kill(cluster.pid(H3), "SIGSTOP");
    try {
      web.fail(H3);
      web.pass(H2);
      await web.rotation.until([H1, H2], [H2], 3);
      t.regex(await web.untilClosed(toFrozen), ENDED, "the old primary's agent has said nothing");
    } finally {
      process.kill(cluster.pid(H3), "SIGCONT");
    }
    await web.rotation.until(ALL, [H2], 3);

    const toDead = await web.hold(H1, "web", H2);
    const outsideToDead = await web.holdPort(H1, H2);
    await cluster.powerOff(H2);
    const begunMs = performance.now();
    web.pass(H3);
    await web.hold(H1, "web", H3);
    t.log(`the name led to the new primary after ${Math.round(performance.now() - begunMs)} ms`);
    t.regex(await web.untilClosed(toDead), ENDED);
    t.regex(await ask(outsideToDead), ENDED);
    await web.rotation.until([H1, H3], [H3], 2);
    t.is(await ask(member, 100), "no answer", "a connection between members is left alone");
  });
});

function singlePrimary(check: string): readonly string[] {
  const settings = [`${PRIMARY_CHECK_LABEL}=${check}`, `${PRIMARY_CHECK_LABEL}.interval=200ms`];
  return [...settings, `${SINGLE_PRIMARY_LABEL}=true`].flatMap((setting) => ["--env", setting]);
}

async function untilWhy(cluster: Cluster, pattern: RegExp): Promise<void> {
  await cluster.until(`why says ${pattern}`, async () => {
    return pattern.test((await cluster.outcomeMeanwhile(["why", "web"])).stdout);
  });
}

test.serial("a superseded primary returns only when its successor has been a standby for a while", async (t) => {
  await withCluster(t, "p1", SETTING, async (cluster) => {
    using web = new Checked(cluster, [H2], singlePrimary);
    await web.rotation.until(ALL, [H2], 3);
    const pooled = await web.hold(H1, "web", H2);
    cluster.pauseManager(H1);
    web.pass(H3);
    t.regex(await web.untilClosed(pooled), ENDED);
    for (const host of [H2, H3]) await cluster.install(host);
    await web.rotation.until(ALL, [H3], 3);

    const failedMs = performance.now();
    web.fail(H3);
    await web.rotation.until(ALL, [H2], 3);
    t.true(performance.now() - failedMs > RESIGN_MS);
    web.pass(H3);
    await web.rotation.until(ALL, [H3], 3);
  });
});

test.serial("a new leader knows of a lost successor that no task has seen, and an operator decides", async (t) => {
  await withCluster(t, "p2", SETTING, async (cluster) => {
    // The tasks stay on nodes that are down, as those with volumes do.
    const flags = ["--constraint", `node.hostname!=${H1}`, "--label", "tswarm.at-most-one=true"];
    using web = new Checked(cluster, [H2], (check) => [...singlePrimary(check), ...flags]);
    await web.rotation.until([H2, H3], [H2], 2);
    const idOn = (host: string) => running(cluster, "web").find(({ node }) => node === host)!.id;
    const first = idOn(H2);
    t.regex(cluster.outcome(["task", "promote", idOn(H3)]).stderr, /does not pass its primary check/);
    cluster.cut(H2);
    web.pass(H3);
    await untilWhy(cluster, /passes in .*on host3/);
    cluster.cut(H3);
    await cluster.install(H1);
    cluster.heal(H2);
    await untilWhy(cluster, new RegExp(`tsctl task promote ${first}`));
    t.is(await ask(web.rotation.connectTo(H1)), "ECONNREFUSED");

    cluster.control(["task", "promote", first]);
    await web.holdPort(H1, H2);
    t.regex(cluster.control(["events", "--since", "1h", "--until", "0s"]), new RegExp(`task promote ${first}`));
    cluster.heal(H3);
    await untilWhy(cluster, /host3\s+\(superseded/);
    await web.rotation.until([H2, H3], [H2], 2);
  });
});

test.serial("several tasks that pass share the traffic, and keep their connections when another joins", async (t) => {
  await withCluster(t, "ps", SETTING, async (cluster) => {
    // The first primary has to be asked out of turn to answer in time.
    using web = new Checked(cluster, [H2], (check) => primaryCheck(check, `${3 * DOUBT_MS}ms`));
    await web.rotation.until(ALL, [H2], 3);
    cluster.pauseManager(H1);
    const pooled = await web.hold(H1, "web", H2);
    const outside = await web.holdPort(H3, H2);
    for (const [host, serving] of [
      [H3, [H2, H3]],
      [H1, ALL],
    ] as const) {
      web.pass(host);
      await web.rotation.until(ALL, serving, 3);
    }
    t.is(pooled.errored, null);
    t.deepEqual([await ask(pooled), await ask(outside)], [H2, H2]);
  });
});

test.serial("an unhealthy task keeps its names and its connections, and returns any number of times", async (t) => {
  await withCluster(t, "pu", SETTING, async (cluster) => {
    using web = new Checked(cluster, ALL, (check) => [
      ...["--health-cmd", check, "--health-interval", "100ms", "--env", `${ON_UNHEALTHY_LABEL}=no-traffic`],
    ]);
    await web.rotation.until(ALL, ALL);
    const pooled = await web.hold(H1, "web", H2);
    const outside = await web.holdPort(H3, H2);
    web.fail(H2);
    await web.rotation.until(ALL, [H1, H3], 3);
    t.regex(cluster.control(["net", "inspect", "web", "--all"]), /^ *web .* 0 +\d+ +unhealthy$/m);
    t.is(cluster.outcome(["net", "inspect", "web", "--exit-code"]).status, 0);
    cluster.pauseManager(H1);
    for (const failing of [[H3], ALL, []]) {
      for (const host of ALL) web.pass(host);
      for (const host of failing) web.fail(host);
      const serving = ALL.filter((host) => !failing.includes(host));
      await web.rotation.until(ALL, serving.length > 0 ? serving : ["ECONNREFUSED"], 3, serving.length === 0);
      await web.hold(H1, `at-${H3}`, H3);
    }
    t.deepEqual([await ask(pooled), await ask(outside)], [H2, H2]);
  });
});
