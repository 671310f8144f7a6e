/** The pure parts of the control of HAProxy: layouts, plans, commands, counts, and what HAProxy prints. */
import test from "ava";
import * as fc from "fast-check";
import { alertOf, haproxyVersion } from "../../../../src/agent/ingress/haproxy/command-line.js";
import { commandsOf } from "../../../../src/agent/ingress/haproxy/commands.js";
import { configOf } from "../../../../src/agent/ingress/haproxy/config.js";
import { createLayOut, FIRST_POOL, type Layout, type Pool } from "../../../../src/agent/ingress/haproxy/layout.js";
import { pathsOf } from "../../../../src/agent/ingress/haproxy/paths.js";
import {
  needsReload,
  type ProxyStep,
  plan,
  planSweep,
  planWithoutReload,
  type Served,
} from "../../../../src/agent/ingress/haproxy/plan.js";
import { EMPTY_LEDGER, withReading } from "../../../../src/agent/ingress/haproxy/request-ledger.js";
import type { WantedServer } from "../../../../src/agent/ingress/wanted.js";
import { forAll } from "../../../for-all.js";
import { type ProxySetup, route, wantedOf, withRules } from "./wanted.js";

const PATHS = pathsOf("/run/proxy");
const task = (taskId: string): WantedServer => ({ taskId, address: "10.0.0.5", port: 80, isH2c: false });

function layoutOf(setup: ProxySetup, pool: Pool = FIRST_POOL): Layout {
  const wanted = wantedOf(setup);
  const checked = new Map([...wanted.certificates.keys()].map((id) => [id, { pem: "PEM\n", isRsa: false }]));
  return createLayOut(PATHS)(wanted, checked, pool);
}

const servedOf = (layout: Layout): Served => ({ ...layout, retired: new Set(), unlisted: [] });
const poolOf = (layout: Layout): Pool => ({ size: layout.poolSize, owners: layout.maps.services });

function describe(step: ProxyStep): string {
  if ("server" in step) return `${step.kind} ${step.server.split(":")[0]}`;
  if ("entries" in step) return `add ${step.map} ${step.entries.map(([key]) => key.replace(/@.*/, "")).join(" ")}`;
  return "key" in step ? `${step.kind} ${step.map} ${step.key.replace(/@.*/, "")}` : step.kind;
}

const WEB = { routes: [route("a.test", "web")], servers: { web: [task("w1")] } };
const CANARY = { routes: [route("a.test", { web: 60, next: 30 })], servers: { web: [task("w1")], next: [task("n1")] } };
const certified = (id: string): ProxySetup => ({ certificates: { "a.test": { id, pem: "" } } });

const PLANS: readonly (readonly [title: string, before: ProxySetup, after: ProxySetup, steps: readonly string[]])[] = [
  ["nothing has changed", CANARY, CANARY, []],
  [
    "a route is added when its servers and its certificate are there, and the longer path first",
    {},
    { ...WEB, ...certified("1"), routes: [route("a.test", "web"), route("a.test/api", "api")] },
    [
      "add services s0 s1",
      "add-server s0/w1",
      "enable-server s0/w1",
      "add-certificate",
      "add routes a.test/api/ :a.test/./ a.test/",
    ],
  ],
  [
    "a route is removed before its servers, and the longer path last",
    { ...WEB, routes: [route("a.test/api", "web"), route("a.test", "web")] },
    {},
    [
      ...["a.test/", ":a.test/./", "a.test/api/"].map((key) => `delete-entry routes ${key}`),
      "barrier",
      "retire-server s0/w1",
      "barrier",
    ],
  ],
  [
    "a task is retired when its successor serves",
    WEB,
    { ...WEB, servers: { web: [task("w2")] } },
    ["add-server s0/w2", "enable-server s0/w2", "barrier", "retire-server s0/w1", "barrier"],
  ],
  [
    "a route is shared when its table is whole",
    WEB,
    CANARY,
    ["add services s1", "add-server s1/n1", "enable-server s1/n1", "add shares 0 1 2", "set-entry routes a.test/"],
  ],
  [
    "a service gives up its share before its last task",
    CANARY,
    { ...CANARY, servers: WEB.servers },
    [
      "set-entry routes a.test/",
      "barrier",
      ...[0, 1, 2].map((lot) => `delete-entry shares ${lot}`),
      "retire-server s1/n1",
      "barrier",
    ],
  ],
  [
    "a certificate is removed when its successor is listed",
    certified("1"),
    certified("2"),
    ["add-certificate", "unlist-certificate", "delete-certificate"],
  ],
];

