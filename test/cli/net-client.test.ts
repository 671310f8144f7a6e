/** Tests the verdicts of `tsctl net check CLIENT PORT` with a table. */
import test from "ava";
import { Network } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  type PortConfig,
  PortConfig_PublishMode as PublishMode,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { ItemState, NodeObservation, type ObservedItem } from "../../src/api/generated/tswarm/v1/link.js";
import { HealthReport } from "../../src/api/generated/tswarm/v1/node_reports.js";
import {
  type ClientWay,
  FollowClientRequest_Delivery as Delivery,
  FollowClientResponse,
  type MeshBackend,
} from "../../src/api/generated/tswarm/v1/probe.js";
import { type TaskListener, TaskSample } from "../../src/api/generated/tswarm/v1/task_traffic.js";
import { visitsOfAnyClient } from "../../src/cli/net/client/any-client.js";
import { entrancesOf, parseClientQuestion, requestOf } from "../../src/cli/net/client/plan.js";
import { clientSteps } from "../../src/cli/net/client/steps.js";
import { renderClientChecks, stepRow } from "../../src/cli/net/path/render.js";
import type { Missing } from "../../src/diagnosis/missing-evidence.js";
import { ADDRESSES_LABEL, PACKET_FILTER_LABEL } from "../../src/model/labels/node-labels.js";
import { writeReport } from "../../src/model/status/task-report.js";
import { snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";
import { AGENT_LABELS } from "../agent-labels.js";
import { idOf, node, service, task } from "../diagnosis/sample-cluster.js";
import { twinned } from "../wording/twinned.js";

interface Incident {
  readonly from?: string;
  readonly to?: string;
  readonly labels?: Record<string, string>;
  readonly port?: Partial<PortConfig>;
  readonly ways?: readonly Partial<ClientWay>[];
  readonly missing?: Missing;
  /** The node of the service's task; empty for none. */
  readonly on?: string;
  readonly lacksNftables?: boolean;
  /** The status of that task. */
  readonly message?: string;
  /** What h1 says of a second task, on h2. */
  readonly remote?: Partial<MeshBackend>;
  /** Whether the ways' faults concern only the direct path. */
  readonly stopsLocal?: boolean;
  readonly answer?: Partial<FollowClientResponse>;
  /** The socket of each task, or why it was not read. */
  readonly listens?: Partial<TaskListener>;
  readonly unread?: string;
  /** By the names of the nodes. */
  readonly reports?: Readonly<Record<string, Parameters<typeof HealthReport.fromPartial>[0]["network"]>>;
  /** An object of h1, which is missing unless it has a state. */
  readonly drift?: Partial<ObservedItem>;
  /** Asks as `net inspect` does. */
  readonly isAnyClient?: boolean;
}

const INGRESS = Network.fromPartial({ id: "mesh", spec: { annotations: { name: "ingress" }, ingress: true } });

const stepsOf = await twinned(clientSteps, "src/cli/net/client/steps.ts");

function check({
  from = "203.0.113.7",
  to = "h1:8080",
  ways = [{}],
  on = "h1",
  labels,
  lacksNftables,
  ...incident
}: Incident) {
  const ports = [{ publishedPort: 8080, targetPort: 80, ...incident.port }];
  const web = service(
    "web",
    {},
    { endpoint: { ports }, spec: { annotations: { name: "web", labels }, endpoint: { ports } } },
  );
  const own = {
    ...AGENT_LABELS,
    ...(lacksNftables && { [PACKET_FILTER_LABEL]: "iptables" }),
    [ADDRESSES_LABEL]: "lo=127.0.0.1,eth0=192.0.2.1,wg0=10.9.0.1",
  };
  const placed = [task(web, { on, message: incident.message }), task(web, { on: "h2", slot: 2 })];
  const tasks = on ? placed.slice(0, incident.remote ? 2 : 1) : [];
  const reports = Object.entries(incident.reports ?? {}).map(
    ([name, network]) =>
      [idOf(name), { report: HealthReport.fromPartial({ network }), askedMs: 0, answeredMs: 0 }] as const,
  );
  const nodes = [node("h1", {}, own), node("h2", {}, own)];
  const snapshot = snapshotOf({ nodes, networks: [INGRESS], services: [web], tasks, reports: new Map(reports) });
  const asked = parseClientQuestion(from, to);
  const { question, entrance } = incident.isAnyClient
    ? visitsOfAnyClient(snapshot, web, web.endpoint!.ports[0]!)[0]!
    : { question: asked, entrance: entrancesOf(snapshot, asked)[0]! };
  const stoppedTaskIds = incident.stopsLocal ? [tasks[0]!.id] : [];
  const all = ways.map((way) => ({ link: "eth0", address: "192.0.2.1", stoppedTaskIds, ...way }));
  const backends = tasks.map(({ id, nodeId }, at) => ({
    ...{ taskId: id, nodeId, getsConnections: true },
    ...(at === 0 ? { directAddress: "172.18.0.3" } : { tunnelState: "reachable", ...incident.remote }),
  }));
  const answer =
    incident.missing ??
    FollowClientResponse.fromPartial({ links: ["eth0"], ways: all, mesh: { backends }, ...incident.answer });
  const listeners = [{ protocol: "tcp", address: "::", port: 80, backlog: 5, ...incident.listens }];
  const sample = TaskSample.fromPartial({ listeners, error: incident.unread });
  const items = incident.drift ? [{ state: ItemState.ITEM_MISSING, ...incident.drift }] : [];
  const surroundings = {
    samples: new Map(tasks.map(({ id }) => [id, sample])),
    observations: [NodeObservation.fromPartial({ nodeId: idOf("h1"), result: { items } })],
  };
  // A status without a report is a sentence, which only the real code can read.
  const steps = (incident.message ? clientSteps : stepsOf)(snapshot, question, entrance, answer, surroundings);
  return { request: requestOf(question, entrance), steps };
}

const list = (text: string): Incident => ({ labels: { "tswarm.allow-from": text } });
const HOST_MODE = { port: { publishMode: PublishMode.HOST } };
const LATE = { missing: { missing: "no answer in time" } };
const SILENT = { silent: ["80/tcp"], listening: [], loopback: [] };
const BLOCKED = { tunnelState: "unreachable" };
const FULL = { used: 100, limit: 100 };
const SIX = { from: "2001:db8::7" };

/** Each incident with its steps that are not "ok", as "STEP RESULT: FOUND | REMEDY". */
// biome-ignore format: a table
const INCIDENTS: Readonly<Record<string, readonly [Incident, RegExp]>> = {
  "an open port": [{}, /^$/],
  "a listed client": [list("203.0.113.0/24"), /^$/],
  "a list for a port that is not published": [list("203.0.113.7:9090"), /^list failed: .* allows nothing: .*port 9090 is not published/],
  "a stranger": [list("198.51.100.0/24"), /^list failed: service web has the label tswarm.allow-from=198.51.100.0\/24, which does not allow 203.0.113.7 on port 8080 \| .* --allow-from-add 203.0.113.7:8080 web$/],
  "a family that is not listed": [{ ...list("0.0.0.0/0"), ...SIX }, /^list failed: .*-add '\[2001:db8::7\]:8080' web$/],
  "the node itself": [{ ...list("none"), from: "192.0.2.1", ways: [] }, /^$/],
  "a bad list": [list("office"), /^list failed: the allow list of web is invalid, and allows nothing: label/],
  "a list on a node without nf_tables": [{ ...list("203.0.113.7"), lacksNftables: true }, /^port failed: .* keeps the port closed \| use a kernel with nf_tables on h1$/],
  "a node that is late": [LATE, /^route unknown: .* no answer in time \| $/],
  "a node that is late, and a stranger": [{ ...LATE, ...list("none") }, /^route unknown: .*\nlist unknown: h1 enforces the last allow list that it received, .* does not allow 203.0.113.7 on port 8080 \| $/],
  "a node that is late, and a listed client": [{ ...LATE, ...list("203.0.113.7") }, /\nlist unknown: h1 enforces .* allows 203.0.113.7 \| $/],
  "a rule that drops the client": [{ ways: [{ blockedBy: "a rule", isByRule: true }] }, /^firewall failed: .* \| if that is not intended, change that rule on h1$/],
  "a rule that limits a rate": [{ ways: [{ unclearRules: ["limit"] }] }, /^firewall unknown: .*limit/],
  "one of two addresses that is closed": [{ ways: [{ blockedBy: "a rule" }, {}] }, /^$/],
  "a port on another interface": [{ labels: { "tswarm.publish-on": "wg0:8080" }, ways: [] }, /^address failed: 203.0.113.7 arrives by eth0, and .* only on wg0/],
  "a port on an address that the node lacks": [{ labels: { "tswarm.publish-on": "10.1.1.1:8080" } }, /^port failed: .* this node has no such address/],
  "host mode": [HOST_MODE, /^$/],
  "host mode on another node": [{ ...HOST_MODE, on: "h2" }, /^port failed: .* has no task on this node/],
  "a task that does not listen": [{ message: `started${writeReport({ ports: SILENT }).message}`, unread: "no answer" }, /^backend failed: .* 80\/tcp in 1 of 1 task/],
  "a task that has begun to listen since": [{ message: `started${writeReport({ ports: SILENT }).message}` }, /^$/],
  "a task on another node": [{ remote: {} }, /^$/],
  "a ban on the direct path only": [{ remote: {}, stopsLocal: true, ways: [{ blockedBy: "a rule" }] }, /^firewall failed: for the connections to web.1: blocked by a rule/],
  "a blocked tunnel that is used": [{ remote: BLOCKED }, /^tunnel failed: from h1 to h2: no packets pass the tunnel \| allow UDP port 4789/],
  "a tunnel that a known rule blocks": [{ remote: BLOCKED, drift: { kind: "firewall", key: "tunnels", found: "blocked by a rule", remedy: "open it" } }, /^tunnel failed: from h1 to h2: blocked by a rule \| on h1: open it$/],
  "a blocked tunnel that is avoided": [{ remote: { ...BLOCKED, getsConnections: false } }, /^tunnel warning: .*, so the tasks there get no connections \| allow UDP[^\n]*$/],
  "a tunnel that has never answered": [{ remote: { tunnelState: "unknown" } }, /^tunnel unknown: from h1 to h2: .*no probe/],
  "a tunnel to one of Docker's nodes": [{ remote: { tunnelState: "" } }, /^tunnel unknown/],
  "a tunnel that loses the answers": [{ remote: {}, reports: { h2: { tcpLosses: [{ peerId: idOf("h1") }] } } }, /^tunnel failed: from h2 to h1: TCP is lost/],
  "a tunnel that loses large packets": [{ remote: {}, reports: { h1: { blackHoles: [{ peerId: idOf("h2"), networkId: "mesh", mtu: 1450 }] } } }, /^tunnel failed: .* 1450 bytes are lost/],
  "a fault in a tunnel that is not on the way": [{ reports: { h1: { tcpLosses: [{ peerId: idOf("h2") }] } } }, /^$/],
  "a node that knows no backend": [{ answer: { mesh: { backends: [] } } }, /^path failed: the routing mesh on .* has no task of web/],
  "a node that does not name its backends": [{ answer: { mesh: undefined } }, /^path unknown/],
  "a full conntrack table": [{ reports: { h1: { conntrack: FULL } } }, /^kernel failed: the conntrack table of h1 is full/],
  "a full table on a host that only bridges": [{ remote: {}, reports: { h2: { conntrack: FULL } } }, /^$/],
  "drift on the way": [{ drift: { kind: "fdb", key: "02:00", networkId: "mesh" } }, /^kernel unknown: on h1, fdb 02:00 is missing \| tsctl net inspect web$/],
  "drift on another network": [{ drift: { kind: "fdb", key: "02:00", networkId: "shop" } }, /^$/],
  "a closed listener": [{ listens: { port: 81 } }, /^listener failed: nothing in web.1 listens on port 80\/tcp/],
  "a listener on the loopback": [{ listens: { address: "127.0.0.1" } }, /^listener failed: web.1 listens only on 127.0.0.1:80/],
  "a listener for IPv4, and a native port": [{ ...SIX, labels: { "tswarm.ports.ipv6": "native" }, listens: { address: "0.0.0.0" } }, /^listener failed: .* for IPv4 only/],
  "a listener for IPv4, and the relay": [{ ...SIX, listens: { address: "0.0.0.0" } }, /^$/],
  "a full backlog": [{ listens: { queued: 6 } }, /^listener failed: the backlog of web.1 on port 80 is full/],
  "a closed listener in host mode": [{ ...HOST_MODE, listens: { protocol: "udp" } }, /^listener failed: nothing in web.1/],
  "a backend whose daemon is stopped": [{ unread: "not connected" }, /^listener unknown: the sockets of web.1 were not read: not connected/],
  "any client, and a list": [{ isAnyClient: true, ...list("203.0.113.0/24") }, /^$/],
  "any client, and a list of IPv6 clients": [{ isAnyClient: true, ...list("2001:db8::/64") }, /^$/],
  "any client, and a list that allows none": [{ isAnyClient: true, ...list("none") }, /^list warning: .* allows no outside client \| $/],
  "any client, and a port on the loopback": [{ isAnyClient: true, labels: { "tswarm.publish-on": "127.0.0.1:8080" }, ways: [] }, /^$/],
  "any client, and a VPN without routes": [{ isAnyClient: true, labels: { "tswarm.publish-on": "wg0:8080" }, ways: [] }, /^address warning: no other machine can call wg0/],
  "any client, and a bad list": [{ isAnyClient: true, ...list("office") }, /^list failed: the allow list of web is invalid, and allows nothing/],
  "no task": [{ on: "" }, /^backend failed: .* \| tsctl why web$/],
  "SCTP over IPv6": [{ ...SIX, to: "8080/sctp", port: { protocol: 2 } }, /^port failed: IPv6 clients .* does not support SCTP/],
};

for (const [title, [incident, expected]] of Object.entries(INCIDENTS)) {
  test(`the steps of a client for ${title}`, (t) => {
    const rows = check(incident).steps.map(stepRow);
    const notable = rows.filter(({ result }) => result !== "ok");
    t.regex(notable.map((one) => `${one.step} ${one.result}: ${one.found} | ${one.remedy}`).join("\n"), expected);
  });
}

test("a node is asked about the packet as it will be translated", (t) => {
  t.like(check({}).request, { delivery: Delivery.FORWARDED, taskId: "", port: { targetPort: 8080 } });
  t.like(check(HOST_MODE).request, { port: { targetPort: 80 } });
  t.not(check(HOST_MODE).request.taskId, "");
  t.like(check(SIX).request, { delivery: Delivery.RELAYED });
  t.like(check({ ...SIX, labels: { "tswarm.ports.ipv6": "native" } }).request, { delivery: Delivery.FORWARDED });
  t.like(check({ from: "::ffff:203.0.113.7", to: "10.9.0.1:8080" }).request, {
    client: "203.0.113.7",
    address: "10.9.0.1",
  });
});

test("a question that has no answer is refused", (t) => {
  const refusals: readonly (readonly [Incident, RegExp])[] = [
    [{ from: "127.0.0.1" }, /not the address of a client/],
    [{ from: "203.0.113.0/24" }, /not the address of a client/],
    [{ to: "80" }, /did you mean 8080\/tcp/],
    [{ to: "0" }, /invalid port "0"/],
    [{ to: "h1" }, /write 8080, 53\/udp or NODE:8080/],
    [{ to: "8080/icmp" }, /unknown protocol/],
    [{ to: "8080/udp" }, /no service publishes port 8080\/udp/],
    [{ to: "web:8080" }, /so write only 8080$/],
    [{ to: "[2001:db8::1]:8080" }, /one address is IPv4 and the other IPv6/],
  ];
  for (const [incident, message] of refusals) t.throws(() => check(incident), { message });
});

test("the first node that fails is shown, and the others are summed up", (t) => {
  const incidents = { h1: {}, h2: LATE, h3: { ways: [{ blockedBy: "nft ip ban: ip saddr 203.0.113.7 drop" }] } };
  const checks = Object.entries(incidents).map(([name, one]) => ({ task: "", node: name, steps: check(one).steps }));
  t.is(
    renderClientChecks("203.0.113.7", "8080/tcp", checks, ["h4"]),
    `Connections from 203.0.113.7 to port 8080/tcp of h3 fail at step "firewall":
STEP         RESULT        FOUND
port         ok            web, in the routing mesh
address      ok            192.0.2.1, by eth0
route        ok            to the task, and back
firewall     failed        blocked by nft ip ban: ip saddr 203.0.113.7 drop

It is not known whether it works at h2.

It works at h1.
The port is not published on node h4.
Nothing was sent, so firewalls in front of the nodes are not tested.

What to do:
  change the firewall on h1
  if its default policy is the cause, see tsctl doctor --node h1
`,
  );
});
