/** The backends of routes with rules or ports of their own, in a real HAProxy: their servers, their reloads, and how they fail. */
import { readdirSync, writeFileSync } from "node:fs";
import { Agent, type ServerResponse } from "node:http";
import { Agent as TlsAgent } from "node:https";
import test from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import type { WantedServer } from "../../../../src/agent/ingress/wanted.js";
import type { HttpTarget, ProxyRoute } from "../../../../src/api/generated/tswarm/v1/ingress.js";
import type { RouteRules } from "../../../../src/api/generated/tswarm/v1/route_rules.js";
import { answerer, seenIn, send } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { certificate, Task } from "./tasks.js";
import { type ProxySetup, plain, route, wantedOf, withRules } from "./wanted.js";

const marked = (value: string): Partial<RouteRules> => ({ responseHeaders: [{ name: "x-mark", value }] });
const targetOf = ({ port, isH2c, isTls }: Task): HttpTarget => ({ port, isH2c, isTls });

function answers(proxy: RunningHaproxy, ...addresses: string[]): Promise<(string | number)[]> {
  return Promise.all(addresses.map((address) => answerer(proxy, `http://${address}`)));
}

test("new rules need one reload and new tasks none; the counts go on, and what is unused goes", async (t) => {
  const old = await Task.start(t, "old");
  const next = await Task.start(t, "next");
  const open = [plain("a.test", "web")];
  const routes = [...open, withRules(plain("a.test/api", "web"), marked("1"))];
  const proxy = await RunningHaproxy.start(t, { routes: open, servers: { web: [old] } }, { sweepSeconds: 0 });
  const counted = (count: number) =>
    until(`${count} requests are counted`, async () => (await proxy.control.counts()).get("web")?.requests === count);
  t.deepEqual(await answers(proxy, "a.test/api"), ["old"]);
  await counted(1);
  await proxy.apply({ routes, servers: { web: [old] } });
  const workerId = await proxy.workerId();
  t.deepEqual(await answers(proxy, "a.test", "a.test/api"), ["old", "old"]);
  await counted(3);

  const wanted = wantedOf({ routes, servers: { web: [next] }, passwordFiles: [{ secretId: "s", text: "" }] });
  await proxy.control.apply(wanted);
  await until("the old task has no connections", () => old.connections.size === 0);
  const adopted = await proxy.adopt().adopted();
  t.deepEqual(adopted?.passwordFiles, wanted.passwordFiles);
  await proxy.control.apply({ ...wanted, ...adopted });
  t.deepEqual(await answers(proxy, "a.test", "a.test/api"), ["next", "next"]);
  await counted(5);

  await proxy.apply({ routes: open, servers: { web: [next] } });
  t.is((await send(proxy, "http://a.test/api")).headers["x-mark"], undefined);
  await until("the backend is swept", async () => {
    await proxy.control.maintain();
    return !/ r[0-9a-f]{16}/.test((await proxy.ask(`show map ${proxy.paths.maps.services}`)).replace(/^0x\S+/gm, ""));
  });
  t.deepEqual(
    readdirSync(proxy.paths.backends).filter((name) => name.startsWith("r")),
    [],
  );
  await counted(6);
  await proxy.apply({ routes, servers: { web: [old] } });
  t.deepEqual(await answers(proxy, "a.test/api"), ["old"], "the worker still has the backend");
  t.is(await proxy.workerId(), workerId);
});

