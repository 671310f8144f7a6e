/** Runs `tsctl notify` against a manager whose clock the test moves, with a receiver on loopback. */

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { runTsctl } from "../../../scripts/fabric/tsctl.js";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { Node } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { SecretSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  UpdateConfig_FailureAction as FailureAction,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  ReleaseOrigin,
  ReleasesService,
  Release_State as State,
} from "../../../src/api/generated/tswarm/v1/releases.js";
import { clusterPage } from "../../../src/cli/why/page.js";
import { openConnection } from "../../../src/client/open-connection.js";
import { ClusterMirror } from "../../../src/dashboard/mirror/cluster-mirror.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { takeSnapshot } from "../../../src/diagnosis/take-snapshot.js";
import { checkPromotion } from "../../../src/manager/docker-guards/feature-use.js";
import { enqueue, queueOf } from "../../../src/manager/features/monitoring/notifications/records.js";
import { FEATURES } from "../../../src/manager/features.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { processService, TestCluster } from "../test-cluster.js";

/** It is in every URL and every response. */
const PRIVATE = "PRIVATE";

async function start(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 1);
  const statuses: Record<string, number> = {};
  const bodies: Record<string, string> = {};
  const requests: { name: string; status: number; body: string }[] = [];
  const server = createServer(async (request, response) => {
    const name = request.url!.split("/")[1]!;
    const status = statuses[name] ?? 200;
    requests.push({ name, status, body: await text(request) });
    response
      .writeHead(status, { location: "/elsewhere/", ...(status === 429 && { "retry-after": "100" }) })
      .end((bodies[name] ?? "") + PRIVATE);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.teardown(() => void server.close());
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const tsctl = async (line: string) => {
    const outcome = await runTsctl({ args: ["-s", cluster.socket, "--timeout", "1m", ...line.split(" ")], env: {} });
    t.false([outcome.stdout, outcome.stderr, ...cluster.logged].join().includes(PRIVATE));
    await cluster.manager.idle();
    return outcome;
  };
  const add = async (name: string, flags = "", url = `http://${host}/${name}/${PRIVATE}\n`) => {
    const spec = SecretSpec.fromPartial({ annotations: { name }, data: Buffer.from(url) });
    await cluster.call(ControlService.createSecret, { spec });
    return tsctl(`notify add ${name} --url-secret ${name} ${flags}`.trim());
  };
  const to = (name: string) => requests.filter((one) => one.name === name);
  const titles = (name: string): string[] =>
    to(name).flatMap(({ status, body }) => (status === 200 && !JSON.parse(body).test ? JSON.parse(body).title : []));
  const breakService = async () => {
    await cluster.createService(
      processService("web", 1, { task: { placement: { constraints: ["node.labels.a==b"] } } }),
    );
    await cluster.manager.idle();
    await cluster.pass(90_000);
  };
  const list = async () => JSON.parse((await tsctl("notify ls --format json")).stdout);
  return { cluster, host, statuses, bodies, tsctl, add, to, titles, breakService, list };
}

const BEGUN = "Error: service web: 0 of 1 replicas run";
const ENDED = "Removed: service web: it no longer exists";

test.serial("a problem is sent with its cause and command, also to a later target, and so is its end", async (t) => {
  const { cluster, tsctl, add, to, titles, breakService } = await start(t);
  t.deepEqual(await add("a"), { status: 0, stdout: "a\n", stderr: "a has accepted a test message (webhook)\n" });
  await breakService();
  t.like(JSON.parse(to("a")[1]!.body).problems, [
    {
      status: "firing",
      cause: "no node satisfies its constraint node.labels.a==b",
      command: "tsctl node update --label-add a=b NODE",
    },
  ]);
  await add("b");
  await cluster.pass(20_000);
  await tsctl("service rm web");
  await cluster.pass(90_000);
  for (const name of ["a", "b"]) t.deepEqual(titles(name), [BEGUN, ENDED]);
  t.regex((await tsctl("secret rm a")).stderr, /in use by notification target a/);
  const docker = Node.fromPartial({ description: { engine: { engineVersion: "28.5.2" } } });
  t.throws(() => cluster.manager.store.view((read) => checkPromotion(read, docker, FEATURES)), {
    message: /notification target a/,
  });
  t.is((await tsctl("notify rm a b")).stdout, "a\nb\n");
  t.is((await tsctl("secret rm a")).status, 0);
});

test.serial("a failing delivery is a problem, goes to the other targets, and is made up for in order", async (t) => {
  const { cluster, statuses, tsctl, add, to, titles, breakService, list } = await start(t);
  for (const name of ["a", "b"]) await add(name);
  statuses.a = 429;
  await breakService();
  t.is(to("a").length, 2, "Retry-After is followed");
  t.regex(
    (await tsctl("why")).stdout,
    /notifications do not reach the notification target "a".*429 Too Many.*tsctl notify test a/s,
  );
  const connection = openConnection({ kind: "unix", path: cluster.socket }, { timeoutMs: 60_000 });
  const mirror = new ClusterMirror(connection);
  const stop = new AbortController();
  const mirroring = mirror.run(stop.signal).finally(() => connection.close());
  await cluster
    .until("the dashboard knows", () => !!mirror.snapshot?.notifications?.some(({ error }) => error))
    .finally(() => stop.abort());
  await mirroring;
  await cluster.pass(60_000);
  await tsctl("service rm web");
  await cluster.pass(90_000);
  t.deepEqual(titles("b"), [BEGUN, 'Warning: notifications do not reach the notification target "a"', ENDED]);
  t.like(await list(), [{ status: "failing", waiting: 2 }, { status: "ok" }]);
  t.like(await tsctl("notify test"), { status: 1, stdout: "b\n" });
  statuses.a = 200;
  t.is((await tsctl("notify test a")).status, 0);
  await cluster.pass(5000);
  t.deepEqual(titles("a"), [BEGUN, ENDED]);
});

test.serial("a queue is limited, and a message that the server rejects does not block it", async (t) => {
  const { cluster, statuses, add, list } = await start(t);
  await add("a");
  statuses.a = 400;
  await cluster.manager.store.update((tx) => {
    for (let at = 0; at < 52; at++) enqueue(tx, "a", { id: `m${at}`, timeMs: at, entries: [], omitted: 0 });
  });
  await cluster.until("one is rejected", () =>
    cluster.manager.store.view((read) => queueOf(read, "a")[0]?.id === "m3"),
  );
  t.like(await list(), [{ status: "failing", waiting: 49, dropped: 3 }]);
});

test.serial("heartbeats write nothing, and stop while nobody else can be told", async (t) => {
  const { cluster, statuses, add, to, breakService, list } = await start(t);
  const beatsInTwoMinutes = async () => {
    const before = to("beat").length;
    await cluster.pass(120_000);
    return to("beat").length - before;
  };
  await add("beat", "--kind heartbeat");
  await cluster.pass(30_000);
  const { version } = cluster.manager.store;
  t.is(await beatsInTwoMinutes(), 2);
  t.is(cluster.manager.store.version, version);
  await breakService();
  t.is(await beatsInTwoMinutes(), 0);
  statuses.chat = 500;
  await add("chat", "--no-test");
  t.true((await beatsInTwoMinutes()) > 0);
  t.is(await beatsInTwoMinutes(), 0);
  t.like((await list())[0], { status: "paused", reason: "messages reach no target" });
});

test.serial("bad input gets one line without the URL, and stores nothing", async (t) => {
  const { host, statuses, tsctl, add, to, list } = await start(t);
  const url = `http://${host}/${PRIVATE}`;
  statuses.moved = 302;
  statuses.gone = 404;
  for (const [{ status, stderr }, expected] of [
    [await add("moved"), /302 Found, and redirects are not followed/],
    [
      await add("gone"),
      /the test of notification target "gone" failed: the server answered 404 Not Found; check the URL/,
    ],
    [await add("tls", "", url.replace("http", "https")), /the TLS handshake failed/],
    [await add("escape", "", `http://%zz:${PRIVATE}@${host}/`), /the request to the server failed/],
    [await add("text", "", PRIVATE), /the secret "text" must contain exactly one URL/],
    [await add("two", "", `${url}\n${url}`), /must contain exactly one URL/],
    [await add("kind", "--kind mail"), /--kind must be one of webhook, /],
    [await tsctl(`notify add a --url-secret ${url}`), /takes the name of a secret/],
    [
      await tsctl(`notify add ${url} --url-secret gone`),
      /name of the notification target is not valid.* up to 63 letters/s,
    ],
    [await tsctl("notify add a --url-secret none"), /no such secret: none/],
    [await tsctl("notify add a"), /--url-secret is required/],
    [await add("beat", "--kind heartbeat --errors-only"), /a heartbeat target only gets regular pings/],
    [await tsctl("silence add --for 1h --reason r"), /say what to silence/],
    [await tsctl("silence add --node host1 --reason r"), /--for is required/],
    [await tsctl("silence add --node host1 --for 1h"), /--reason is required/],
    [await tsctl("silence add --node host1 --for soon --reason r"), /"soon" is not a duration/],
    [await tsctl("silence add --node host1 --for 31d --reason r"), /between 1 second and 30 days/],
    [await tsctl("silence add --node host1 --for 0 --reason r"), /between 1 second and 30 days/],
    [await tsctl(`silence add --node host1 --for 1h --reason ${"r".repeat(201)}`), /1 to 200 characters/],
    [await tsctl("silence add --node host1 --stack a --for 1h --reason r"), /--node cannot be combined with --stack/],
    [await tsctl("silence add --node none --for 1h --reason r"), /no such node: none/],
    [await tsctl("silence add --stack none --for 1h --reason r"), /no such stack: none/],
    [await tsctl("silence add --problem none --for 1h --reason r"), /no problem is named "none"/],
    [await tsctl("silence rm none"), /no such silence: none/],
    [await tsctl("notify rm a"), /no such notification target: a/],
    [await tsctl("notify test"), /there is no notification target/],
  ] as const) {
    t.not(status, 0);
    t.regex(oneLine(stderr), expected);
  }
  t.deepEqual([await list(), to("elsewhere"), (await tsctl("silence ls -q")).stdout], [[], [], ""]);
});

test.serial("a heartbeat that the server does not count has failed, despite the status 200", async (t) => {
  const { cluster, bodies, tsctl, add, list } = await start(t);
  for (const [name, body, expected] of [
    ["unknown", "OK (not found)", /the monitoring server does not know this URL/],
    ["limited", "OK (rate limited)", /this URL is called too often/],
    ["kuma", '{"ok":false,"msg":"', /it has not counted the heartbeat/],
  ] as const) {
    bodies[name] = body;
    t.regex((await add(name, "--kind heartbeat")).stderr, expected);
  }
  bodies.checks = "OK";
  bodies.kuma2 = '{"ok":true}';
  for (const name of ["checks", "kuma2"]) t.is((await add(name, "--kind heartbeat")).status, 0);
  bodies.checks = "OK (not found)";
  await cluster.pass(70_000);
  t.like(await list(), [{ status: "failing" }, { status: "ok" }]);
  t.regex((await tsctl("why")).stdout, /heartbeats do not reach the notification target "checks"/);
});

test.serial("a silenced problem is listed, stops no heartbeat, and is sent when the silence is over", async (t) => {
  const { cluster, tsctl, add, titles, breakService, list } = await start(t);
  await add("beat", "--kind heartbeat");
  await breakService();
  t.like(await list(), [{ status: "paused" }]);
  const [{ key }] = JSON.parse((await tsctl("why --format json")).stdout);
  const { stdout: id } = await tsctl(`silence add --problem ${key} --for 1m --reason first`);
  t.is((await tsctl(`silence add --problem ${key} --for 2m --reason waiting`)).stdout, id);
  t.like(JSON.parse((await tsctl("silence ls --format json")).stdout), [{ id: id.trim(), reason: "waiting" }]);
  const connection = openConnection({ kind: "unix", path: cluster.socket }, { timeoutMs: 60_000 });
  const snapshot = await takeSnapshot(connection, 60_000).finally(() => connection.close());
  const nowMs = cluster.clock.now();
  t.regex(
    clusterPage(snapshot, findProblems(snapshot, nowMs), nowMs),
    /Error.*\n {2}Silenced: no notifications until \S+Z \(reason: "waiting"\)\n/s,
  );
  await add("a", "--errors-only");
  await cluster.pass(100_000);
  t.deepEqual(titles("a"), []);
  await tsctl("notify rm a");
  t.like(await list(), [{ reason: "" }]);
  await tsctl("notify add a --url-secret a --errors-only");
  await cluster.pass(45_000);
  t.deepEqual(titles("a"), ["Still an error: service web: 0 of 1 replicas run"]);

  const { stdout: other } = await tsctl("silence add --node host1 --for 7d --reason disk");
  t.is((await tsctl(`silence rm ${other.trim()}`)).stdout, other);
  t.is((await tsctl("silence ls -q")).stdout, "");
  const { stdout: history } = await tsctl("events --since 1 --until 0s --filter type=silence");
  t.regex(history, /first.*waiting.*is over.*node host1 silenced until .*: disk.*was ended/s);
});

test.serial("an automatic rollback is sent, and one that was asked for is not", async (t) => {
  const { cluster, tsctl, add, titles } = await start(t);
  await add("a");
  const { id } = await cluster.createService(
    processService("web", 1, { update: { failureAction: FailureAction.ROLLBACK } }),
  );
  await cluster.untilRunning(id, 1);
  const change = async (line: string, outcome: string) => {
    t.is((await tsctl(line)).status, 0);
    // The agent's reports take real time, which the manager's clock would outrun.
    await until(outcome, async () => {
      await cluster.pass(1000);
      return cluster.service(id)!.updateStatus?.message === outcome;
    });
    await cluster.pass(180_000);
  };
  await change("service update -d --env-add A=1 web", "update completed");
  await change("service rollback -d web", "rollback completed");
  t.deepEqual(titles("a"), []);
  cluster.agents[0]!.outcome = ({ spec }) => (spec!.forceUpdate > 0 ? TaskState.FAILED : TaskState.RUNNING);
  await change("service update -d --force web", "rollback completed");
  t.deepEqual(titles("a"), ["Warning: service web: its update has failed, and was rolled back"]);
});

test.serial("a target that asks for deployments gets the outcome of each later release once", async (t) => {
  const { cluster, tsctl, add, to, titles, list } = await start(t);
  await cluster.createService(
    processService("", 1, { annotations: { name: "shop_web", labels: { [STACK_LABEL]: "shop" } } }),
  );
  const origin = ReleaseOrigin.fromPartial({ commit: "abc1234".padEnd(40, "0"), message: "Free shipping" });
  const finish = async (number: number, state: State) => {
    await cluster.call(ReleasesService.finish, { stack: "shop", number, state });
    await cluster.manager.idle();
    await cluster.pass(3000);
  };
  const release = async (state: State) => {
    const { number } = await cluster.call(ReleasesService.begin, { stack: "shop", origin, changesServices: true });
    await finish(number, state);
    return number;
  };
  await release(State.DEPLOYED);
  await add("team", "--deployments");
  await add("phone");
  t.regex((await add("beat", "--kind heartbeat --deployments")).stderr, /leave out --deployments/);
  t.like(await list(), [{ deployments: false }, { deployments: true }]);
  const good = await release(State.DEPLOYED);
  const bad = await release(State.FAILED);
  await finish(bad, State.DEPLOYED);
  await cluster.pass(20_000);
  t.deepEqual(titles("team"), [
    `Release ${good} of shop has succeeded`,
    `Release ${bad} of shop has failed`,
    `Release ${bad} of shop has succeeded`,
  ]);
  t.deepEqual(titles("phone"), []);
  const { message, deployment } = JSON.parse(to("team")[2]!.body);
  t.regex(message, /^Author: a client on .*\nCommit: abc1234\d*\nMessage: Free shipping\nNext step: tsctl why shop$/);
  t.like(deployment, { stack: "shop", release: bad, state: "failed", commit: origin.commit });

  await cluster.addDockerManager();
  t.regex(oneLine((await tsctl("notify add other --url-secret team --deployments")).stderr), /on n1 first/);
});
