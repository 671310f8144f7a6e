/** Tests the verdicts of `tsctl net check FROM TO:PORT` with a table of incidents. */
import test from "ava";
import { Network, type Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ContainerSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  ConnectResult,
  FirewallVerdict,
  ResolveResponse_Outcome as Lookup,
  ConnectResult_Outcome as Outcome,
  ResolveResponse,
} from "../../src/api/generated/tswarm/v1/connection_check.js";
import { RefusedConnections } from "../../src/api/generated/tswarm/v1/link.js";
import { HealthReport } from "../../src/api/generated/tswarm/v1/node_reports.js";
import { type TaskListener, TaskSample } from "../../src/api/generated/tswarm/v1/task_traffic.js";
import { parseDestination } from "../../src/cli/net/path/destination.js";
import type { Evidence } from "../../src/cli/net/path/evidence.js";
import { callerNetworks, connectTargets, expectedAddresses, targetOf } from "../../src/cli/net/path/plan.js";
import { renderChecks, stepRow } from "../../src/cli/net/path/render.js";
import { pathFindings } from "../../src/cli/net/path/verdict.js";
import { STACK_LABEL } from "../../src/model/labels/stack-labels.js";
import { snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";
import { idOf, node, service, type TaskFacts, task } from "../diagnosis/sample-cluster.js";
import { twinned } from "../wording/twinned.js";

const networks = ["shop", "other", "inner"].map((id, at) =>
  Network.fromPartial({
    id,
    spec: { annotations: { name: id }, internal: id === "inner" },
    ipam: { configs: [{ subnet: `10.0.${at + 1}.0/24` }] },
  }),
);

function serviceOn(name: string, target: string, addresses: readonly string[], aliases: string[] = []): Service {
  const endpoint = {
    virtualIps: addresses.map((addr) => ({ networkId: target, addr })),
    ports: name === "db" ? [{ publishedPort: 15432, targetPort: 5432 }] : [],
  };
  const annotations = { name, labels: name.startsWith("app_") ? { [STACK_LABEL]: "app" } : {} };
  return service(name, { networks: [{ target, aliases }] }, { endpoint, spec: { annotations } });
}

function taskOf(of: Service, addresses: readonly string[], facts: TaskFacts = {}): Task {
  const network = networks.find(({ id }) => id === of.spec!.task!.networks[0]!.target);
  return Task.fromPartial({ ...task(of, facts), networks: [{ network, addresses }] });
}

const [VIP, VIP6, DB1, DB2, OUTSIDE] = ["10.0.1.2", "fd00::2", "10.0.1.11", "10.0.1.12", "198.51.100.7"];
const WEB = serviceOn("web", "shop", ["10.0.1.3/24"]);
const DB = serviceOn("db", "shop", [`${VIP}/24`, `${VIP6}/64`]);
const CLOSED = serviceOn("closed", "inner", []);
const CACHE = serviceOn("app_cache", "shop", ["10.0.1.4/24"], ["cache"]);
const FILES = serviceOn("app_files", "other", ["10.0.2.3/24"], ["files"]);
const services = [WEB, DB, CLOSED, CACHE, serviceOn("mail", "other", ["10.0.2.2/24"]), FILES];
const CALLER = taskOf(WEB, ["10.0.1.10/24"]);
const DBS = [
  taskOf(DB, [`${DB1}/24`, "fd00::11/64"], { on: "h1" }),
  taskOf(DB, [`${DB2}/24`, "fd00::12/64"], { on: "h2", slot: 2 }),
];

type Result = Partial<ConnectResult>;
interface Incident {
  readonly to?: string;
  /** What the name resolves to. */
  readonly gives?: readonly string[] | Lookup;
  /** By address; `all` stands for the others, which connect by default. */
  readonly results?: Readonly<Record<string, Result>>;
  readonly listens?: Partial<TaskListener>;
  readonly overflows?: number;
  readonly backends?: readonly Task[];
  readonly report?: Parameters<typeof HealthReport.fromPartial>[0]["network"];
  readonly more?: Partial<Evidence>;
  /** The labels of the services web and db. */
  readonly labels?: Record<string, string>;
  /** The name server in the settings of web. */
  readonly dns?: string;
  /** The search domains that the caller's node reports. */
  readonly search?: readonly string[];
}

const findingsOf = await twinned(pathFindings, "src/cli/net/path/verdict.ts");
const FIRST_NODE = { ...node("h1"), status: { ...node("h1").status!, addr: "192.0.2.11" } };

function stepsOf({ to = "db:5432", gives = [VIP], results = {}, backends = DBS, ...incident }: Incident) {
  const report = { report: HealthReport.fromPartial({ network: incident.report }), askedMs: 0, answeredMs: 0 };
  const container = ContainerSpec.fromPartial({ image: "a:1", dnsConfig: { nameservers: [incident.dns ?? ""] } });
  const spec = incident.dns
    ? { ...CALLER.spec!, runtime: { $case: "container", value: container } as const }
    : CALLER.spec;
  const [web, db] = [{ ...WEB, spec: { ...WEB.spec!, task: spec } }, DB].map((one) => {
    const annotations = { ...one.spec!.annotations!, labels: incident.labels ?? {} };
    return { ...one, spec: { ...one.spec!, annotations } };
  });
  const all = [web!, db!, ...services.slice(2)];
  const objects = { nodes: [FIRST_NODE, node("h2")], networks, services: all, tasks: [CALLER, ...backends] };
  const snapshot = snapshotOf({ ...objects, reports: new Map([[idOf("h1"), report]]) });
  const question = {
    snapshot,
    service: web,
    task: { ...CALLER, spec } as Task | undefined,
    to: parseDestination(to),
    ...incident.more,
  };
  const found = typeof gives === "number" ? { outcome: gives } : { outcome: Lookup.IN_DNS, addresses: gives };
  const resolved =
    question.task &&
    ResolveResponse.fromPartial({ ...found, fullName: question.to.host, searchDomains: incident.search });
  const addresses = resolved?.addresses ?? expectedAddresses(question);
  const target = targetOf(question, addresses, callerNetworks(question));
  const tried = question.task ? connectTargets(question, target) : [];
  const listeners = [{ protocol: "tcp", address: "0.0.0.0", port: 5432, backlog: 5, ...incident.listens }];
  const sample = TaskSample.fromPartial({ listeners, totals: { overflows: incident.overflows } });
  const resultAt = (address: string) => results[address] ?? results.all ?? { outcome: Outcome.CONNECTED };
  return findingsOf({
    resolved,
    addresses,
    target,
    results: new Map(tried.map(({ address }) => [address, ConnectResult.fromPartial(resultAt(address))])),
    isConntrackFull: false,
    samples: new Map(backends.map(({ id }) => [id, sample])),
    overflowing: new Set(),
    lostBack: new Set(),
    observations: [],
    dataPathPort: 4789,
    ...question,
  });
}

const REFUSED = { outcome: Outcome.REFUSED };
const SILENT = { outcome: Outcome.SILENT };
const ONLY_PORT = { ...SILENT, answersEcho: true, answersOtherPort: true };
const outside = (result: Result): Incident => ({ to: "api.test:443", gives: [OUTSIDE], results: { all: result } });
const verdict = FirewallVerdict.fromPartial;
const unknown = (host: string, gives = Lookup.NOT_FOUND): Incident => ({ to: `${host}:80`, gives });
const NO_PORT = { outcome: Outcome.NO_ROUTE, errorCode: "EADDRNOTAVAIL" };
const allowTo = (list: string): Incident => ({ labels: { "tswarm.allow-to": list } });
/** The node says that the list has refused the check's connection. */
const recorded = (peer: string, listedName?: string): Incident => ({
  more: { ofList: { gateways: [], refused: new Map([[peer, RefusedConnections.fromPartial({ peer, listedName })]]) } },
});
const IN_LAN: Incident = { ...allowTo("api.test"), search: ["lan.example"] };
const MIXED: Incident = { ...allowTo("api.test,10.9.0.0/16"), dns: "192.168.7.53" };
const BY_ADDRESS = { ...outside(REFUSED), to: `${OUTSIDE}:443` };
const AT_NODE = { ...outside(REFUSED), to: "api.test:15432", gives: ["192.0.2.11"] };
const DIVERTED = { address: "172.18.0.0/16", link: "vpn0", wantedLink: "tswarm0", rulePriority: 5270, table: 52 };
const IS_CLOSED = { service: CLOSED, task: taskOf(CLOSED, ["10.0.3.5/24"]) };

/** Each incident with its last step, as "STEP RESULT: FOUND | REMEDY". */
const INCIDENTS: Readonly<Record<string, readonly [Incident, RegExp]>> = {
  "all is well": [{}, /^listener ok: 2 tasks listen on port 5432/],
  "a typo": [unknown("bd"), /^name failed: .* nearest name is db \| connect to db:80$/],
  "a typo, while the name servers are dead": [unknown("cahce", Lookup.TIMED_OUT), /nearest name is cache/],
  "the name of a Compose container": [unknown("app-cache-1"), /nearest name is app_cache .* ignores container_name/],
  "no shared network": [unknown("mail"), /^network failed: web and mail share no network.* --network-add other web$/],
  "an address on another network": [{ to: "10.0.2.2:25", gives: ["10.0.2.2"], results: { all: SILENT } }, /share no/],
  "Docker Desktop's name": [unknown("host.docker.internal"), /--host-add host.docker.internal:host-gateway web$/],
  "an unknown outside name": [unknown("api.test"), /^name failed: the name servers say that api.test does not exist/],
  "dead name servers": [unknown("db.example.com", Lookup.TIMED_OUT), /the name servers of h1 do not answer/],
  "a wrong port": [{ to: "db:5433", results: { all: REFUSED } }, /only on 0.0.0.0:5432 \| connect to db:5432,/],
  "the published port": [{ to: "db:15432", results: { all: REFUSED } }, /is the published port.* connect to db:5432$/],
  "a listener on ::1": [{ listens: { address: "::1" }, results: { all: REFUSED } }, /only on \[::1\]:5432, which no/],
  "a listener for IPv6 only": [
    { listens: { address: "::", isIpv6Only: true }, results: { all: REFUSED } },
    /IPv6 only/,
  ],
  "a listener for IPv4 only": [
    { gives: [VIP, VIP6], results: { [VIP6]: REFUSED, "fd00::11": REFUSED, "fd00::12": REFUSED } },
    /^listener warning: clients that choose IPv6 fail: db.1 listens on 0.0.0.0:5432 for IPv4 only/,
  ],
  "localhost, and a port of another network's service": [
    { to: "localhost:5432", gives: ["127.0.0.1"], results: { all: REFUSED }, more: IS_CLOSED },
    /connect to the other service by its name/,
  ],
  "a host that rejects forwarded packets": [
    { ...outside(REFUSED), report: { forwardingBlockedBy: "a rule" } },
    /the firewall of h1 drops the forwarded packets of tasks/,
  ],
  localhost: [{ to: "localhost:5432", gives: ["127.0.0.1"], results: { all: REFUSED } }, /itself.* connect to db:5432/],
  "no task": [{ backends: [], results: { all: REFUSED } }, /^backend failed: db has no running task \| tsctl why db$/],
  "no task, by round-robin DNS": [{ backends: [], gives: Lookup.NO_ADDRESS }, /^backend failed: db has no running/],
  "a task that starts": [
    { backends: [taskOf(DB, [DB1], { state: TaskState.STARTING })], results: { all: REFUSED } },
    /^backend failed: no task of db gets traffic: db.1 is still starting/,
  ],
  "a full backlog": [
    { listens: { queued: 6 }, results: { all: ONLY_PORT } },
    /^listener failed: the backlog .* is full/,
  ],
  "a backlog that overflows now and then": [
    { listens: { drops: 9 }, overflows: 9, more: { overflowing: new Set([DBS[1]!.id]) } },
    /^listener failed: the backlog of db.2 on port 5432 overflows/,
  ],
  "a backlog that has overflowed": [
    { listens: { drops: 9 }, overflows: 9 },
    /^listener warning: .* overflowed 9 times/,
  ],
  "the overflows of another socket": [{ overflows: 9 }, /^listener ok/],
  "a rule in one backend": [{ results: { [DB2]: ONLY_PORT } }, /^listener failed: db.2 answers on other ports/],
  "a closed tunnel": [{ results: { [DB2]: SILENT } }, /^tunnel failed: from h1 to h2: no packets .* UDP port 4789/],
  "a closed tunnel to a task that DNS leaves out": [
    { to: "tasks.db:5432", gives: [DB1], results: { [DB2]: SILENT } },
    /^tunnel failed/,
  ],
  "lost SYNs": [{ results: { [DB2]: { ...SILENT, answersEcho: true } } }, /TCP is lost .* \| on h1, run ethtool/],
  "lost SYNs that the node has noticed": [
    { results: { [DB2]: { ...SILENT, answersEcho: true } }, report: { tcpLosses: [{ linkName: "ens192" }] } },
    /on h1, run ethtool -K ens192 /,
  ],
  "lost SYN-ACKs": [
    { results: { [DB2]: ONLY_PORT }, more: { lostBack: new Set([DBS[1]!.id]) } },
    /^tunnel failed: from h2 to h1: TCP is lost .* \| on h2, run ethtool/,
  ],
  "a black hole": [{ results: { [DB2]: { outcome: Outcome.CONNECTED, lostBytes: 1450 } } }, /1450 bytes are lost/],
  "a broken load balancer": [{ results: { [VIP]: SILENT } }, /^virtual IP failed: the tasks of db answer/],
  "a full conntrack table": [{ results: { all: SILENT }, more: { isConntrackFull: true } }, /conntrack table of web.1/],
  "an outside host that works": [outside({ outcome: Outcome.CONNECTED }), /^connection ok: 198.51.100.7:443/],
  "an outside host that is silent": [outside(SILENT), /a firewall on h1 or on the way blocks it, or that host is down/],
  "a host that drops forwarding": [
    { ...outside(SILENT), report: { forwardingBlockedBy: "policy DROP" } },
    /the firewall of h1 drops the forwarded packets of tasks: blocked by policy DROP/,
  ],
  "a host that drops only the clients of its ports": [
    { ...outside(SILENT), report: { forwardingBlockedBy: "policy DROP", hasLostRules: true } },
    /a firewall on h1 or on the way blocks it, or that host is down/,
  ],
  "a published port of that host": [
    {
      ...outside(SILENT),
      to: "api.test:15432",
      gives: ["192.0.2.11"],
      report: { forwardingBlockedBy: "policy DROP", hasLostRules: true },
    },
    /the firewall of h1 closes its published ports; they are blocked by policy DROP \| on h1, run tsctl doctor/,
  ],
  "a banned task": [
    outside({ ...REFUSED, firewall: verdict({ blockedBy: "a ban" }) }),
    /^firewall failed: on h1, blocked by a ban \| if that is not intended, change that rule on h1$/,
  ],
  "a port of the host behind its firewall, while forwarding is blocked too": [
    {
      ...outside({
        ...SILENT,
        firewall: verdict({ isInput: true, blockedBy: "policy of chain INPUT", remedy: "ufw allow" }),
      }),
      report: { forwardingBlockedBy: "policy of chain FORWARD" },
    },
    /^firewall failed: on h1, blocked by policy of chain INPUT \| on h1, run ufw allow$/,
  ],
  "a bridge's address, at which nothing listens": [
    outside({ ...REFUSED, firewall: verdict({ isInput: true }) }),
    /^listener failed: nothing on h1 accepts 198.51.100.7:443/,
  ],
  "a silent port of the host, which its rules admit": [
    outside({ ...SILENT, firewall: verdict({ isInput: true }) }),
    /own node h1 does not answer on port 443, although its input chain admits/,
  ],
  "a silent server, and no rule on the host": [
    outside({ ...SILENT, firewall: verdict({}) }),
    /a firewall on the server or on the way blocks it.* no rule of h1 stops the connection$/,
  ],
  "a silent server, and rules that were not read": [
    outside({ ...SILENT, firewall: verdict({ error: "no nft" }) }),
    /a firewall on h1 or on the way blocks it/,
  ],
  "an internal network": [{ ...outside({ outcome: Outcome.NO_ROUTE }), more: IS_CLOSED }, /only on internal networks/],
  "an outside host in the overlay's subnet": [
    { ...outside({ outcome: Outcome.UNREACHABLE }), gives: ["10.0.1.200"] },
    /^network failed: 10.0.1.200 lies in the subnet 10.0.1.0\/24 of network shop/,
  ],
  "no source port for the virtual IP": [
    { results: { [VIP]: NO_PORT } },
    /^connection failed: web.1 has no free source port for 10.0.1.2:5432 \(EADDRNOTAVAIL\) \| .*ip_local_port_range/,
  ],
  "no source port for an outside host": [outside(NO_PORT), /no free source port for 198.51.100.7:443/],
  "no buffers": [
    { results: { all: { outcome: Outcome.UNREACHABLE, errorCode: "ENOBUFS" } } },
    /ENOBUFS.*out of memory or buffer space/,
  ],
  "a route in the caller that prohibits the virtual IP": [
    { results: { [VIP]: { outcome: Outcome.NO_ROUTE, errorCode: "EACCES" } } },
    /^network failed: web.1 has no route to 10.0.1.2:5432 \(EACCES\)/,
  ],
  "a VPN that takes the answers": [
    { ...outside(SILENT), report: { routeFaults: [DIVERTED] } },
    /^route failed: on h1, routing rule 5270 .* \| on h1: ip rule add to 172.18.0.0\/16 lookup main priority 5269$/,
  ],
  "a destination that is not listed": [
    { ...outside(REFUSED), ...allowTo("public:80") },
    /^list failed: service web has the label tswarm.allow-to=public:80, which does not allow 198.51.100.7:443 \|/,
  ],
  "a listed destination that refuses": [{ ...outside(REFUSED), ...allowTo(OUTSIDE) }, /nothing listens there/],
  "a listed and another address of one name": [
    { ...outside(REFUSED), gives: ["198.51.100.6", OUTSIDE], ...allowTo(OUTSIDE) },
    /198.51.100.7:443 refuses the connection; either nothing listens there/,
  ],
  "a list, and a service on the same network": [{ results: { all: REFUSED }, ...allowTo("none") }, /^listener failed/],
  "an outside name with none": [
    { ...unknown("api.test"), ...allowTo("none") },
    /^list failed: api.test is not resolved: .* tswarm.allow-to=none, which does not allow outside names/,
  ],
  "a name that is not listed, and begins like a service's": [
    { ...unknown("DB.other.test."), ...allowTo("api.test") },
    /^list failed: web asked for db.other.test, which tswarm.allow-to does not list \| .* --allow-to-add db.other.test:80 web$/,
  ],
  "a listed name that does not exist": [{ ...unknown("api.test"), ...allowTo("api.test") }, /does not exist/],
  "a typo beside a list of names": [{ ...unknown("bd"), ...allowTo("api.test") }, /nearest name is db/],
  "a short name whose completion is not listed": [
    { ...unknown("nas"), ...IN_LAN },
    /^list failed: .* only if the full name is listed in .*; that label does not list nas.lan.example \| .* --allow-to-add nas.lan.example:80 web;/,
  ],
  "a short name without a known search domain": [
    { ...unknown("nas"), ...allowTo("api.test") },
    /^list failed: .* only if the full name is listed in .* \| if nas is an outside host, add its full name/,
  ],
  "a short name whose completion is listed": [
    { ...unknown("nas"), ...IN_LAN, ...allowTo("*.lan.example") },
    /no name server knows it/,
  ],
  "a short name that another stack has too": [
    { ...unknown("files"), ...IN_LAN },
    /^list failed: .* --allow-to-add files.lan.example:80 web; if it means app_files: .* --network-add other web$/,
  ],
  "a service's full name beside a search domain": [
    { ...unknown("mail"), ...IN_LAN },
    /^network failed: .* --network-add other web\. .* --allow-to-add mail.lan.example:80 web$/,
  ],
  "an unlisted name and an unlisted name server": [
    { ...unknown("pay.test", Lookup.SERVER_FAILED), ...MIXED },
    /^list failed: (?!.*No look-up).* lists neither pay.test nor the name server .* --allow-to-add pay.test:80 web$/,
  ],
  "a short name and an unlisted name server": [
    { ...unknown("nas", Lookup.SERVER_FAILED), ...IN_LAN, ...MIXED },
    /^list failed: .* --allow-to-add nas.lan.example:80 web;/,
  ],
  "an unlisted name server and a list of addresses": [
    { ...unknown("pay.test", Lookup.SERVER_FAILED), ...MIXED, ...allowTo("public") },
    /--allow-to-add 192.168.7.53:53\/udp web$/,
  ],
  "the service's only name server is down": [
    { ...unknown("pay.test", Lookup.TIMED_OUT), dns: "192.168.7.53" },
    /\| check that name server first: ssh 192.0.2.11 dig @192.168.7.53; .* --dns-rm 192.168.7.53 web$/,
  ],
  "the service's only name server is down, which its node has noticed": [
    {
      ...unknown("pay.test", Lookup.TIMED_OUT),
      dns: "192.168.7.53",
      report: { nameServers: [{ ownerId: WEB.id, address: "192.168.7.53", failed: 9, queries: 9 }] },
    },
    /check first that this server runs .* --dns-rm 192.168.7.53 web \| ssh 192.0.2.11 dig @192.168.7.53$/,
  ],
  "a listed name whose server refuses": [{ ...outside(REFUSED), ...allowTo("api.test:443") }, /nothing listens there/],
  "a listed name at another port": [
    { ...outside(REFUSED), ...allowTo("*.test:80") },
    /^list failed: api.test is in .* only at port 80, not for port 443\/tcp \| .* --allow-to-add api.test:443 web$/,
  ],
  "a private address below a wildcard": [
    { ...outside(REFUSED), gives: ["192.168.7.5"], ...allowTo("*.test") },
    /only by a wildcard, which never allows a private address .* --allow-to-add api.test:443 web$/,
  ],
  "a name that resolves, and is not listed": [
    { ...outside(REFUSED), ...allowTo("other.test, 10.0.0.0/8"), ...recorded(OUTSIDE) },
    /does not allow api.test:443 \(198.51.100.7\) \| .* --allow-to-add api.test:443 web$/,
  ],
  "an address that a name may have opened": [{ ...BY_ADDRESS, ...allowTo("api.test") }, /nothing listens there/],
  "an address that no name has opened": [
    { ...BY_ADDRESS, ...allowTo("api.test"), ...recorded(OUTSIDE) },
    /^list failed: .* no DNS look-up of a listed name has returned that address/,
  ],
  "a node with an earlier list": [
    { ...outside(REFUSED), ...allowTo("api.test"), ...recorded(OUTSIDE) },
    /^list failed: h1 has refused 198.51.100.7:443, although tswarm.allow-to allows it/,
  ],
  "the caller's own node": [{ ...AT_NODE, ...allowTo("public") }, /--allow-to-add host-gateway:15432 web$/],
  "another node, with host-gateway": [
    { ...outside(REFUSED), to: "192.0.2.1:5432", gives: ["192.0.2.1"], ...allowTo("host-gateway") },
    /belongs to node h2, but host-gateway stands only for .* --allow-to-add 192.0.2.1:5432 web$/,
  ],
  "a published port whose list lacks the caller's node": [
    { ...AT_NODE, labels: { "tswarm.allow-from": "203.0.113.0/24" } },
    /^list failed: service db has the label tswarm.allow-from=.* does not allow 192.0.2.11 on port 15432, the address of the caller's/,
  ],
  "a caller without a task": [{ more: { task: undefined } }, /^connection failed: not tried.* \| tsctl why web$/],
  "a caller without a task, and a wrong port": [
    { to: "db:5433", more: { task: undefined } },
    /not listen on port 5433/,
  ],
};

for (const [title, [incident, expected]] of Object.entries(INCIDENTS)) {
  test(`the last step for ${title}`, (t) => {
    const { step, result, found, remedy } = stepRow(stepsOf(incident).at(-1)!);
    t.regex(`${step} ${result}: ${found} | ${remedy}`, expected);
  });
}

test("what the nodes have not told stands before a cause that is guessed without it", (t) => {
  const steps = stepsOf({ ...outside(SILENT), more: { unobserved: "no answer in time" } });
  t.like(stepRow(steps.at(-2)!), { result: "unknown", found: "the nodes' firewalls were not read: no answer in time" });
});

test("the first failing caller is shown, within the screen's width", (t) => {
  const checks = [
    { task: "web.2", node: "h2", steps: stepsOf({}) },
    { task: "web.1", node: "h1", steps: stepsOf({ listens: { address: "127.0.0.1" }, results: { all: REFUSED } }) },
  ];
  t.is(
    renderChecks("web", "db:5432", checks, 80),
    `Connections from web.1 on h1 to db:5432 fail at step "listener":
STEP         RESULT        FOUND
name         ok            db is 10.0.1.2
network      ok            both are on shop
virtual IP   refused       10.0.1.2
backend      refused       db.1 on h1, 10.0.1.11
backend      refused       db.2 on h2, 10.0.1.12
tunnel       ok            from h1 to h2
listener     failed        db.1 listens only on 127.0.0.1:5432, which no other
                           task can reach

It works from web.2 on h2.

What to do:
  make the program listen on 0.0.0.0:5432
`,
  );
});

test("a destination is a name or an address, with a port", (t) => {
  t.deepEqual(parseDestination("[0::1]:80"), { host: "::1", port: 80 });
  t.deepEqual(parseDestination("tasks.shop_db:5432/tcp"), { host: "tasks.shop_db", port: 5432 });
  const refusals = {
    db: /write HOST:PORT/,
    "[::1]": /write HOST:PORT/,
    "::1:80": /in brackets/,
    "db:0": /from 1 to 65535/,
    "db:http": /from 1 to 65535/,
    "db:53/udp": /only TCP/,
    "10.0.1:80": /neither a name nor/,
    "postgres://shop:secret@db:5432/shop": /^the destination cannot be a URL; write db:5432$/,
    "https://api.test/v1": /write api.test:443$/,
  };
  for (const [text, message] of Object.entries(refusals)) t.throws(() => parseDestination(text), { message }, text);
});