for (const [title, before, after, steps] of PLANS) {
  test(`plan: ${title}`, (t) => {
    const served = layoutOf(before);
    t.deepEqual(plan(servedOf(served), layoutOf(after, poolOf(served))).map(describe), steps);
  });
}

test("a task's change leaves the maps and the certificates the same objects", (t) => {
  const layOut = createLayOut(PATHS);
  const checked = new Map();
  const wanted = wantedOf(CANARY);
  const before = layOut(wanted, checked, poolOf(layOut(wanted, checked, FIRST_POOL)));
  const servers = new Map(wanted.servers).set("web", [task("w2")]);
  const after = layOut({ ...wanted, servers }, checked, poolOf(before));
  for (const [name, entries] of Object.entries(before.maps)) t.is(Reflect.get(after.maps, name), entries, name);
  t.is(after.certificates, before.certificates);
});

test("the pool doubles only when it is used up, and a backend is freed only when its servers have settled", (t) => {
  const routesOf = (...services: string[]): ProxySetup => ({ routes: services.map((id) => route(`${id}.test`, id)) });
  const full = layoutOf(routesOf("a", "b"), { size: 2, owners: new Map() });
  t.is(full.poolSize, 2);
  const grown = layoutOf(routesOf("c"), poolOf(full));
  t.deepEqual(
    [grown.poolSize, [...grown.servers.keys()], needsReload(servedOf(full), grown, "2.6.12")],
    [4, ["s2"], true],
  );
  const retired = [
    { server: "s0/recent", isSettled: false, hasConnections: false },
    { server: "s1/busy", isSettled: true, hasConnections: true },
    { server: "s2/done", isSettled: true, hasConnections: false },
  ];
  t.deepEqual(planSweep(grown, retired).map(describe), ["delete-server s2/done", "delete-entry services s1"]);
});

test("thousands of routes are sent in payloads that fit HAProxy's buffer", (t) => {
  const routes = Array.from({ length: 3000 }, (_, index) => route(`host${index}.test`, "web"));
  const commands = plan(servedOf(layoutOf({})), layoutOf({ routes })).flatMap((step) => commandsOf(step, PATHS));
  t.true(commands.every(({ line, payload = "" }) => line.length + payload.length < 15_300));
  t.is(commands.flatMap(({ payload = "" }) => payload.match(/^host/gm) ?? []).length, routes.length);
});

test("no value becomes syntax: it is left out and reported, or it is one plain word", async (t) => {
  const syntax = fc.constantFrom(..." \t\r\n\0;#\\'\"$%{}[]()<!,=|é", "<<", "\n\n", "; shutdown");
  const spoilt = (valid: string) =>
    fc.oneof(
      { arbitrary: fc.constant(valid), weight: 5 },
      fc
        .tuple(fc.nat(valid.length), syntax)
        .map(([at, text]) => valid.slice(0, at) + text + valid.slice(at))
        // That is how an exact path is written.
        .filter((text) => text !== "/api$"),
    );
  const valid = {
    host: "a.test",
    path: "/api",
    serviceId: "web",
    taskId: "w1",
    address: "10.0.0.5",
    token: "token",
    answer: "token.print",
    proxy: "192.0.2.0/24",
    name: "*.b.test",
  };
  const texts = fc.record(Object.fromEntries(Object.entries(valid).map(([key, text]) => [key, spoilt(text)])));
  const number = fc.oneof({ arbitrary: fc.constant(80), weight: 5 }, fc.constantFrom(-1, 0.5, 1e21, Number.NaN));
  await forAll(t, [texts as fc.Arbitrary<typeof valid>, number, number], { numRuns: 500 }, (values, port, weight) => {
    const { host, path, serviceId, taskId, address, token, answer, proxy, name } = values;
    const layout = layoutOf({
      routes: [{ host, path, isPlain: false, shares: [{ serviceId, weight }] }],
      servers: { [serviceId]: [{ taskId, address, port, isH2c: false }] },
      challenges: [{ token, answer }],
      trustedProxies: [proxy],
      certificates: { [name]: { id: `id${token}`, pem: "" } },
    });
    const commands = plan(servedOf(layoutOf({})), layout).flatMap((step) => commandsOf(step, PATHS));
    const isSpoilt = JSON.stringify([values, port, weight]) !== JSON.stringify([valid, 80, 80]);
    return (
      commands.every(({ line }) => /^[\w./:-]+( [\w./:-]+)+$/.test(line)) &&
      commands.every(({ payload = "" }) => /^(PEM\n|([\w./:-]+ [\w./:*-]+\n)*)$/.test(payload)) &&
      layout.refusals.length > 0 === isSpoilt &&
      layout.refusals.every((line) => /^[ -~é]+$/.test(line))
    );
  });
  t.throws(() => pathsOf("/run/a b"), { message: /is not an absolute path/ });
});

