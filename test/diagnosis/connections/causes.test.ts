/** Tests which causes are found in the samples of tasks. */
import test from "ava";
import type { Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { TaskSample } from "../../../src/api/generated/tswarm/v1/task_traffic.js";
import { connectionProblems } from "../../../src/diagnosis/connections/problems.js";
import { namedPorts } from "../../../src/diagnosis/connections/settings.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { NOW_MS, task } from "../sample-cluster.js";
import {
  type Case,
  calling,
  DB,
  DB_VIP,
  DB_VIP6,
  EVERY_20_S,
  FAILED,
  type Fields,
  H1,
  LISTED,
  member,
  on,
  PROXIED,
  PROXY_ENV,
  REFUSING,
  refusedCall,
  SHOP,
  testIncidents,
  trafficOf,
  WEB_VIP,
} from "./incidents.js";

const INCIDENTS: readonly Case[] = [
  [
    "a call that a list refuses every 20 s",
    { ...LISTED, refused: [EVERY_20_S] },
    /^connection-refused: its outgoing traffic to 192.168.7.5:25 is being blocked: .* 6 connections .* 12 seconds ago.* --allow-to-add 192.168.7.5:25 web": tsctl net inspect web$/,
  ],
  [
    "a refused call that the node also sees while it listens",
    { ...LISTED, web: calling("192.168.7.5", 25, { refused: 1 }), refused: [EVERY_20_S] },
    /is being blocked/,
  ],
  [
    "the refused call of a task that has failed",
    { ...LISTED, web: undefined, refused: [EVERY_20_S] },
    /is being blocked/,
  ],
  ["a refused call every 15 minutes", { ...LISTED, refused: [refusedCall(3, [2640, 840])] }, /14 minutes ago/],
  [
    "a refused name with changing addresses",
    { ...LISTED, refused: [1, 2, 3].map((at) => refusedCall(1, [at, at], { peer: `fd07::${at}` })) },
    /traffic to \[fd07::1\]:25 and 2 other destinations is being blocked/,
  ],
  [
    "a refused ping",
    { ...LISTED, refused: [refusedCall(90, [90, 1], { protocol: "", port: 0 })] },
    /90 packets .* --allow-to-add 192.168.7.5 web/,
  ],
  [
    "the ping of each of some net checks",
    { ...LISTED, refused: [refusedCall(9, [90, 1], { protocol: "", port: 0 })] },
    undefined,
  ],
  ["a call that was refused twice", { ...LISTED, refused: [refusedCall(2, [30, 10])] }, undefined],
  ["a refused call that has ended", { ...LISTED, refused: [refusedCall(60, [1800, 600])] }, undefined],
  [
    "a refused call that the list allows by now",
    { web: {}, labels: { "tswarm.allow-to": "192.168.7.5:25" }, refused: [EVERY_20_S] },
    undefined,
  ],
  ["a refused stranger", { ...LISTED, refused: [{ ...EVERY_20_S, label: "tswarm.allow-from" }] }, undefined],
  ["the refused call of another service", { ...LISTED, refused: [{ ...EVERY_20_S, serviceId: "other" }] }, undefined],
  [
    "the wrong port",
    { web: calling(DB_VIP, 5433, { refused: 2 }), db: DB },
    /^connection-refused: connections to db:5433 are refused: nothing listens on port 5433 of db; it listens on 0.0.0.0:5432: tsctl net check web 10.0.1.3:5433$/,
  ],
  [
    "the wrong port, at the server",
    { of: "db", web: {}, db: { ...DB, ...calling(WEB_VIP, 5433, { isIncoming: true, refused: 2 }) } },
    /connections from web to db:5433 are refused: nothing listens on port 5433/,
  ],
  ["the published port", { web: calling(DB_VIP, 15432, { refused: 1 }), db: DB }, /publishes on the hosts; .* 5432:/],
  [
    "a server on loopback",
    { web: calling(DB_VIP, 5432, { refused: 1 }), db: on("127.0.0.1") },
    /only on 127.0.0.1:5432/,
  ],
  ["a server without IPv6", { web: calling(DB_VIP6, 5432, { refused: 1 }), db: DB }, /called over IPv6; .* \[::\] too/],
  [
    "a server without IPv4",
    { web: calling(DB_VIP, 5432, { refused: 1 }), db: on("::", { isIpv6Only: true }) },
    /only on \[::\]:5432, but is called over IPv4/,
  ],
  [
    "a server for UDP",
    { web: calling(DB_VIP, 5432, { refused: 1 }), db: on("0.0.0.0", { protocol: "udp" }) },
    /port 5432 only for UDP/,
  ],
  ["a server without tasks", { web: calling(DB_VIP, 5432, { refused: 1 }) }, /db has no running task: tsctl why db$/],
  ["localhost", { web: calling("127.0.0.1", 5432, { refused: 1 }), db: DB }, /task itself.*; db listens on that port/],
  [
    "localhost by IPv6",
    { web: { ...DB, ...calling("::1", 5432, { refused: 1 }) } },
    /calls ::1, but listens only on 0/,
  ],
  [
    "a firewall",
    { web: calling("203.0.113.9", 443, { unanswered: 3 }) },
    /^connection-lost: .*203.0.113.9:443 get no answer: .* firewall/,
  ],
  [
    "an address that was kept",
    { web: calling("10.0.1.77", 80, { unreachable: 1 }) },
    /but no task has that address; either the subnet overlaps with that of an outside host, or .* kept/,
  ],
  [
    "data that is lost",
    { web: calling(DB_VIP, 5432, { open: 1, stalled: 1 }), db: DB },
    /some connections to db:5432 stall/,
  ],
  [
    "a full backlog, at the caller",
    {
      web: calling(DB_VIP, 5432, { open: 10, unanswered: 20 }),
      db: { ...on("0.0.0.0", { queued: 129 }), totals: { overflows: 4 } },
    },
    /^backlog-overflow: service db, which it calls, drops connections to port 5432: .* backlog of 128 has overflowed 4 times/,
  ],
  [
    "a backlog that was full",
    { of: "db", db: { ...DB, totals: { overflows: 2759, accepted: 900 } } },
    /it has dropped connections to port 5432: .* 2759 times/,
  ],
  [
    "a wrong port in a variable, after the calls",
    { web: FAILED, db: { ...DB, ...REFUSING }, env: ["URL=postgres://db:1234@db:5433/shop"] },
    /the variable URL of web names port 5433 of db, but nothing listens on port 5433/,
  ],
  [
    "a wrong port in the variables of a caller that crashes",
    { db: { ...DB, ...REFUSING }, env: ["DB_HOST=db", "DB_PORT=5433"] },
    /the variable DB_PORT of web names port 5433/,
  ],
  [
    "a server on loopback, after the calls",
    { web: FAILED, db: { ...on("127.0.0.1"), ...REFUSING } },
    /only on 127.0.0.1:5432/,
  ],
  [
    "an unknown port, after the calls",
    { of: "db", web: FAILED, db: { ...DB, ...REFUSING } },
    /web cannot connect to db: db has refused 30 connections.* 0.0.0.0:5432.*: tsctl net inspect --watch web$/,
  ],
  ["an internal network", { web: { totals: { unrouted: 9 } }, isInternal: true }, /only on internal networks \(shop\)/],
  [
    "an internal network beside a published port",
    { web: calling("203.0.113.9", 443, { refused: 3 }), isInternal: true, answersOnly: true },
    /tried 3 times .* only on internal networks \(shop\)/,
  ],
  [
    "a proxy",
    { ...PROXIED, env: PROXY_ENV },
    /its requests to db may go to a proxy: HTTP_PROXY is set and NO_PROXY does not list db/,
  ],
  [
    "a program on the host",
    { web: calling("192.0.2.1", 70, { refused: 1 }) },
    /node h1:70 .*: tsctl net check web 192.0.2.1:70$/,
  ],
  [
    "a destination that is not listed",
    { web: calling("203.0.113.9", 443, { refused: 3 }), labels: { "tswarm.allow-to": "10.0.0.0/8" } },
    /are refused: service web has the label tswarm.allow-to=10.0.0.0\/8, which does not allow 203.0.113.9:443/,
  ],
  [
    "a listed destination that refuses",
    { web: calling("203.0.113.9", 443, { refused: 3 }), labels: { "tswarm.allow-to": "203.0.113.9" } },
    /nothing listens there/,
  ],
  [
    "a published port whose list lacks the node",
    { web: calling("192.0.2.1", 15432, { refused: 3 }), labels: { "tswarm.allow-from": "203.0.113.9" } },
    /service db has the label tswarm.allow-from=.* does not allow 192.0.2.1 on port 15432/,
  ],
  [
    "a port of the task's own node whose list has refused it, which conntrack takes for silence",
    { web: calling("192.0.2.1", 15432, { unanswered: 3 }), labels: { "tswarm.allow-from": "203.0.113.9" } },
    /^connection-refused: .*:15432 are refused: service db has the label tswarm.allow-from=.* does not allow 192.0.2.1/,
  ],
  [
    "such a port whose list allows the node by now",
    { web: calling("192.0.2.1", 15432, { unanswered: 3 }), labels: { "tswarm.allow-from": "192.0.2.1" } },
    /:15432 have failed: either the list tswarm.allow-from of db has refused .* whether they still fail/,
  ],
  ["such a port without a list", { web: calling("192.0.2.1", 15432, { unanswered: 3 }) }, /get no answer: .* firewall/],
  [
    "an outside name with none",
    { web: {}, missed: "api.example.test", env: ["API=api.example.test"], labels: { "tswarm.allow-to": "none" } },
    /contain that name, but service web has the label tswarm.allow-to=none,/,
  ],
  [
    "a server whose listeners were not read",
    { web: calling(DB_VIP, 5432, { refused: 1 }), db: DB, isUnread: true },
    /the listening sockets of db could not be read/,
  ],
  ["the stack after the name", { web: {}, missed: "db.shop2", env: ["DB=db.shop2"] }, /did you mean db\?/],
  ["a typo", { web: {}, db: DB, missed: "dbb" }, /^unknown-name: the name dbb is not found: .* did you mean db\?/],
  ["another word", { web: {}, db: DB, missed: "postgres" }, /has that name; the names on its networks are db:/],
  ["a name on another network", { web: {}, missed: "cache" }, /^missed-name: .* on network other/],
  [
    "an outside name of its settings",
    { web: {}, missed: "api.example.test", env: ["API=https://api.example.test/"] },
    /its name servers cannot resolve it/,
  ],

  [
    "connections that work",
    { web: calling(DB_VIP, 5432, { open: 5, closed: 90, reset: 40, unanswered: 2 }), db: DB },
    undefined,
  ],
  [
    "refusals while the server started",
    {
      web: { totals: { opened: 9, failedAttempts: 4 } },
      db: { ...DB, totals: { sentResets: 4, accepted: 5 } },
      env: ["DB=db"],
    },
    undefined,
  ],
  ["a port in a variable that is not called", { web: FAILED, db: DB, env: ["METRICS=db:9187"] }, undefined],
  ["a few overflows long ago", { of: "db", db: { ...DB, totals: { overflows: 50, accepted: 1e6 } } }, undefined],
  ["a listener on loopback that only its task uses", { of: "db", web: FAILED, db: on("127.0.0.1") }, undefined],
  [
    "a scanner",
    { of: "db", db: { ...DB, ...calling("198.51.100.7", 23, { isIncoming: true, refused: 9 }) } },
    undefined,
  ],
  ["a proxy with an exception", { ...PROXIED, env: [...PROXY_ENV, "no_proxy=localhost, db"] }, undefined],
  [
    "a probe of net check",
    { web: { totals: { opened: 3, failedAttempts: 3 } }, db: { ...on("127.0.0.1"), totals: { sentResets: 3 } } },
    undefined,
  ],
  ["a crawler's dead domain", { web: {}, missed: "gone.example.test" }, undefined],
  ["a name that was missed while the server started", { web: {}, db: DB, missed: "db" }, undefined],
];

testIncidents(INCIDENTS);

test("a fault that two services of a stack both show is one problem", (t) => {
  const db = { ...DB, ...calling(WEB_VIP, 5433, { isIncoming: true, refused: 2 }) };
  const { snapshot, survey } = trafficOf({ web: calling(DB_VIP, 5433, { refused: 2 }), db });
  t.deepEqual(
    connectionProblems(snapshot, [...snapshot.services.values()], survey, NOW_MS).map(({ subject }) => subject.name),
    ["web"],
  );
});

test("the next step repeats the connection that has failed, and no other that works", (t) => {
  const [web, db] = [member("web", [WEB_VIP]), member("db", [DB_VIP])];
  const tasks = [web, web, db, db].map((of, at) => ({
    ...task(of, { slot: 1 + (at % 2) }),
    networks: [{ network: SHOP, addresses: [`10.0.1.1${at}/24`], aliases: [], driverAttachmentOpts: {} }],
  }));
  const snapshot = snapshotOf({ nodes: [H1], networks: [SHOP], services: [web, db], tasks });
  const commands = (of: Service, ...samples: readonly Fields[]) => {
    const own = tasks.filter(({ serviceId }) => serviceId === of.id);
    const sampled = samples.map((fields, at) => ({ task: own[at]!, sample: TaskSample.fromPartial(fields) }));
    const survey = { byService: new Map([[of.id, sampled]]), unread: [], unasked: 0 };
    return connectionProblems(snapshot, [of], survey, NOW_MS).map(({ command }) => command);
  };
  const [works, fails] = [{ open: 1 }, { unanswered: 5 }];
  const both = (peer: string) => commands(web, calling(DB_VIP, 5432, works), calling(peer, 5432, fails));
  t.deepEqual(both(DB_VIP), ["tsctl net check web.2 db:5432"]);
  t.deepEqual(both("10.0.1.13"), ["tsctl net check web.2 10.0.1.13:5432"]);
  const incoming = (peer: string, counts: object) => calling(peer, 5432, { isIncoming: true, ...counts });
  t.deepEqual(commands(db, incoming("10.0.1.11", works), incoming("10.0.1.10", fails)), [
    "tsctl net check web.1 10.0.1.13:5432",
  ]);
});

test("a name that no service has is no problem of the cluster, and so in no notification", (t) => {
  const { snapshot } = trafficOf({ web: {}, db: DB, missed: "dbb" });
  t.false(JSON.stringify(findProblems(snapshot, NOW_MS)).includes("dbb"));
});

test("ports are found in settings, and passwords are not", (t) => {
  const env = [
    "A=redis://user:99@cache:6379/0",
    "B=k1:9092,k2:9093",
    "PGHOST=db",
    "PGPORT=5432",
    "C=12:30:15",
    "D=a:1b",
  ];
  t.deepEqual(
    namedPorts(member("web", [], env)).map(({ host, port }) => `${host} ${port}`),
    ["cache 6379", "k1 9092", "k2 9093", "db 5432"],
  );
});
