/** Tests the overview of `tsctl net inspect`: its verdict, its parts, and that it fits one screen. */
import test from "ava";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { ItemState } from "../../src/api/generated/tswarm/v1/link.js";
import { RouteFault_Kind } from "../../src/api/generated/tswarm/v1/network_report.js";
import { isReachable, overviewOf } from "../../src/cli/net/overview/overview.js";
import { type OverviewOptions, renderOverview } from "../../src/cli/net/overview/render.js";
import { ADDRESS, BACKEND, FIREWALL, LIST, LISTENER, PORT, ROUTE, TUNNEL } from "../../src/cli/net/path/hops.js";
import { displayWidth } from "../../src/cli/render/table.js";
import { findProblems } from "../../src/diagnosis/find-problems.js";
import { snapshotOf } from "../../src/operations/snapshot/cluster-snapshot.js";
import { DOWN, idOf, NOW_MS, service, task } from "../diagnosis/sample-cluster.js";
import { evidenceOf, type Scene, WEB_ID } from "./overview-evidence.js";

function shown(scene: Scene, options: Partial<OverviewOptions> = {}): string {
  return renderOverview(overviewOf(evidenceOf(scene)), {
    columns: 80,
    all: false,
    full: false,
    hasColour: false,
    ...options,
  });
}

const linesOf = (text: string): readonly string[] => text.trimEnd().split("\n");
const widerThan = (cells: number, text: string) => linesOf(text).filter((line) => displayWidth(line) > cells);

function refused(label: string, peer: string, port: number, count: number, ageSeconds: number) {
  return {
    serviceId: WEB_ID,
    label: `tswarm.${label}`,
    peer,
    protocol: "tcp",
    port,
    count,
    lastMs: NOW_MS - 1000 * ageSeconds,
  };
}

const LISTS = { "tswarm.allow-from": "203.0.113.0/24", "tswarm.allow-to": "public" };
/** Forty strangers have called since the task's own call was refused. */
const FLOODED: Scene = {
  labels: LISTS,
  refusals: {
    1: {
      lists: [{ serviceId: WEB_ID, label: "tswarm.allow-from", connections: 40 }],
      history: {
        entries: [
          ...Array.from({ length: 40 }, (_, at) => refused("allow-from", `198.51.100.${at + 1}`, 8080, 1, at + 1)),
          refused("allow-to", "10.20.0.5", 25, 2, 900),
        ],
      },
    },
  },
};

test("a healthy service on 30 nodes, where nodes that agree share a row", (t) => {
  t.deepEqual(linesOf(shown({ nodes: 30 })), [
    "web is reachable on all 30 nodes.",
    "",
    "ADDRESS          NODES                PATH",
    "*:8080->80/tcp   host1, host2, host3  direct, or ingress sandbox → VXLAN",
    "                 27 others            ingress sandbox → VXLAN",
    "*:8443->80/tcp   host1, host2, host3  direct, or ingress sandbox → VXLAN",
    "                 27 others            ingress sandbox → VXLAN",
    "10.0.1.2 (shop)  host1, host2, host3  caller → local task or VXLAN",
    "",
    "TASK   NODE   SHARE  CONNECTIONS  STATE",
    "web.1  host1    33%            2  serving",
    "web.2  host2    33%            4  serving",
    "web.3  host3    33%            6  serving",
    "",
    "In use: 4 of 254 addresses (1%) on ingress, 4 of 254 addresses (1%) on shop.",
    "No allow list is set.",
  ]);
});

const HEALTHY: Readonly<Record<string, Scene>> = {
  "short names": {},
  "a cloud's host names": {
    name: "customer-portal_frontend",
    hostname: (number) => `ip-172-31-20-${number}.eu-central-1.compute.internal`,
  },
  "both lists and a flood of strangers": FLOODED,
};

for (const nodes of [3, 30]) {
  for (const [title, scene] of Object.entries(HEALTHY)) {
    test(`two ports and three replicas on ${nodes} nodes fit 25 lines of 80 columns, with ${title}`, (t) => {
      const text = shown({ ...scene, nodes });
      t.regex(linesOf(text)[0]!, new RegExp(`^\\S+ is reachable on all ${nodes} nodes`));
      t.true(linesOf(text).length <= 25, text);
      t.deepEqual(widerThan(80, text), []);
    });
  }
}