test("each route reaches its port of a task, by HTTP or HTTPS, also while the ports change", async (t) => {
  const main = await Task.start(t, "main");
  const at = { address: main.address, port: 0 };
  const admin = await Task.start(t, "admin", at);
  const moved = await Task.start(t, "moved", at);
  const secure = await Task.start(t, "secure", at, certificate("task", ["any.test"]).pem);
  const task = (taskId: string, first: Task, routes: Record<string, HttpTarget>): WantedServer => ({
    taskId,
    address: main.address,
    ...targetOf(first),
    others: { routes },
  });
  const named = (name: string, port: Task): ProxyRoute =>
    withRules(plain(`a.test/${name}`, "web"), {}, { route: name, target: targetOf(port) });
  const routesAt = (first: Task, second: Task): ProxyRoute[] => [
    withRules(plain("a.test", "web"), {}, { target: targetOf(first) }),
    named("same", first),
    named("admin", second),
    named("tls", secure),
  ];
  const first = task("t1", main, { admin: targetOf(admin) });
  const proxy = await RunningHaproxy.start(t, {});
  const served = async (routes: ProxyRoute[], one: WantedServer) => {
    await proxy.apply({ routes, servers: { web: [one] } });
    return answers(proxy, "a.test", "a.test/same", "a.test/admin", "a.test/tls");
  };
  t.deepEqual(await served(routesAt(main, admin), first), ["main", "main", "admin", 503], "no other port stands in");
  t.deepEqual(
    await served(routesAt(moved, moved), first),
    ["main", "main", "admin", 503],
    "a task that lacks the new port",
  );
  t.deepEqual(
    await served(routesAt(admin, main), first),
    ["admin", "admin", "main", 503],
    "a task that has it elsewhere",
  );
  const guarded = withRules(
    plain("a.test/admin", "web"),
    { allowed: ["192.0.2.1"] },
    { route: "admin", target: targetOf(main) },
  );
  t.deepEqual(
    await served(routesAt(moved, main).with(2, guarded), first),
    [503, 503, 403, 503],
    "a port that is now protected",
  );
  const second = task("t2", secure, { admin: targetOf(admin) });
  t.deepEqual(await served(routesAt(secure, admin), second), ["secure", "secure", "admin", "secure"]);
  t.deepEqual(await served(routesAt(secure, admin), { ...second, port: 0 }), [503, 503, "admin", 503], "a silent port");
  t.deepEqual(proxy.control.refusals, []);
});

test("a route that is closed or not valid answers 503, and does not fall to a shorter path", async (t) => {
  const web = await Task.start(t, "web");
  const upstream = (url: string) => ({ url, skipsVerification: false });
  const spoilt: readonly Partial<RouteRules>[] = [
    marked("a\r\nb"),
    marked("é"),
    { responseHeaders: [{ name: "x y", value: "" }] },
    { responseHeaders: ["a", "b", "c", "d"].map((name) => ({ name, value: "x".repeat(4000) })) },
    { hsts: "\n" },
    { cors: { origins: ["https://a.test -f x"], allowsCredentials: false } },
    { cors: { origins: ["*"], allowsCredentials: true } },
    ...["//b.test", "/\\b.test", "b.test", "https://b.test/ if", ""].map((location) => ({
      redirect: { location, status: 308 },
    })),
    { redirect: { location: "/", status: 200 } },
    ...["ftp://b.test", "http://b.test:99999", "http://b.test ssl", ""].map((url) => ({ upstream: upstream(url) })),
    { forwardAuth: { serviceId: "a b", upstream: upstream("http://login:80") } },
    { algorithm: "later" },
    { allowed: ["nobody"] },
    { basicAuth: { secretId: "missing" } },
  ];
  const routes = [
    ...spoilt.map((rules, index) => withRules(plain(`a.test/${index}`, "web"), rules)),
    plain("a.test/weight", { web: 101 }),
    withRules(plain("a.test/closed", "web"), { closedBecause: "its secret is missing" }),
  ];
  const proxy = await RunningHaproxy.start(t, {});
  const workerId = await proxy.workerId();
  await proxy.apply({ routes: [plain("a.test", "web"), ...routes], servers: { web: [web] } });
  for (const { path } of routes) {
    const body = "503 This route is closed, since its settings cannot be applied\n";
    t.like(await send(proxy, `http://a.test${path}`), { status: 503, body }, path);
  }
  t.is(proxy.control.refusals.length, routes.length - 1, "the leader knows of the last one");
  t.is(proxy.control.refusals[0], "the route a.test/0 is closed: its list of response headers is not valid");
  t.is(await proxy.workerId(), workerId);
});

