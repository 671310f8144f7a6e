/** No spelling of a path or a host leads past a route of a real HAProxy, and the spellings that do no harm are served. */
import { Agent } from "node:http";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import test, { type ExecutionContext } from "ava";
import * as fc from "fast-check";
import "../../../seed.js";
import { rounds } from "../../../soak.js";
import { answerer, http2Session, seenIn, sendHttp2 } from "./clients.js";
import { readings, spellings } from "./path-readings.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { certificate, Task } from "./tasks.js";
import { plain, withRules } from "./wanted.js";

const ELSEWHERE = { allowed: ["192.0.2.0/24"] };
/** The service of each prefix, the longest first. Only the host "guarded.test" keeps the test's client out of "admin" and "deep". */
const PREFIXES = { "/admin/pub/": "pub", "/api/keys/": "deep", "/admin/": "admin", "/api/": "api", "/": "web" };
const isKeptOut = (service: string): boolean => service === "admin" || service === "deep";
const serviceOf = (path: string): string =>
  Object.entries(PREFIXES).find(([prefix]) => `${path}/`.startsWith(prefix))?.[1] ?? "web";

async function start(t: ExecutionContext): Promise<RunningHaproxy> {
  const tasks = await Promise.all(Object.values(PREFIXES).map((name) => Task.start(t, name)));
  const routes = Object.entries(PREFIXES).flatMap(([prefix, service]) => {
    const guarded = plain(`guarded.test${prefix.slice(0, -1)}`, service);
    return [
      plain(`open.test${prefix.slice(0, -1)}`, service),
      isKeptOut(service) ? withRules(guarded, ELSEWHERE) : guarded,
    ];
  });
  return RunningHaproxy.start(t, {
    routes: [
      ...routes,
      plain("one.test", "web"),
      plain("*.wild.test", "web"),
      plain("whole.wild.test", "api"),
      ...["part.wild.test/admin", "all.wild.test", "twins.test/admin"].map((one) =>
        withRules(plain(one, "admin"), ELSEWHERE),
      ),
      plain("twins.test/Admin", "web"),
      plain("twins.test/Pub", "pub"),
      plain("twins.test/pub", "api"),
    ],
    servers: Object.fromEntries(tasks.map((task) => [task.taskId, [task]])),
    certificates: { "guarded.test": certificate("guarded", ["guarded.test"]) },
  });
}

test("a path reaches a task only if every kind of server reads it as one of that route", async (t) => {
  const proxy = await start(t);
  const agent = new Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  const passed = new Set<string>();
  const property = fc.property(spellings, fc.constantFrom("open.test", "guarded.test"), async (path, host) => {
    const answer = await answerer(proxy, `http://${host}${path}`, { agent });
    if (answer === 400 && /^(\/[a-z]+)*\/?$/.test(path)) throw new Error("a plain path is refused");
    if (answer === 400 || answer === 403) return;
    passed.add(path);
    for (const [server, read] of readings(path)) {
      const service = serviceOf(host === "guarded.test" ? read.toLowerCase() : read);
      if (service !== answer) throw new Error(`${answer} has answered, but ${server} reads ${read}`);
    }
  });
  await fc.assert(property, { numRuns: rounds(3000, 100_000) });
  t.true(passed.size > 500, `${passed.size} paths were served`);
});

test("a path is served if the readings agree, and on a host with one route whatever it is", async (t) => {
  const proxy = await start(t);
  const agent = new Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  const property = fc.property(spellings, async (path) => {
    if ((await answerer(proxy, `http://one.test${path}`, { agent })) !== "web") return false;
    const below = `/Files${path.replace(/(\.|%(25)?2e){2}/g, "...")}`;
    return (await answerer(proxy, `http://guarded.test${below}`, { agent })) === "web";
  });
  await t.notThrowsAsync(fc.assert(property, { numRuns: rounds(300, 10_000) }));
});

const ANSWERS: Readonly<Record<string, string | number>> = {
  "guarded.test/": "web",
  "guarded.test/api/": "api",
  "guarded.test/admin": 403,
  "GUARDED.test.:80/admin": 403,
  "guarded.test/ADMIN": 400,
  "guarded.test/ADMIN/../x": 400,
  "guarded.test/api/%E2%84%AAeys": 400,
  "guarded.test/admin%C2%A0": 400,
  "guarded.test/x%00/../admin": 400,
  "guarded.test/Admins": "web",
  "guarded.test/admin/pub/Logo.png": "pub",
  "open.test/ADMIN": "web",
  "ALL.wild.test../x": 403,
  "part.wild.test:8080/admin": 403,
  "part.wild.test/Admin": 400,
  "part.wild.test/x/%2e%2e/admin": 400,
  "other.wild.test/Admin": "web",
  "whole.wild.test/x/%2e%2e/admin": "api",
  "twins.test/Admin": 400,
  "twins.test/Pub": "pub",
  "twins.test/pub": "api",
  [`guarded.test/${"%41".repeat(5000)}`]: "web",
  [`guarded.test${"/.".repeat(8000)}/admin`]: 400,
  [`guarded.test/${";".repeat(16_000)}%2fx/admin`]: 400,
  [`guarded.test/${"%".repeat(60_000)}/../admin`]: 400,
};

test("the case of a path, the spelling of a host and a wildcard lead past no access rule", async (t) => {
  const proxy = await start(t);
  for (const [address, answer] of Object.entries(ANSWERS)) {
    t.is(await answerer(proxy, `http://${address}`), answer, address.slice(0, 60));
  }
});

test("nor does a target that is no path, by HTTP/1 or HTTP/2", async (t) => {
  const proxy = await start(t);
  const status = async (line: string, host = "guarded.test"): Promise<number> => {
    const socket = connect(proxy.ports.http, "127.0.0.1");
    socket.write(`${line} HTTP/1.1\r\nHost: ${host}\r\nConnection: close\r\n\r\n`, "latin1");
    return Number((await text(socket)).split(" ")[1]);
  };
  const served = ["GET http://guarded.test/x", "GET HTTP://guarded.test/", "OPTIONS *"];
  t.deepEqual(await Promise.all(served.map((line) => status(line))), [200, 200, 200]);
  const targets = [
    "admin",
    "*/../admin",
    "/admin#/pub",
    "http://guarded.test/admin",
    "http://guarded.test/Admin",
    "http://x\\admin\\@guarded.test/",
    "http://guarded.test?/admin/pub",
    "http:/admin",
    "x://guarded.test/admin",
  ];
  for (const one of targets) t.true([400, 403].includes(await status(`GET ${one}`)), one);
  t.true([400, 403].includes(await status("GET http://guarded.test/admin", "open.test")));

  const session = http2Session(proxy, "guarded.test");
  t.teardown(() => session.destroy());
  const ask = (path: string) => sendHttp2(session, { ":authority": "guarded.test", ":path": path });
  t.is(seenIn(await ask("/x/./y")).task, "web");
  for (const path of ["/admin", "/Admin", "/admin\xa0", "//x/admin"])
    t.true([400, 403].includes((await ask(path)).status), path);
});
