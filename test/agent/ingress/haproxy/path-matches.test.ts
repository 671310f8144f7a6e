/** Exact paths, paths that start so, and denied ones in a real HAProxy: which route gets a request, and that no spelling leads past one. */
import { Agent } from "node:http";
import test, { type ExecutionContext } from "ava";
import * as fc from "fast-check";
import type { ProxyRoute } from "../../../../src/api/generated/tswarm/v1/ingress.js";
import { routeOfRequest } from "../../../../src/model/ingress/route-paths.js";
import "../../../seed.js";
import { rounds } from "../../../soak.js";
import { answerer, seenIn, send } from "./clients.js";
import { readings, spellings } from "./path-readings.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { Task } from "./tasks.js";
import { plain, withRules } from "./wanted.js";

const ELSEWHERE = { allowed: ["192.0.2.0/24"] };
const denied = (address: string) => withRules(plain(address, "web"), { denies: true });
const moved = (address: string, location: string, more = {}) =>
  withRules(plain(address, "web"), { redirect: { location, status: 308 }, ...more });

async function start(t: ExecutionContext, routes: readonly ProxyRoute[]) {
  const tasks = await Promise.all(["web", "one", "two", "three"].map((name) => Task.start(t, name)));
  const servers = Object.fromEntries(tasks.map((task) => [task.taskId, [task]]));
  const agent = new Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  const proxy = await RunningHaproxy.start(t, { routes, servers });
  return { proxy, servers, ask: (address: string) => answerer(proxy, `http://${address}`, { agent }) };
}

test("the proxy chooses the route that the model names, also after changes at run time", async (t) => {
  const { proxy, servers, ask } = await start(t, []);
  const paths = ["/", "/$", "/a", "/a$", "/a/$", "/a*", "/a/*", "/ab", "/ab*", "/a/b", "/a/b$", "/a/b*", "/a/b/*"];
  const addresses = ["x.wild.test", "*.wild.test"].flatMap((host) => paths.map((path) => host + path));
  const requests = ["/", "/a", "/a/", "/ab", "/ab/", "/abc", "/a.php", "/a/b", "/a/b/", "/a/bc", "/a/b/c", "/c"];
  const property = fc.property(fc.shuffledSubarray(addresses, { maxLength: 8 }), async (chosen) => {
    const routes = chosen.map((address, at) => plain(address, Object.keys(servers)[at % 4]!));
    await proxy.apply({ routes, servers });
    for (const path of requests) {
      const expected = routeOfRequest(routes, "x.wild.test", path)?.shares[0]?.serviceId ?? 404;
      const answer = await ask(`x.wild.test${path}?q=/a`);
      if (answer !== expected) throw new Error(`${path} has got ${answer} instead of ${expected}`);
    }
  });
  await t.notThrowsAsync(fc.assert(property, { numRuns: rounds(60, 2000) }));
});

const GUARDED = [
  plain("a.test", "web"),
  denied("a.test/admin$"),
  denied("a.test/api/keys/$"),
  denied("a.test/pub*"),
  withRules(plain("a.test/x/*", "two"), ELSEWHERE),
  plain("a.test/api", "one"),
];

test("no kind of server reads a path that is served as one that is denied or protected", async (t) => {
  const { ask } = await start(t, GUARDED);
  let served = 0;
  const property = fc.property(spellings, async (path) => {
    if (typeof (await ask(`a.test${path}`)) === "number") return;
    served++;
    for (const [server, read] of [...readings(path), ["Fastify", path.split(";")[0]!]]) {
      if (/^\/(admin\/?$|api\/keys\/?$|pub|x(\/|$))/i.test(read)) throw new Error(`${server} reads ${read}`);
    }
  });
  await fc.assert(property, { numRuns: rounds(3000, 100_000) });
  t.true(served > 300, `${served} paths were served`);
});

const ANSWERS: Readonly<Record<string, string | number>> = {
  "a.test/admin": 403,
  "a.test/admin?x=1": 403,
  "a.test/admin/": 400,
  "a.test/Admin": 400,
  "a.test/%61dmin": 400,
  "a.test//admin": 400,
  "a.test/admin/.": 400,
  "a.test/admin/y/..": 400,
  "a.test/admin;x": 400,
  "a.test/admin%00/y": 400,
  "a.test/admin/y": "web",
  "a.test/admins": "web",
  "a.test/y;z/admin": "web",
  "a.test/api/keys/": 403,
  "a.test/api/keys": 400,
  "a.test/api/keys/1": "one",
  "a.test/pub.php": 403,
  "a.test/PUBlic": 400,
  "a.test/pu": "web",
  "a.test/x/": 403,
  "a.test/x": 400,
  "a.test/xy": "web",
  "root.test/": 403,
  "root.test//": 400,
  "root.test/y/..": 400,
  "root.test/y": "web",
  "private.test/health": "one",
  "private.test/health/": 403,
  "private.test/health/../y": 403,
  "limited.test/login": "web",
  "limited.test/%6cogin": 400,
  "part.wild.test/admin": 403,
  "part.wild.test/admin/": 400,
  "other.wild.test/admin/": "web",
  "other.wild.test/metrics/": 400,
  "own.wild.test/metrics/": "one",
};

test("another spelling of a guarded path gets 400, and its neighbors are served", async (t) => {
  const { ask } = await start(t, [
    ...GUARDED,
    plain("root.test", "web"),
    denied("root.test/$"),
    withRules(plain("private.test", "web"), ELSEWHERE),
    plain("private.test/health$", "one"),
    plain("limited.test", "web"),
    withRules(plain("limited.test/login$", "web"), { rateLimit: { requests: 5, periodSeconds: 60 } }),
    plain("*.wild.test", "web"),
    denied("part.wild.test/admin$"),
    denied("*.wild.test/metrics$"),
    plain("own.wild.test/metrics", "one"),
  ]);
  for (const [address, answer] of Object.entries(ANSWERS)) t.is(await ask(address), answer, address);
});

test("an exact path is redirected to a fixed target, and a path that starts so keeps its rest", async (t) => {
  const { proxy, ask } = await start(t, [
    moved("a.test/app$", "/app/", { allowed: ["127.0.0.0/8"] }),
    plain("a.test/app", "one"),
    moved("a.test/$", "https://b.test/start"),
    moved("a.test/old*", "/new"),
    moved("a.test/go*", "https://b.test"),
    moved("a.test/dir/*", "/"),
    withRules(plain("a.test/cut*", "two"), { stripsPrefix: true }),
  ]);
  const locations = {
    "/app": "/app/",
    "/app?x=1": "/app/?x=1",
    "/?x=1": "https://b.test/start?x=1",
    "/old.php?x": "/new.php?x",
    "/old/y": "/new/y",
    "/go.other.test": "https://b.test/.other.test",
    "/dir/": "/",
    "/dir/y": "/y",
    "/dir//other.test": "/other.test",
  };
  for (const [path, location] of Object.entries(locations))
    t.is((await send(proxy, `http://a.test${path}`)).headers.location, location, path);
  t.deepEqual([await ask("a.test/app/"), await ask("a.test/app/y"), await ask("a.test/cut../y")], ["one", "one", 400]);
  t.is(seenIn(await send(proxy, "http://a.test/cutlery/y")).url, "/lery/y");
});