const BLOCKED = { status: { message: "host3 cannot be reached from host1, host2 by UDP 4789" } };
const NO_TUNNEL = TUNNEL.error("blocked", "from host1 to host3: no answer");
const TUNNEL_RULE = {
  kind: "firewall",
  place: "host",
  key: "tunnels",
  found: "blocked by iptables INPUT rule 1",
  remedy: "iptables -I INPUT -p udp --dport 4789 -j ACCEPT",
  state: ItemState.ITEM_DIFFERENT,
};
const LOST_LINK = {
  kind: "link",
  place: idOf("shop"),
  networkId: idOf("shop"),
  key: "vxlan0",
  state: ItemState.ITEM_MISSING,
};
const ON_LOOPBACK = { listeners: [{ protocol: "tcp", address: "127.0.0.1", port: 80 }] };
const CLOSED_PORT = {
  network: { closedPorts: [{ port: 8080, targetPort: 80, protocol: "tcp", blockedBy: "a rule" }] },
};
const NO_TASK = BACKEND.error("no-task", "no task of web gets traffic");
const STARTING = { state: TaskState.STARTING, created: 1 };

/** Each has one cause, which the verdict has to name once. */
const BROKEN: readonly (readonly [title: string, scene: Scene, verdict: string, next?: string])[] = [
  [
    "a blocked tunnel",
    { node: { 3: BLOCKED }, step: { 1: NO_TUNNEL, 2: NO_TUNNEL } },
    "web has a problem on host3: a tunnel to the node is blocked.",
    "tsctl net check",
  ],
  [
    "a blocked tunnel of a network",
    { ofNetwork: true, node: { 3: BLOCKED }, items: { 3: [TUNNEL_RULE] } },
    "Network shop has a problem on host3: a tunnel to the node is blocked.",
    "ssh 192.0.2.1 'iptables -I INPUT -p udp --dport 4789 -j ACCEPT'",
  ],
  [
    "a rule against tunnels that no probe has met yet",
    { items: { 3: [TUNNEL_RULE] } },
    "web has a problem on host3: its firewall blocks traffic of the cluster.",
  ],
  [
    "a task that one node has taken out of rotation",
    { ports: [], destination: (from, to) => (from === 1 && to === 3 ? { weight: 0, found: "unreachable" } : {}) },
    "web has a problem on host1: the tunnel to web.3 does not work.",
    "tsctl net check",
  ],
  [
    "a stolen route",
    {
      report: { 2: { network: { routeFaults: [{ kind: RouteFault_Kind.TO_TASKS, address: "172.18.0.2" }] } } },
      step: { 2: ROUTE.error("misrouted", "wg0 has it") },
    },
    "web has a problem on host2: its routes break published ports and its tasks'",
  ],
  [
    "a ban",
    { step: { 2: FIREWALL.error("blocked", "blocked by DOCKER-USER rule 1", { command: "tsctl doctor" }) } },
    "web has a problem on host2: port 8080/tcp fails at the firewall.",
    "tsctl doctor",
  ],
  [
    "a rule that cannot be judged",
    { step: { 2: FIREWALL.unknown("unclear", "-m recent") } },
    "web may not be reachable on host2: the firewall of port 8080/tcp could not be",
  ],
  [
    "a list that a node cannot apply",
    { labels: LISTS, step: { 3: PORT.error("lacks-lists", "the node cannot apply it", "use another kernel") } },
    "web has a problem on host3: port 8080/tcp is closed.",
    "use another kernel",
  ],
  [
    "a list that allows nobody",
    { step: Object.fromEntries([1, 2, 3].map((at) => [at, LIST.warning("closed", "it allows no outside client")])) },
    "web keeps clients out on all 3 nodes: port 8080/tcp is closed.",
  ],
  [
    "a tunnel that a node avoids",
    { step: { 1: TUNNEL.warning("avoided", "from host1 to host3: no answer") } },
    "web has a problem on host1: port 8080/tcp fails at the tunnel.",
  ],
  [
    "a port that a node's report and its rules both call closed",
    { report: { 2: CLOSED_PORT }, step: { 2: FIREWALL.error("blocked", "blocked by a rule") } },
    "web has a problem on host2: its firewall closes port 8080/tcp.",
  ],
  [
    "a task that does not listen on a published port",
    { step: Object.fromEntries([1, 2, 3].map((at) => [at, LISTENER.error("other-port", "nothing in web.2 listens")])) },
    "web has a problem on all 3 nodes: port 8080/tcp fails at the listener.",
  ],
  [
    "a task behind a virtual IP that does not listen",
    { ports: [], sample: { 2: ON_LOOPBACK } },
    "web has a problem on host2: port 80/tcp is closed in web.2.",
    "tsctl why web",
  ],
  [
    "calls of the service that are refused",
    { sample: { 1: { flows: [{ protocol: "tcp", peer: "10.0.1.2", port: 81, refused: 4 }] } } },
    "web has a problem: connections to web:81 are refused.",
  ],
  [
    "a full backlog behind a virtual IP",
    { ports: [], sample: { 2: { listeners: [{ protocol: "tcp", address: "::", port: 80, queued: 3, backlog: 2 }] } } },
    "web has a problem on host2: web.2 accepts connections too slowly.",
  ],
  [
    "tasks that listen only on loopback",
    { ports: [], sample: { 1: ON_LOOPBACK, 2: ON_LOOPBACK, 3: ON_LOOPBACK } },
    "web takes no connections: its tasks have no open port.",
  ],
  [
    "no task that has started",
    { replicas: 1, task: { 1: STARTING }, destination: () => null },
    "web has a problem: no task gets traffic.",
    "tsctl why web",
  ],
  [
    "a published port without replicas",
    { replicas: 0, step: { 1: NO_TASK } },
    "web takes no connections: it is scaled to 0.",
  ],
  ["no replicas", { replicas: 0, ports: [] }, "web takes no connections: it is scaled to 0."],
  [
    "a load balancer without backends",
    { destination: (from) => (from === 2 ? null : {}) },
    "web has a problem on host2: the load balancer has no backend.",
  ],
  [
    "a route that no proxy serves",
    { labels: { "tswarm.http.host": "shop.example.com", "tswarm.http.port": "80" } },
    "web has a problem: nothing serves shop.example.com.",
  ],
  [
    "a node that does not answer",
    { nodes: 4, silent: { 4: "no answer within 5s" }, step: { 4: ROUTE.unknown("unread", "late") } },
    "web may not be reachable on host4: the node does not answer.",
    "ssh 192.0.2.1 systemctl status tswarmd",
  ],
  [
    "a node that is down",
    { nodes: 4, node: { 4: DOWN }, silent: { 4: "the node is down" } },
    "web has a problem on host4: the node is down.",
  ],
  [
    "a node without a report",
    { report: { 1: "the node runs Docker's swarm mode, which sends no report about the host" } },
    "web may not be reachable on host1: the node was not checked.",
  ],
  [
    "drift",
    { items: { 2: [LOST_LINK] } },
    "web may not be reachable on host2: 1 kernel object drifted.",
    "tsctl net inspect --tables web",
  ],
  [
    "drift in the ingress sandbox",
    { items: { 2: [{ kind: "filter", place: "ingress", key: "mark", state: ItemState.ITEM_MISSING }] } },
    "web may not be reachable on host2: 1 kernel object drifted.",
  ],
];

