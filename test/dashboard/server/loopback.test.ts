/** Tests the server of `tsctl dashboard` over HTTP, in front of a real manager. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import test from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { MAX_TABS_PER_NAME } from "../../../src/dashboard/server/dashboard.js";
import type { View } from "../../../src/dashboard/views/view.js";
import { BUILD } from "../../../src/host/installation.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { UnreachableError } from "../../../src/operations/connection.js";
import { ClientError } from "../../../src/operations/failure.js";
import { serviceName } from "../../../src/operations/objects.js";
import { ManagerGroup, WITHOUT_HEARTBEATS } from "../../manager/manager-group.js";
import { processService, TestCluster } from "../../manager/test-cluster.js";
import { Client, outputOf, serve, tsctlAt } from "./client.js";

const names: View = () => ({
  names: { compute: ({ snapshot }) => [...snapshot().services.values()].map(serviceName).sort() },
});

test("a link signs one browser in, which stays signed in until it signs out", async (t) => {
  const { socket } = await TestCluster.start(t, 0);
  const { client, links } = await serve(t, socket, { views: { overview: names } });
  t.regex(links[0]!, /^http:\/\/127\.0\.0\.1:\d+\/#token=[0-9a-f]{64}$/);
  const other = new Client(client.origin);
  t.like(await other.logIn(links[0]!), {
    status: 401,
    body: { message: 'this link was already used: open the newest link that "tsctl dashboard" has printed' },
  });
  t.is((await other.get("/api/stream")).status, 401);
  t.is((await other.get("/api/stream", { cookie: `key=${client.key}` })).status, 401);
  t.is((await other.post("apply", {})).status, 401);
  const both = await Promise.all([other, new Client(client.origin)].map((one) => one.logIn(links[1]!)));
  t.deepEqual(both.map(({ status }) => status).sort(), [200, 401]);
  t.is(both.find(({ status }) => status === 200)!.headers["set-cookie"], undefined);
  t.is(links.length, 3);

  const tabs = [await client.open(), await client.open()];
  for (const tab of tabs) t.deepEqual(await tab.first("names"), []);
  t.like(tabs[0]!.messages[0], { kind: "status", session: { name: "ann", role: "operator" } });
  await client.post("logout", {});
  await until("the tabs' streams end", () => tabs.every(({ hasEnded }) => hasEnded));
  t.is((await client.get("/api/stream")).status, 401);
});

test("the page has a strict policy, and wrong requests get one line", async (t) => {
  const { socket } = await TestCluster.start(t, 0);
  const { client, logged } = await serve(t, socket);
  const { body, headers } = await client.get("/");
  t.regex(
    String(headers["content-security-policy"]),
    /^default-src 'none'; script-src 'self'; .*frame-ancestors 'none'/,
  );
  t.notRegex(String(headers["content-security-policy"]), /unsafe/);
  const files = [...body.matchAll(/(?:src|href)="(.*?)"/g)].map(([, path]) => path!);
  t.is(files.length, 3);
  for (const path of files) {
    const file = await client.get(path, { "accept-encoding": "gzip" });
    t.like(file, { status: 200, headers: { "content-encoding": "gzip", "x-content-type-options": "nosniff" } });
    t.is((await client.get(path, { "if-none-match": file.headers.etag! })).status, 304);
  }
  const scale = { kind: "scale", serviceId: "none", replicas: 1 };
  const answers = await Promise.all([
    client.get("/tsctl.cjs"),
    client.get("/", { host: "rebound.test" }),
    client.get("/api/stream", { host: "rebound.test" }),
    client.get("/api/stream", { "sec-fetch-site": "same-site" }),
    client.get("/api/apply"),
    client.post("plan", scale, { origin: "http://127.0.0.1:1" }),
    client.post("login", { token: "x" }, { origin: "http://other.test" }),
    client.post("plan", scale, { "content-type": "text/plain" }),
    client.post("plan", "{"),
    client.post("plan", "null"),
    client.post("plan", { ...scale, replicas: -1 }),
    client.post("plan", { ...scale, padding: "x".repeat(10_000) }),
    client.post("apply", { action: scale }),
    client.post("plan", scale),
  ]);
  t.deepEqual(
    answers.map(({ status }) => status),
    [404, 421, 421, 403, 405, 403, 403, 415, 400, 400, 400, 413, 400, 404],
  );
  t.deepEqual(logged, []);
});

test("tabs share a part, and get it again only when it differs", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  let computed = 0;
  const overview: View = (route) => ({
    ...names(route),
    tasks: { compute: ({ snapshot }) => snapshot().tasks.size },
    hourly: { compute: () => ++computed, intervalMs: 3_600_000 },
  });
  const { client } = await serve(t, cluster.socket, { views: { overview } });
  const first = await client.open({ a: "1", b: "2" });
  await first.first("names");
  const tabs = [first, await client.open({ b: "2", a: "1" })];
  const { id } = await cluster.createService(processService("web", 1));
  const haveTasks = (count: number) =>
    until(`${count} tasks are shown`, () => tabs.every((tab) => tab.of("tasks").at(-1) === count));
  await haveTasks(1);
  await cluster.updateService(id, () => processService("web", 3));
  await haveTasks(3);
  for (const tab of tabs) t.deepEqual([tab.of("names"), tab.of("hourly")], [[[], ["web"]], [1]]);
  t.is(await (await client.open({ a: "2" })).first("hourly"), 2);
});

test("a part that fails does not affect the others, and a view can change nothing", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { id: serviceId } = await cluster.createService(processService("web", 0));
  let isFollowed = true;
  const overview: View = (route) => ({
    ...names(route),
    expected: { compute: () => Promise.reject(new ClientError("no such task: x")) },
    writing: { compute: ({ connection }) => connection.call(ControlService.removeService, { serviceId }) },
    lines: {
      async follow(_, send, signal) {
        await send(["one", "two"]);
        await once(signal, "abort");
        isFollowed = false;
      },
    },
  });
  const { client, logged } = await serve(t, cluster.socket, { views: { overview } });
  const tab = await client.open();
  t.deepEqual(await Promise.all(["names", "expected", "writing", "lines"].map((name) => tab.first(name))), [
    ["web"],
    "no such task: x",
    "internal error; see the log of the dashboard's server",
    ["one", "two"],
  ]);
  t.regex(logged.join(), /views may not call \/docker.swarmkit.v1.Control\/RemoveService/);
  t.truthy(cluster.service(serviceId));
  t.is(await (await client.open({ view: "constructor" })).first("view"), "no such view: constructor");
  tab.close();
  await until("the followed part ends", () => !isFollowed);
});

test("the number of tabs is limited, and a closed one makes room", async (t) => {
  const { socket } = await TestCluster.start(t, 0);
  const { client } = await serve(t, socket, { views: { overview: names } });
  const tabs = await Promise.all(Array.from({ length: MAX_TABS_PER_NAME }, () => client.open()));
  await t.throwsAsync(client.open(), { message: /^429: .*too many tabs/ });
  tabs[0]!.close();
  await until("another tab opens", () => client.open().then(Boolean, () => false), { intervalMs: 100 });
});

test("a tab is told why its data is stale, and catches up when the manager is back", async (t) => {
  const group = await ManagerGroup.start(t, 2, WITHOUT_HEARTBEATS);
  const [own, other] = group.hosts as [(typeof group.hosts)[0], (typeof group.hosts)[0]];
  const logs: View = () => ({ lines: { follow: () => Promise.reject(new UnreachableError("gone")) } });
  const { client } = await serve(t, own.socket, { views: { overview: names, logs } });
  const tab = await client.open();
  await tab.first("names");
  const says = (reason: RegExp) => until(`the status is ${reason}`, () => reason.test(tab.status?.stale ?? "none"));
  await other.stop();
  await says(/^the managers have no leader/);
  const interrupted = await client.open({ view: "logs" });
  t.is(await interrupted.first("lines"), "gone");
  await own.stop();
  await says(/^Cannot connect to the tswarm daemon/);
  await Promise.all([own.start(), other.start()]);
  await (await group.leader()).call(ControlService.createService, { spec: processService("web", 0) });
  await says(/^$/);
  await until("the new service is shown", () => tab.of("names").length > 1);
  t.deepEqual(tab.of("names"), [[], ["web"]]);
  await until("the tab whose followed part has failed starts over", () => interrupted.hasEnded);
});

test("tsctl dashboard makes a viewer of a read-only certificate, and ends with Ctrl-C", async (t) => {
  const [host] = (await ManagerGroup.start(t, 1, WITHOUT_HEARTBEATS)).hosts;
  const file = join(host!.dir, "bob.pem");
  await outputOf(tsctlAt(host!.socket)("cluster", "client-certificate", "--read-only", "-o", file, "bob"));
  const args = [join(BUILD, "src/cli/main.js"), "-s", host!.address, "--certificate", file, "dashboard"];
  const child = spawn(process.execPath, args, { env: {}, stdio: ["ignore", "pipe", "ignore"] });
  t.teardown(() => child.kill("SIGKILL"));
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const link = (await lines.next()).value!;
  const client = new Client(new URL(link).origin);
  t.like((await client.logIn(link)).body, { name: "bob", role: "viewer" });
  t.regex((await lines.next()).value!, /#token=/);
  t.like(await client.post("plan", { kind: "drain", nodeId: host!.nodeId }), {
    status: 403,
    body: { message: "a viewer cannot change anything" },
  });
  const taken = await tsctlAt(host!.socket)("dashboard", "--port", new URL(link).port);
  t.like(taken, { status: 1, stdout: "" });
  t.regex(oneLine(taken.stderr), /address already in use; choose another port with --port\n$/);
  await client.open();
  child.kill("SIGINT");
  t.deepEqual(await once(child, "exit"), [0, null]);
});
