/** Tests which causes are found in the samples of tasks, and how `net inspect` shows them. */
import test from "ava";
import { Network, type Service } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ContainerSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { RefusalHistory, type RefusedConnections } from "../../src/api/generated/tswarm/v1/link.js";
import { HealthReport } from "../../src/api/generated/tswarm/v1/node_reports.js";
import { TaskSample } from "../../src/api/generated/tswarm/v1/task_traffic.js";
import { timestampOf } from "../../src/api/time.js";
import { renderTraffic, type ServiceTraffic, trafficJson } from "../../src/cli/net/connections.js";
import { connectionProblems, refusedCallProblems } from "../../src/diagnosis/connections/problems.js";
import { namedPorts } from "../../src/diagnosis/connections/settings.js";
import { servicesOf } from "../../src/diagnosis/explain/explain.js";
import { findProblems } from "../../src/diagnosis/find-problems.js";
import { PRE_START_OF_LABEL } from "../../src/model/hooks/pre-start.js";
import { STACK_LABEL } from "../../src/model/labels/stack-labels.js";
import { snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";
import { idOf, NOW_MS, node, service, task } from "./sample-cluster.js";

type Fields = Parameters<typeof TaskSample.fromPartial>[0];

interface Incident {
  /** The service that is looked at; web by default. */
  readonly of?: "db";
  /** Undefined for a service whose task has failed. */
  readonly web?: Fields;
  readonly db?: Fields;
  readonly env?: readonly string[];
  /** Further settings of web's container. */
  readonly container?: Parameters<typeof ContainerSpec.fromPartial>[0];
  /** Whether the services were updated after all refusals. */
  readonly isUpdated?: boolean;
  readonly missed?: string;
  /** A name server of web that fails. */
  readonly failing?: string;
  /** Whether the node has not answered for db. */
  readonly isUnread?: boolean;
  readonly isInternal?: boolean;
  /** Of both services. */
  readonly labels?: Record<string, string>;
  /** What the node remembers of web. */
  readonly refused?: readonly Partial<RefusedConnections>[];
}

const H1 = node("h1");
const SHOP = Network.fromPartial({
  id: idOf("shop"),
  spec: { annotations: { name: "shop" } },
  driverState: { name: "overlay" },
  ipam: { configs: [{ subnet: "10.0.1.0/24" }] },
});
/** The node's clock differs from that of tsctl. */
const NODE_NOW_MS = NOW_MS - 86_400_000;
const [WEB_VIP, DB_VIP, DB_VIP6] = ["10.0.1.2", "10.0.1.3", "fd00::3"];

function member(name: string, addresses: readonly string[], env: readonly string[] = [], network = SHOP.id): Service {
  const runtime = { $case: "container", value: { image: "a:1", env } } as const;
  const endpoint = {
    virtualIps: addresses.map((addr) => ({ networkId: network, addr: `${addr}/24` })),
    ports: name === "db" ? [{ publishedPort: 15432, targetPort: 5432 }] : [],
  };
  return service(name, { runtime, networks: [{ target: network }] }, { endpoint });
}

function trafficOf(incident: Incident): ServiceTraffic {
  const services = { web: member("web", [WEB_VIP], incident.env), db: member("db", [DB_VIP, DB_VIP6]) };
  for (const { spec } of Object.values(services)) Object.assign(spec!.annotations!.labels, incident.labels);
  const container = ContainerSpec.fromPartial({ image: "a:1", env: incident.env, ...incident.container });
  Object.assign(services.web.spec!.task!, { runtime: { $case: "container", value: container } });
  if (incident.isUpdated) Object.assign(services.web, { meta: { updatedAt: timestampOf(NODE_NOW_MS) } });
  const parts = (["web", "db"] as const).map((name) => ({
    task: task(services[name], incident[name] ? {} : { state: TaskState.FAILED, err: "task: non-zero exit (1)" }),
    sample: incident[name] && TaskSample.fromPartial(incident[name]),
  }));
  const miss = { serviceId: services.web.id, taskId: parts[0]!.task.id, name: incident.missed, count: 2 };
  const nameServers = incident.failing ? [{ ownerId: services.web.id, address: incident.failing }] : [];
  const report = HealthReport.fromPartial({ network: { missedNames: incident.missed ? [miss] : [], nameServers } });
  const other = Network.fromPartial({ id: idOf("other"), spec: { annotations: { name: "other" } } });
  const foreign = service(
    "media_files",
    { networks: [{ target: "media", aliases: ["files"] }] },
    { spec: { annotations: { name: "media_files", labels: { [STACK_LABEL]: "media" } } } },
  );
  const snapshot = snapshotOf({
    nodes: [H1],
    networks: [{ ...SHOP, spec: { ...SHOP.spec!, internal: incident.isInternal ?? false } }, other],
    services: [...Object.values(services), member("cache", [], [], other.id), foreign],
    tasks: parts.map((part) => part.task),
    reports: new Map([[H1.id, { report, askedMs: NOW_MS, answeredMs: NOW_MS }]]),
  });
  const sampled = parts.flatMap(({ task, sample }) => (sample ? [[task.serviceId, [{ task, sample }]] as const] : []));
  const entries = incident.refused?.map((one) => ({ serviceId: services.web.id, taskId: parts[0]!.task.id, ...one }));
  const refusals = [RefusalHistory.fromPartial({ entries, nowMs: NODE_NOW_MS })];
  return {
    snapshot,
    service: services[incident.of ?? "web"],
    survey: { byService: new Map(sampled.slice(0, incident.isUnread ? 1 : 2)), unread: [], unasked: 0, refusals },
  };
}

const on = (address: string, more: object = {}): Fields => ({
  listeners: [{ protocol: "tcp", address, port: 5432, backlog: 128, ...more }],
});
const DB = on("0.0.0.0");
const calling = (peer: string, port: number, counts: object): Fields => ({
  flows: [{ protocol: "tcp", peer, port, ...counts }],
});
const FAILED = { totals: { opened: 30, failedAttempts: 30 } };
const REFUSING = { totals: { sentResets: 30 } };
const PROXIED = { web: calling("203.0.113.9", 3128, { closed: 50 }), db: DB };
const PROXY_ENV = ["http_proxy=http://203.0.113.9:3128", "API=http://db:5432/v1"];

/** @param seconds the ages of the first and of the last refusal */
function refusedCall(count: number, seconds: readonly [number, number], more: Partial<RefusedConnections> = {}) {
  const [firstMs, lastMs] = seconds.map((age) => NODE_NOW_MS - 1000 * age);
  return { label: "tswarm.allow-to", peer: "192.168.7.5", protocol: "tcp", port: 25, count, firstMs, lastMs, ...more };
}
const LISTED = { web: {}, labels: { "tswarm.allow-to": "public" } };
const EVERY_20_S = refusedCall(6, [112, 12]);
const [OUTSIDE, NAMES] = ["203.0.113.9", "api.example:443, *.mirror.example"];

function named(more: Incident, list = NAMES): Incident {
  return { web: {}, ...more, labels: { "tswarm.allow-to": list, ...more.labels } };
}

function refusedName(peer: string, count = 2, seconds = 10): Partial<RefusedConnections> {
  return refusedCall(count, [seconds, seconds], { peer, protocol: "", port: 0, isLookUp: true });
}

function refusedAt(peer: string, port: number, listedName?: string): Incident {
  return { refused: [{ ...EVERY_20_S, peer, port, listedName }] };
}

type Case = readonly [title: string, Incident, expected: RegExp | undefined];

const IN_LAN = { dnsConfig: { search: ["lan.example"] } };

const WITH_NAMES: readonly Case[] = [
  [
    "a short name whose completion is not listed",
    named({ missed: "nas", env: ["NAS=nas:80"], container: IN_LAN }),
    /appended to nas only if the full name is listed in .*; that label does not list nas.lan.example; .* --allow-to-add nas.lan.example:80 web:/,
  ],
  ["a short name without a known search domain", named({ missed: "nas" }), /if nas is an outside host, add its full/],
  [
    "a short name whose completion is listed",
    named({ missed: "nas", container: IN_LAN }, "nas.lan.example"),
    /^unknown-name: (?!.*allow-to)/,
  ],
  [
    "a short name that another stack has too",
    named({ missed: "files", container: IN_LAN }),
    /^(?!.*--network-add).* --allow-to-add files.lan.example web:/,
  ],
  [
    "a short name of a failing service that another stack has too",
    named({ missed: "files", container: IN_LAN, web: undefined }),
    /^(?!.*--network-add).* --allow-to-add files.lan.example web\b/,
  ],
  [
    "an unlisted name and an unlisted name server",
    named(
      { missed: "pay.example", env: ["PAY=pay.example:80"], container: { dnsConfig: { nameservers: [OUTSIDE] } } },
      "api.example,10.9.0.0/16",
    ),
    /an entry for the name is enough.* --allow-to-add pay.example:80 web:/,
  ],
  [
    "refused queries to the service's name server",
    named(
      {
        refused: [{ ...EVERY_20_S, peer: OUTSIDE, protocol: "udp", port: 53 }],
        container: { dnsConfig: { nameservers: [OUTSIDE] } },
      },
      "api.example,10.9.0.0/16",
    ),
    /^(?!.*no DNS look-up).*list the name server only if other names have to resolve too/,
  ],
  [
    "one look-up of a name that is not listed",
    named({ refused: [refusedName("api.other.example")] }),
    /: web asked for api.other.example, which tswarm.allow-to does not list; .* --allow-to-add api.other.example web":/,
  ],
  [
    "a refused name that begins like a service's, and has a port in the settings",
    named({
      refused: [refusedName("db.other.example")],
      missed: "db.other.example",
      env: ["DB=db.other.example:5432"],
    }),
    /^connection-refused: .* --allow-to-add db.other.example:5432 web":/,
  ],
  [
    "a refused name of a stack's service",
    named({ refused: [refusedName("a.example")], labels: { [STACK_LABEL]: "shop" } }),
    /for good, add a.example to tswarm.allow-to in the Compose file/,
  ],
  [
    "a flood of refused names",
    named({ refused: [1, 2, 3, 4, 5].map((at) => refusedName(`n${at}.example`, at)) }),
    /n5.example, n4.example, n3.example and 2 more, .* --allow-to-add n5.example,n4.example,n3.example web":/,
  ],
  ...["*.com", "a.example,0.0.0.0/0", "$(id).example", "--force.example", "198.51.100.1"].map(
    (name): Case => [
      `the refused text ${name}`,
      named({ refused: [refusedName(name)] }),
      /asked for "[^"]+", (?!.*allow-to-add).*that is not a valid host name/,
    ],
  ),
  [
    "Docker Desktop's refused name",
    named({ refused: [refusedName("host.docker.internal")] }),
    /add host-gateway:PORT to the list/,
  ],
  ["a refused name that is listed by now", named({ refused: [refusedName("eu.mirror.example")] }), undefined],
  ["a name that was refused long ago", named({ refused: [refusedName("a.example", 2, 900)] }), undefined],
  [
    "a listed name at another port",
    named(refusedAt(OUTSIDE, 80, "api.example")),
    /calls to api.example:80 keep .* only at port 443, not for port 80\/tcp; .* --allow-to-add api.example:80 web/,
  ],
  ["a name whose port is listed by now", named(refusedAt(OUTSIDE, 443, "api.example")), undefined],
  [
    "a private address below a wildcard",
    named(refusedAt("192.168.7.5", 80, "*.mirror.example")),
    /a wildcard never allows a private address such as 192.168.7.5; an exact name would allow it.* --allow-to-add 192.168.7.5:80 web/,
  ],
  [
    "a private address whose exact name is listed by now",
    named({ ...refusedAt("192.168.7.5", 443, "*.mirror.example"), isUpdated: true }),
    undefined,
  ],
  [
    "a call of a task whose names the node has forgotten",
    named({ ...refusedAt(OUTSIDE, 80), web: undefined }),
    /does not allow 203.0.113.9:80; the list has refused/,
  ],
  [
    "a refused host and its SRV record",
    named({ refused: [refusedName("_http._tcp.deb.example"), refusedName("deb.example")] }),
    /--allow-to-add deb.example web/,
  ],
  [
    "a listed name with a link-local address",
    named(refusedAt("169.254.7.7", 443, "api.example")),
    /a listed name never allows a link-local .* --allow-to-add 169.254.7.7:443 web/,
  ],
  [
    "a listed name with the address of the task's node",
    named(refusedAt("192.0.2.1", 5432, "*.mirror.example")),
    /belongs to the task's own node, where a listed name allows only .* --allow-to-add host-gateway:5432 web/,
  ],
  [
    "a call without a look-up",
    named(refusedAt(OUTSIDE, 443)),
    /no DNS look-up of a listed name has returned that address/,
  ],
  ["a call that a new name may allow", named({ ...refusedAt(OUTSIDE, 443), isUpdated: true }), undefined],
  [
    "a listed name in the hosts file",
    named({ ...refusedAt(OUTSIDE, 443), container: { hosts: [`${OUTSIDE} api.example`] } }),
    /api.example is in tswarm.allow-to, but web has its address 203.0.113.9 as an extra host/,
  ],
  [
    "a task with NET_ADMIN",
    named({ ...refusedAt(OUTSIDE, 443), container: { capabilityAdd: ["CAP_NET_ADMIN"] } }),
    /allow no connection for web, because it has the capability NET_ADMIN.* --allow-to-add 203.0.113.9:443 web/,
  ],
  [
    "a task with a name server of its own",
    named({ ...refusedAt(OUTSIDE, 443), container: { dnsConfig: { nameservers: ["127.0.0.1"] } } }),
    /allow no connection for web, because all of its name servers are in the task itself/,
  ],
  [
    "a closed port at an address that a name has opened",
    named({ web: calling(OUTSIDE, 443, { refused: 3 }) }),
    /are refused: nothing listens there/,
  ],
  [
    "a listed name that the service's outside name server does not know",
    named({ missed: "api.example", env: ["API=api.example"], container: { dnsConfig: { nameservers: [OUTSIDE] } } }),
    /its name servers cannot resolve it/,
  ],
  [
    "a call to the node's tswarm0",
    named({ ...refusedAt("172.18.0.1", 5432), web: { gateways: ["172.18.0.1"] } }, "public"),
    /--allow-to-add host-gateway:5432 web/,
  ],
  [
    "a closed port that host-gateway allows",
    named({ web: { ...calling("172.18.0.1", 5432, { refused: 3 }), gateways: ["172.18.0.1"] } }, "host-gateway:5432"),
    /are refused: nothing listens there/,
  ],
  ["a call that host-gateway allows by now", named(refusedAt("192.0.2.1", 5432), "host-gateway:5432"), undefined],
];