for (const [title, scene, verdict, next] of BROKEN) {
  test(`the verdict on ${title}`, (t) => {
    const text = shown(scene);
    t.is(linesOf(text)[0], verdict, text);
    t.is(overviewOf(evidenceOf(scene)).faults.length, 1, text);
    t.false(text.replace(/\s+/g, " ").includes("is reachable on"), text);
    t.deepEqual(widerThan(80, text), []);
    if (next) t.true(text.includes(`\n  Next:  ${next}\n`), text);
  });
}

const HARMLESS: Readonly<Record<string, Scene>> = {
  "a blocked tunnel to a node that no caller or task is on": { nodes: 4, ports: [], node: { 4: BLOCKED } },
  "the report of a rule that has gone since": { report: { 2: CLOSED_PORT } },
  "a port for the hosts' own programs": { step: { 1: ADDRESS.warning("no-client", "no route to 127.0.0.1") } },
  "drift in another network": { items: { 2: [{ ...LOST_LINK, networkId: idOf("other") }] } },
  "a task that starts beside others": { task: { 3: STARTING }, destination: (_, to) => (to === 3 ? null : {}) },
  "a worker on a network": {
    ofNetwork: true,
    sample: Object.fromEntries([1, 2, 3].map((at) => [at, { listeners: [] }])),
  },
  "a call of its own that fails": {
    sample: { 1: { flows: [{ protocol: "tcp", peer: "203.0.113.9", port: 443, refused: 4 }] } },
  },
};

for (const [title, scene] of Object.entries(HARMLESS)) {
  test(`the all-clear holds with ${title}`, (t) => {
    t.true(isReachable(overviewOf(evidenceOf(scene))), shown(scene));
  });
}