test("while a reload fails, routes that have gained access rules are closed, and the others follow their tasks", async (t) => {
  const old = await Task.start(t, "old");
  const next = await Task.start(t, "next");
  const target = targetOf(old);
  const heir = await Task.start(t, "heir", { address: next.address, port: old.port });
  const routeOf = (address: string, rules: Partial<RouteRules>) => withRules(plain(address, "web"), rules, { target });
  const before = [
    routeOf("a.test", {}),
    routeOf("b.test", marked("1")),
    routeOf("c.test", {}),
    routeOf("gone.test", {}),
  ];
  const proxy = await RunningHaproxy.start(t, { routes: before, servers: { web: [old] } });
  writeFileSync(`${proxy.paths.backends}/stray.cfg`, "backend stray\n  nonsense\n");
  const guard = { allowed: ["192.0.2.0/24"] };
  const after = [
    routeOf("a.test", marked("2")),
    routeOf("a.test/admin", guard),
    routeOf("b.test", marked("2")),
    routeOf("c.test", guard),
  ];
  const setup: ProxySetup = { routes: after, servers: { web: [heir] } };
  await t.throwsAsync(proxy.apply(setup), { message: /^HAProxy cannot reload: / });
  const all = () => answers(proxy, "a.test", "a.test/admin", "a.test/%61dmin", "b.test", "c.test", "gone.test");
  const during = await all();
  t.deepEqual(during.toSpliced(2, 1), ["heir", 503, "heir", 503, 404]);
  t.true(during[2] === 400 || during[2] === 503);

  const adopted = await proxy.adopt().adopted();
  await proxy.control.apply({ ...wantedOf(setup), ...adopted });
  t.deepEqual((await all()).toSpliced(2, 1), ["heir", 403, "heir", 403, 404]);
});

test("an old worker's last request gets the new rules, once, and with the client's address", async (t) => {
  const web = await Task.start(t, "web");
  const setupOf = (allowed: string, mark: string): ProxySetup => {
    const cors = { origins: ["https://app.test"], allowsCredentials: false };
    const rules = { ...marked(mark), allowed: [allowed], stripsPrefix: true, hsts: "max-age=1", cors };
    return {
      routes: [withRules(route("a.test/x", "web"), rules)],
      certificates,
      servers: { web: [web] },
      trustedProxies: ["127.0.8.1"],
    };
  };
  const certificates = { "a.test": certificate("a", ["a.test"]) };
  const proxy = await RunningHaproxy.start(t, setupOf("127.0.7.0/24", "1"));
  const agents = ["127.0.7.1", "127.0.7.2", "127.0.8.1"].map(
    (localAddress) => new TlsAgent({ keepAlive: true, localAddress }),
  );
  t.teardown(() => agents.forEach((agent) => void agent.destroy()));
  const headers = { "x-forwarded-for": "127.0.7.1" };
  const ask = () => Promise.all(agents.map((agent) => send(proxy, "https://a.test/x/x/x", { agent, headers })));
  t.deepEqual(
    (await ask()).map(({ status }) => status),
    [200, 200, 200],
  );
  await proxy.apply(setupOf("127.0.7.1", "2"));
  const replies = await ask();
  t.deepEqual(
    replies.map(({ status }) => status),
    [200, 403, 200],
  );
  for (const reply of replies) {
    t.like(reply.headers, {
      connection: "close",
      "x-mark": "2",
      vary: "Origin",
      "strict-transport-security": "max-age=1",
    });
  }
  const seen = seenIn(replies[0]!);
  t.is(seen.url, "/x/x");
  t.deepEqual(
    seen.headers.filter((line) => /^x-forwarded-(for|prefix)/.test(line)),
    ["x-forwarded-for: 127.0.7.1", "x-forwarded-prefix: /x"],
  );
});

test("a request that waits for the login service is served although its route loses the rule", async (t) => {
  const web = await Task.start(t, "web");
  const login = await Task.start(t, "login");
  const upstream = { url: `http://login:${login.port}/check`, skipsVerification: false };
  const servers = { web: [web], login: [login] };
  const rules = { forwardAuth: { serviceId: "login", upstream } };
  const routes = [withRules(plain("a.test", "web"), rules, { target: targetOf(web) })];
  const proxy = await RunningHaproxy.start(t, { routes, servers });
  const held = new Promise<ServerResponse>((resolve) => login.handlers.set("/check", (_, answer) => resolve(answer)));
  const waiting = answerer(proxy, "http://a.test");
  const answer = await held;
  await proxy.apply({ routes: [plain("a.test", "web")], servers });
  answer.end();
  t.is(await waiting, "web");
});