const INCIDENTS: readonly Case[] = [
  ...WITH_NAMES,
  [
    "a call that a list refuses every 20 s",
    { ...LISTED, refused: [EVERY_20_S] },
    /^connection-refused: its calls to 192.168.7.5:25 keep being refused: .* 6 connections .* 12 seconds ago.* --allow-to-add 192.168.7.5:25 web": tsctl net inspect web$/,
  ],
  [
    "a refused call that the node also sees while it listens",
    { ...LISTED, web: calling("192.168.7.5", 25, { refused: 1 }), refused: [EVERY_20_S] },
    /keep being refused/,
  ],
  ["the refused call of a task that has failed", { ...LISTED, web: undefined, refused: [EVERY_20_S] }, /keep being/],
  ["a refused call every 15 minutes", { ...LISTED, refused: [refusedCall(3, [2640, 840])] }, /14 minutes ago/],
  [
    "a refused name with changing addresses",
    { ...LISTED, refused: [1, 2, 3].map((at) => refusedCall(1, [at, at], { peer: `fd07::${at}` })) },
    /calls to \[fd07::1\]:25 and 2 more keep being refused/,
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
    /^backlog-overflow: db drops connections to port 5432: .* backlog of 128 has overflowed 4 times/,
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
    /are refused: the list tswarm.allow-to of web \(10.0.0.0\/8\) does not allow 203.0.113.9:443/,
  ],
  [
    "a listed destination that refuses",
    { web: calling("203.0.113.9", 443, { refused: 3 }), labels: { "tswarm.allow-to": "203.0.113.9" } },
    /nothing listens there/,
  ],
  [
    "a published port whose list lacks the node",
    { web: calling("192.0.2.1", 15432, { refused: 3 }), labels: { "tswarm.allow-from": "203.0.113.9" } },
    /the list tswarm.allow-from of db .* does not allow 192.0.2.1 on port 15432/,
  ],
  [
    "an outside name with none",
    { web: {}, missed: "api.example.test", env: ["API=api.example.test"], labels: { "tswarm.allow-to": "none" } },
    /contain that name, but the list tswarm.allow-to of web \(none\)/,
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

for (const [title, incident, expected] of INCIDENTS) {
  test(`${title} is ${expected ? "named" : "no problem"}`, (t) => {
    const { snapshot, service, survey } = trafficOf(incident);
    const found = connectionProblems(snapshot, [service], survey, NOW_MS).map(
      ({ kind, summary, cause, command }) => `${kind}: ${summary}: ${cause}: ${command}`,
    );
    t.is(found.length, expected ? 1 : 0, found.join("\n"));
    if (expected) t.regex(found[0]!, expected);
  });
}

const FAILING_SERVERS: readonly (readonly [string, address: string, list: string, command: string])[] = [
  ["is outside", OUTSIDE, NAMES, `ssh 192.0.2.1 dig @${OUTSIDE}`],
  ["is a service", DB_VIP, NAMES, "tsctl why db"],
  ["is on the loopback", "127.0.0.78", NAMES, "tsctl service update --dns-rm 127.0.0.78 web"],
  ["is refused by the list", OUTSIDE, "api.example,10.9.0.0/16", "tsctl net inspect web"],
];

for (const [title, failing, list, command] of FAILING_SERVERS) {
  test(`the next step when the only name server fails, and ${title}`, (t) => {
    const { snapshot } = trafficOf(named({ failing, container: { dnsConfig: { nameservers: [failing] } } }, list));
    t.is(findProblems(snapshot, NOW_MS).find(({ kind }) => kind === "name-server")?.command, command);
  });
}

const OF_STEPS: readonly (readonly [string, Partial<RefusedConnections>, string])[] = [
  ["look-up", refusedName("db.lan.example"), "db.lan.example"],
  ["call", { ...EVERY_20_S, peer: OUTSIDE, port: 443 }, `${OUTSIDE}:443`],
];

for (const [title, refused, entry] of OF_STEPS) {
  test(`the refused ${title} of a pre-start step is a problem of its service, on every page`, (t) => {
    const list = { "tswarm.allow-to": "api.example" };
    const labelled = (name: string, labels: Record<string, string>): Service =>
      service(name, {}, { spec: { annotations: { name, labels: { ...list, ...labels } } } });
    // The failure of the step has changed the service's status.
    const web = labelled("app_web", { [STACK_LABEL]: "app" });
    Object.assign(web, { meta: { updatedAt: timestampOf(NODE_NOW_MS) } });
    const job = labelled("app_web-pre-start", { [PRE_START_OF_LABEL]: web.id });
    Object.assign(job, { meta: { updatedAt: timestampOf(NODE_NOW_MS - 600_000) } });
    const snapshot = snapshotOf({ nodes: [H1], services: [web, job], tasks: [] });
    const refusals = [RefusalHistory.fromPartial({ entries: [{ ...refused, serviceId: job.id }], nowMs: NODE_NOW_MS })];
    const survey = { byService: new Map(), unread: [], unasked: 0, refusals };
    const targets = [
      { kind: "stack", id: "app" },
      { kind: "service", id: web.id },
    ] as const;
    const pages = targets.map((target) => connectionProblems(snapshot, servicesOf(snapshot, target), survey, NOW_MS));
    for (const problems of [...pages, refusedCallProblems(snapshot, refusals)]) {
      t.deepEqual(
        problems.map(({ subject }) => subject.name),
        ["app_web"],
      );
      const { summary, cause } = problems[0]!;
      t.regex(summary, /^in a pre-start step, /);
      t.true(
        cause.endsWith(
          `add ${entry} to tswarm.allow-to in the Compose file; to allow it now, run "tsctl service update --allow-to-add ${entry} app_web"`,
        ),
        cause,
      );
    }
  });
}

test("the problems of the cluster name one refused call of a service, and count the others", (t) => {
  const summaries = (...ports: readonly number[]) => {
    const { snapshot, survey } = trafficOf({ ...LISTED, refused: ports.map((port) => ({ ...EVERY_20_S, port })) });
    return refusedCallProblems(snapshot, survey.refusals!).map(({ summary }) => summary);
  };
  t.deepEqual(summaries(25), ["its calls to 192.168.7.5:25 keep being refused"]);
  t.deepEqual(summaries(25, 465, 587), [
    "its calls to 192.168.7.5:25 keep being refused, as do those to 2 other ports",
  ]);
});

test("a refused name is a problem of the cluster, and has a table of its own", (t) => {
  const traffic = trafficOf(named({ refused: [refusedName("a.example")], missed: "a.example" }));
  t.like(refusedCallProblems(traffic.snapshot, traffic.survey.refusals!), [
    { summary: "its look-ups of a.example are refused" },
  ]);
  const text = renderTraffic(traffic, { all: false, resolveNames: true, columns: 80, nowMs: NOW_MS });
  t.regex(text, /NAME NOT IN ALLOW-TO +QUERIES +LAST\n +a.example +2 +10 seconds ago\n/);
  t.notRegex(text, /NAME NOT FOUND/);
});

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

test("the traffic of a service fits 80 columns, with names for addresses", (t) => {
  const flows = [
    { protocol: "tcp", peer: DB_VIP, port: 5433, refused: 2 },
    { protocol: "tcp", peer: DB_VIP, port: 5432, open: 3, closed: 12 },
    { protocol: "tcp", peer: "192.0.2.1", port: 80, open: 1, isIncoming: true },
  ];
  const web = { ...on("::", { port: 80 }), flows, totals: { failedAttempts: 30 } };
  const traffic = trafficOf({ web, db: DB, missed: "gone.example.test" });
  t.is(
    renderTraffic(traffic, { all: false, resolveNames: true, columns: 80, nowMs: NOW_MS }),
    [
      "  LISTENS ON   TASKS   BACKLOG   DROPPED",
      "  [::]:80      1/1     0/128           0",
      "",
      "  CALLED BY   PORT     OPEN   CLOSED   FAILED",
      "  node h1     80/tcp      1        0",
      "",
      "  CALLS     OPEN   CLOSED   FAILED",
      "  db:5433      0        0   2 refused",
      "  db:5432      3       12",
      "",
      "  NAME NOT FOUND      QUERIES   LAST",
      "  gone.example.test         2   1 second ago",
      "",
      "Since its tasks started: 30 failed attempts to connect.",
      "",
      "Connections to db:5433 are refused.",
      "  Cause: nothing listens on port 5433 of db.",
      "         It listens on 0.0.0.0:5432.",
      "  Next:  tsctl net check web 10.0.1.3:5433",
      "",
    ].join("\n"),
  );
  t.like(trafficJson(traffic, H1.id), {
    traffic: [{ task: "web.1", flows: [{ peer: DB_VIP, peerName: "db", refused: 2 }] }],
    missedNames: [{ name: "gone.example.test", count: 2 }],
  });
});