test("a node that differs gets a row of its own, with the reason", (t) => {
  const detour = { isDirect: undefined, detour: "the load balancer is IPVS" };
  const changes = [detour, { isDirect: undefined }];
  const text = shown({
    nodes: 4,
    step: { 4: FIREWALL.error("blocked", "a rule") },
    destination: (from, to) => (from === to ? changes[from - 1] : {}),
  }).replace(/\s+/g, " ");
  const rows = [
    "*:8080->80/tcp host4 fails at the firewall",
    "host1 ingress sandbox → local task or VXLAN (not direct: the load balancer is IPVS)",
    "host2 local task, or ingress sandbox → VXLAN",
    "host3 direct, or ingress sandbox → VXLAN",
  ];
  t.true(text.includes(rows.join(" ")), text);
});

test("a task without a share says why, and is shown before those that serve", (t) => {
  const idle = { 19: { weight: 0, found: "not preferred" }, 20: null } as const;
  const scene: Scene = { replicas: 20, task: { 20: STARTING }, destination: (_, to) => idle[to as 19 | 20] };
  const text = shown(scene);
  t.regex(text, /^web\.1 +host1 +6% +\d+ +serving$/m);
  t.regex(text, /^web\.19 +host1 +0% +\d+ +not preferred\nweb\.20 +host2 +0% +0 +starting\nand 10 more /m);
  t.is(shown(scene, { all: true }).match(/^web\.\d+ /gm)?.length, 20);
});

test("shares follow the load balancers of all nodes", (t) => {
  const spare = { weight: 0, found: "not preferred" };
  const { backends } = overviewOf(
    evidenceOf({ nodes: 2, replicas: 2, ports: [], destination: (from, to) => (from === 1 && to === 2 ? spare : {}) }),
  );
  t.deepEqual(
    backends.map(({ share, idle }) => [share, idle]),
    [
      [0.75, undefined],
      [0.25, undefined],
    ],
  );
});

test("a destination that a node has summed up counts for each of its sandboxes", (t) => {
  const spare = { weight: 0, found: "not preferred" };
  const evidence = evidenceOf({
    nodes: 2,
    replicas: 2,
    ports: [],
    destination: (from, to) => (from === 1 && to === 2 ? spare : {}),
  });
  const [first, second] = evidence.observations;
  const summary = { totals: [], destinations: first!.result!.items.map((item) => ({ item, sandboxes: 3 })) };
  const observations = [{ ...first!, result: { ...first!.result!, items: [], summary } }, second!];
  const shares = overviewOf({ ...evidence, observations }).backends.map(({ share }) => share);
  t.deepEqual(shares, [0.875, 0.125]);
});

test("the lists and their latest refusals, among which strangers leave room for the tasks' own", (t) => {
  t.deepEqual(linesOf(shown(FLOODED)).slice(-10), [
    "tswarm.allow-from: 203.0.113.0/24 (40 refused)",
    "tswarm.allow-to: public",
    "",
    "FROM          TO            COUNT  LAST     RESULT",
    "198.51.100.1  web:8080          1  1s ago   not in allow-from",
    "198.51.100.2  web:8080          1  2s ago   not in allow-from",
    "198.51.100.3  web:8080          1  3s ago   not in allow-from",
    "198.51.100.4  web:8080          1  4s ago   not in allow-from",
    "web           10.20.0.5:25      2  15m ago  not in allow-to",
    "and 36 more (use --all to show them)",
  ]);
});

test("the refusals of all nodes are summed up, and the task's own view of them is not repeated", (t) => {
  const on = (count: number, age: number) => ({
    history: { entries: [refused("allow-to", "10.20.0.5", 25, count, age)] },
  });
  const flows = [25, 587].map((port) => ({ protocol: "tcp", peer: "10.20.0.5", port, refused: 1 }));
  const { failures } = overviewOf(evidenceOf({ refusals: { 1: on(2, 30), 2: on(3, 5) }, sample: { 1: { flows } } }));
  t.deepEqual(failures, [
    { from: "web", to: "10.20.0.5:587", outcome: "refused", count: 1, ageMs: undefined },
    { from: "web", to: "10.20.0.5:25", outcome: "tswarm.allow-to", count: 5, ageMs: 5000 },
  ]);
});