test("source-hash gives a client the same task on every proxy, also among services, and moves few clients", async (t) => {
  const tasks = await Promise.all(["t1", "t2", "t3", "t4", "canary"].map((id) => Task.start(t, id)));
  const setupOf = (web: readonly Task[], weight: number): ProxySetup => ({
    routes: [withRules(plain("a.test", { web: 100 - weight, next: weight }), { algorithm: "source-hash" })],
    servers: { web, next: tasks.slice(4) },
    trustedProxies: ["127.0.8.0/24"],
  });
  const first = await RunningHaproxy.start(t, setupOf(tasks.slice(0, 3), 20));
  const second = await RunningHaproxy.start(t, setupOf(tasks.slice(2, 4), 20));
  await second.apply(setupOf(tasks.slice(0, 3).reverse(), 20));
  const clients = Array.from({ length: 100 }, (_, index) => `127.0.9.${index + 1}`);
  const direct = (proxy: RunningHaproxy, port = proxy.ports.http) =>
    Promise.all(clients.map((localAddress) => answerer(proxy, "http://a.test", { localAddress, port })));
  const chosen = await direct(first);
  for (const id of ["t1", "t2", "t3", "canary"]) t.true(chosen.filter((one) => one === id).length > 10, id);
  t.deepEqual(await direct(second, second.ports.mapped), chosen);
  const agent = new Agent({ keepAlive: true, localAddress: "127.0.8.1", maxSockets: 4 });
  t.teardown(() => agent.destroy());
  for (const chain of ["192.0.2.1, CLIENT, 127.0.8.2", "::ffff:CLIENT"]) {
    const forwarded = clients.map((client) =>
      answerer(second, "http://a.test", { agent, headers: { "x-forwarded-for": chain.replace("CLIENT", client) } }),
    );
    t.deepEqual(await Promise.all(forwarded), chosen, chain);
  }

  const unknown = clients.map((client) =>
    answerer(second, "http://a.test", { agent, headers: { "x-forwarded-for": `${client}, unknown` } }),
  );
  t.is(new Set(await Promise.all(unknown)).size, 1, "what stands before an entry that is no address does not count");

  const gainers = async (setup: ProxySetup): Promise<unknown[]> => {
    await first.apply(setup);
    return [...new Set((await direct(first)).filter((one, index) => one !== chosen[index]))];
  };
  const workerId = await first.workerId();
  t.deepEqual(await gainers(setupOf(tasks.slice(0, 4), 20)), ["t4"]);
  t.deepEqual(await gainers(setupOf(tasks.slice(0, 3), 35)), ["canary"]);
  t.is(await first.workerId(), workerId);
  tasks[0]!.stop();
  t.true(
    (await direct(first)).every((one) => typeof one === "string"),
    "the clients of a task that has died go elsewhere",
  );
});

test("least-connections avoids a busy task", async (t) => {
  const tasks = [await Task.start(t, "t1"), await Task.start(t, "t2")];
  const routes = [withRules(plain("a.test", "web"), { algorithm: "least-connections" })];
  const proxy = await RunningHaproxy.start(t, { routes });
  await proxy.apply({ routes, servers: { web: tasks } });
  const held: [Task, ServerResponse][] = [];
  for (const task of tasks) task.handlers.set("/slow", (_, response) => held.push([task, response]));
  const slow = send(proxy, "http://a.test/slow");
  await until("a task is busy", () => held.length > 0);
  const [busy, response] = held[0]!;
  for (let count = 0; count < 6; count++) {
    t.not(await answerer(proxy, "http://a.test"), busy.taskId);
    await until("the request has ended", async () => (await proxy.control.counts()).get("web")?.requests === count + 1);
  }
  response.end();
  await slow;
});
