/** Tests the problems of calls and look-ups that an allow list refuses. */
import test from "ava";
import type { Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { RefusalHistory, type RefusedConnections } from "../../../src/api/generated/tswarm/v1/link.js";
import { timestampOf } from "../../../src/api/time.js";
import { renderTraffic } from "../../../src/cli/net/connections.js";
import { connectionProblems, refusedCallProblems } from "../../../src/diagnosis/connections/problems.js";
import { servicesOf } from "../../../src/diagnosis/explain/explain.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { PRE_START_OF_LABEL } from "../../../src/model/hooks/pre-start.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { NOW_MS, service } from "../sample-cluster.js";
import {
  type Case,
  calling,
  DB_VIP,
  EVERY_20_S,
  H1,
  LISTED,
  NAMES,
  NODE_NOW_MS,
  named,
  OUTSIDE,
  refusedAt,
  refusedName,
  testIncidents,
  trafficOf,
} from "./incidents.js";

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
    /traffic to api.example:80 is being .* only at port 443, not for port 80\/tcp; .* --allow-to-add api.example:80 web/,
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
    /does not allow 203.0.113.9:80; tswarm has blocked/,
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

testIncidents(WITH_NAMES);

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
  t.deepEqual(summaries(25), ["its outgoing traffic to 192.168.7.5:25 is being blocked"]);
  t.deepEqual(summaries(25, 465, 587), [
    "its outgoing traffic to 192.168.7.5:25 and 2 other destinations is being blocked",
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