test("while a reload fails, a route still goes to its fallback and back, unless its access rules have changed", (t) => {
  const fallback = { serviceId: "page", port: 80, isH2c: false, isTls: false };
  const at = (allowed: string[], web: WantedServer[]) =>
    layoutOf({ routes: [withRules(route("a.test", "web"), { allowed, fallback })], servers: { web } });
  const targets = (from: Layout, to: Layout) =>
    planWithoutReload(servedOf(from), to, new Map(), "2.6.12").flatMap((step) =>
      step.kind === "set-entry" ? step.value.replace(/^r[0-9a-f]{16}|:.*/g, "") : [],
    );
  const up = [task("w1")];
  t.deepEqual(targets(at([], []), at([], up)), ["s0"]);
  t.deepEqual(targets(at(["::1"], up), at(["::1"], [])), ["-fallback"]);
  t.deepEqual(targets(at(["::1"], []), at(["::1"], up)), [""]);
  t.deepEqual(targets(at([], []), at(["::1"], [])), ["unavailable"]);
});

test("counts go on through a new worker, and begin anew for a backend's next service", (t) => {
  const counts = (requests: number) => ({ requests, clientErrors: 0, serverErrors: requests / 10 });
  let ledger = EMPTY_LEDGER;
  const read = (workerId: string, requests: number, serviceId: string): unknown => {
    ledger = withReading(
      ledger,
      { workerId, counts: new Map([["s0", counts(requests)]]) },
      new Map([["s0", serviceId]]),
    );
    return ledger.totals;
  };
  t.deepEqual(read("1", 10, "web"), { web: counts(10) });
  t.deepEqual(read("1", 30, "web"), { web: counts(30) });
  t.deepEqual(read("2", 40, "web"), { web: counts(70) });
  t.deepEqual(read("2", 50, "heir"), { heir: counts(10) });
});

test("the number of connections fits the limit of descriptors", (t) => {
  const textFor = (maxDescriptors: number) =>
    configOf(PATHS, { listeners: { http: [3], https: [4] }, maxDescriptors }).text;
  t.regex(textFor(4096), /maxconn 1848\n/);
  t.regex(textFor(Number.POSITIVE_INFINITY), /maxconn 50000\n/);
  t.throws(() => textFor(256), {
    message:
      "the HTTPS proxy cannot run, because HAProxy may open only 256 files; raise tswarmd's limit on open files (LimitNOFILE) to 1024 or more",
  });
});

test("versions before 2.4 are refused by name, and the first alert is one line", (t) => {
  t.is(haproxyVersion("HAProxy version 2.4.24-0ubuntu0.22.04.1 2023/10/31 - https://haproxy.org/\n"), "2.4.24");
  t.is(haproxyVersion("HAProxy version 3.0.11-1+deb13u4 2026/10/15\n"), "3.0.11");
  t.throws(() => haproxyVersion("HA-Proxy version 2.2.9-2+deb11u6 2023/12/23\n"), {
    message: "HAProxy 2.2.9 is too old; install 2.4 or later",
  });
  t.throws(() => haproxyVersion(""), { message: "haproxy -v names no version: no output" });
  const output = [
    "[NOTICE]   (7) : haproxy version is 2.6.12",
    "[ALERT]    (8) : backend 's0' has no server available!",
    "[ALERT]    (8) : Lua function 'ask-login': aborting Lua processing on expired timeout.",
    "[ALERT]    (7) : config : parsing [/run/x.cfg:2] : 'bind' :\n  cannot load it.",
    "[ALERT]    (7) : config : Fatal errors found in configuration.\n",
  ];
  t.is(alertOf(output.join("\n")), "parsing [/run/x.cfg:2] : 'bind' : cannot load it.");
  t.is(alertOf(output.slice(0, 3).join("\n")), undefined);
});