test("refused names come with the command that allows them, and stay text", (t) => {
  const lookUp = (name: string, age: number) => ({
    ...refused("allow-to", name, 0, 2, age),
    protocol: "",
    isLookUp: true,
  });
  const calls = [1, 2].map((at) => ({
    ...refused("allow-to", `203.0.113.${at}`, 80, 1, 9),
    listedName: "api.example",
  }));
  const entries = [lookUp("api.other.example", 3), ...calls, lookUp("\x1b[2J.example", 20)];
  const flows = [{ protocol: "tcp", peer: "203.0.113.1", port: 80, refused: 1 }];
  const labels = { "tswarm.allow-to": "api.example:443" };
  const lines = linesOf(shown({ labels, refusals: { 1: { history: { entries } } }, sample: { 1: { flows } } }));
  t.deepEqual(lines.slice(lines.findIndex((line) => line.startsWith("FROM"))), [
    "FROM  TO                 COUNT  LAST     RESULT",
    "web   api.other.example      2  3s ago   not in allow-to",
    "web   api.example:80         2  9s ago   not in allow-to",
    "web   \\x1b[2J.example        2  20s ago  not in allow-to",
    "",
    "web asked for api.other.example, which tswarm.allow-to does not list.",
    "  To allow it: tsctl service update --allow-to-add api.other.example web",
    "",
    "api.example is in tswarm.allow-to of web, but only at port 443, not for port",
    "  80/tcp.",
    "  To allow it: tsctl service update --allow-to-add api.example:80 web",
    "",
    'web asked for "\\u001b[2J.example", which tswarm.allow-to does not list.',
    "  That is not a valid host name, so look at the program's settings.",
  ]);
});

test("a node that does not answer may have an earlier list", (t) => {
  const doubt = /^An earlier list may still be in force on host3, which did not answer\.$/m;
  t.regex(shown({ labels: LISTS, node: { 3: DOWN } }), doubt);
  t.regex(shown({ labels: LISTS, silent: { 3: "no answer within 5s" } }), doubt);
  t.notRegex(shown({ labels: LISTS }), /earlier list/);
});

test("the verdict on a node that is down leaves out the other services that suffer from it", (t) => {
  const evidence = evidenceOf({ nodes: 4, node: { 4: DOWN }, silent: { 4: "the node is down" } });
  const { nodes, networks, services, tasks, reports } = evidence.snapshot;
  const db = service("db");
  const snapshot = snapshotOf({
    nodes: [...nodes.values()],
    networks: [...networks.values()],
    services: [...services.values(), db],
    tasks: [...tasks.values(), task(db, { on: "n4" })],
    reports,
  });
  t.regex(findProblems(snapshot, NOW_MS)[0]!.summary, /db is missing replicas/);
  const [fault] = overviewOf({ ...evidence, snapshot }).faults;
  t.is(fault!.message, "the node is down");
  t.notRegex(String(fault!.cause), /db/);
});

test("a service that is scaled to 0 is no fault of the ingress network", (t) => {
  const subject = { kind: "network", id: idOf("ingress"), name: "ingress" } as const;
  t.deepEqual(overviewOf({ ...evidenceOf({ replicas: 0, step: { 1: NO_TASK } }), subject }).faults, []);
});

test("drift comes last, in one row for the nodes that agree", (t) => {
  t.deepEqual(linesOf(shown({ items: { 1: [LOST_LINK], 3: [LOST_LINK] } })).slice(-2), [
    "NODES         PLACE  DRIFT",
    "host1, host3  shop   link vxlan0 is missing",
  ]);
});

test("a narrow screen is kept to, and --no-trunc cuts no name", (t) => {
  const scene = { ...FLOODED, ...HEALTHY["a cloud's host names"], node: { 3: BLOCKED }, items: { 1: [LOST_LINK] } };
  t.deepEqual(widerThan(60, shown(scene, { columns: 60 })), []);
  t.false(shown(scene, { full: true }).includes("…"));
});

test("a screen loses columns where a pipe gets cut names", (t) => {
  const hostname = (at: number) => `ip-172-31-22-10${at}.eu-central-1.compute.internal`;
  const scene = { ...FLOODED, hostname, node: { 3: BLOCKED }, items: { 1: [LOST_LINK] } };
  t.true(shown(scene).includes("…"));
  const screen = shown(scene, { isScreen: true });
  t.false(screen.includes("…"));
  t.deepEqual(widerThan(80, screen), []);
  t.regex(screen, /^TASK +NODE .*STATE$/m);
});

test("only the verdict is coloured, and control characters from a node are escaped", (t) => {
  t.is(shown({}, { hasColour: true }), shown({}).replace(/.*/, "\x1b[32m$&\x1b[0m"));
  const evil = "\x1b[2J";
  const scene = {
    hostname: (at: number) => evil + at,
    silent: { 1: evil },
    items: { 2: [{ ...LOST_LINK, key: evil }] },
  };
  t.false(shown(scene).includes("\x1b"));
});
