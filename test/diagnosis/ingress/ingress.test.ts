/** Tests which problems routes, certificates and proxies have, and how a host name is found and explained. */
import test from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { CertificateCause as Cause, IngressStatus } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { describe } from "../../../src/diagnosis/explain/describe.js";
import { findTarget } from "../../../src/diagnosis/explain/find-target.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { withStop } from "../../../src/model/stacks/user-stop.js";
import { writeReport } from "../../../src/model/status/task-report.js";
import { type ClusterObjects, snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { ago, DOWN, NOW_MS, node, problemLine, restarting, service, task } from "../sample-cluster.js";
import { certificate, H1, routed, SHOP, serving } from "../sample-ingress.js";

const WEB = routed("web");
const API = routed("api", { path: "/api" });
const H2 = node("h2");
const OFF = IngressStatus.create();
const ELSEWHERE = { cause: Cause.CERTIFICATE_POINTS_ELSEWHERE, text: "203.0.113.9 answers", remedy: "correct DNS" };
const LIMITED = { cause: Cause.CERTIFICATE_RATE_LIMITED, text: "too many certificates" };
const SERVING = { nodeId: H1.id, isCurrent: true };
const MANY = ["a", "b", "c", "d"].map((name) => `${name}.example.com`);

const having = (...certificates: ReturnType<typeof certificate>[]) => serving([WEB], { certificates });
const lines = (objects: ClusterObjects) => findProblems(snapshotOf(objects), NOW_MS).map(problemLine);
const ofHost = (objects: ClusterObjects, id = SHOP) => describe(snapshotOf(objects), { kind: "host", id }, NOW_MS);

const HEALTHY: Readonly<Record<string, ClusterObjects>> = {
  "a route that is served": serving([WEB]),
  "an ingress that is off, and no route": { nodes: [H1], ingress: OFF },
  "routes under a leader that knows no ingress": { ...serving([WEB]), ingress: undefined },
  "a first order that is under way": having(certificate(undefined)),
  "a renewal that is under way": having(certificate(2)),
  "a short-lived certificate of a secret with a third of its time left": having(
    certificate(15, { source: "secret:tls" }),
  ),
  "a route whose task starts": serving([WEB], { tasks: [task(WEB, { state: TaskState.STARTING })] }),
  "a stopped service whose route another one shares": serving([
    routed("blue", { weight: "50" }),
    routed("green", { weight: "50" }, 0),
  ]),
  "a route whose service was stopped on purpose": serving([{ ...WEB, spec: withStop(WEB.spec!, false) }], {
    tasks: [],
  }),
  "a proxy that is getting a change": serving([WEB], { proxies: [{ nodeId: H1.id }] }),
  "few server errors among many requests": serving([WEB], { lastMinute: [1000, 50] }),
  "one server error among few requests": serving([WEB], { lastMinute: [2, 1] }),
};

for (const [title, objects] of Object.entries(HEALTHY)) {
  test(`no problem: ${title}`, (t) => void t.deepEqual(lines(objects), []));
}

const silent = `started${writeReport({ ports: { silent: ["8000/tcp"], listening: ["3000/tcp"], loopback: [] } }).message}`;

const ONE_PROBLEM: Readonly<Record<string, readonly [ClusterObjects, RegExp]>> = {
  "routes while the ingress is off": [
    { ...serving([WEB, API]), ingress: OFF },
    /^warning cluster \| nothing serves shop.example.com, shop.example.com\/api \| .* \| tsctl ingress enable /,
  ],
  "a route that shows its fallback": [
    serving([routed("web", { fallback: "page" }, 0)], {
      rules: { web: { fallback: { serviceId: "page", port: 80 } } },
    }),
    /^error web \| no task takes the requests for shop.example.com \| the service is scaled to 0 \|/,
  ],
  "a name that points elsewhere": [
    having(certificate(undefined, { problem: ELSEWHERE, nextAttempt: ago(-300) })),
    /^error shop.example.com \| it has no certificate \| 203.0.113.9 answers; correct DNS; the next attempt is in 5 minutes \| getent ahosts shop/,
  ],
  "a renewal that has failed": [
    having(certificate(12, { problem: LIMITED })),
    /^warning shop.example.com \| its certificate is not renewed, and expires in 12 days \| too many certificates \|/,
  ],
  "a certificate that has expired": [
    having(certificate(-1, { problem: LIMITED })),
    /^error .* has expired \| too many/,
  ],
  "a certificate of a secret near its end": [
    having(certificate(8, { source: "secret:tls" })),
    /^warning .* expires in 8 days \| the certificate comes from secret tls.* \| tsctl service update --http-certificate secret:NEW web$/,
  ],
  "many hosts with one cause": [
    serving([routed("web", { host: MANY.join() })], {
      certificates: MANY.map((host) => certificate(undefined, { host, problem: LIMITED })),
    }),
    /^error cluster \| 4 hosts have no valid certificate: a.example.com, .* and 1 more \| a.example.com: too many/,
  ],
  "a routed service that is scaled to 0": [
    serving([routed("web", {}, 0)]),
    /^error web \| no task takes the requests for shop.example.com \| the service is scaled to 0 \| tsctl service scale web=1$/,
  ],
  "a route whose weights are all 0": [
    serving([routed("blue", { weight: "0" }), routed("green", { weight: "0" })]),
    /^error blue \| no task takes .* weight 0, .* gets no requests \| tsctl service update --http-weight 100 blue$/,
  ],
  "a route whose tasks crash": [
    serving([WEB], { tasks: restarting(WEB, "task: non-zero exit (1)"), lastMinute: [90, 90] }),
    /^error web \| 0 of 1 replicas run \| it crashes/,
  ],
  "a route to the wrong port": [
    serving([WEB], { tasks: [task(WEB, { message: silent })], lastMinute: [90, 90] }),
    /^error web .* port 8000\/tcp in its tasks, the target of its HTTP routes; the tasks listen on 3000\/tcp \| tsctl service update --http-port 3000 web$/,
  ],
  "many server errors": [
    serving([WEB], { lastMinute: [200, 30] }),
    /^warning web \| 15% of its requests fail \| 30 of 200 .* \| tsctl service logs/,
  ],
  "a claim that another service holds": [
    {
      ...serving([WEB], {
        unmet: [{ serviceId: routed("old").id, text: "route shop.example.com/ is served by service web" }],
      }),
      services: [WEB, routed("old", {}, 0)],
    },
    /^error old \| none of its routes is served \| route shop.example.com\/ is served by service web; /,
  ],
  "labels that an earlier release has stored": [
    serving([routed("web", { port: "http" })]),
    /^error web \| it has no route \| label tswarm.http.port: "http" is not a number/,
  ],
  "one proxy of two with a problem": [
    { ...serving([WEB], { proxies: [SERVING, { nodeId: H2.id, problem: "install haproxy" }] }), nodes: [H1, H2] },
    /^warning h2 \| its HTTPS proxy does not serve the current routes \| install haproxy \|/,
  ],
  "the only proxy with a problem, for which a certificate waits": [
    serving([WEB], {
      proxies: [{ nodeId: H1.id, problem: "install haproxy" }],
      certificates: [certificate(undefined, { problem: { cause: Cause.CERTIFICATE_NO_PROXY, text: "no proxy" } })],
    }),
    /^error h1 \| its HTTPS proxy .* \| install haproxy \| ssh 192.0.2.1 tsctl doctor$/,
  ],
  "a proxy on a node that is down": [
    {
      ...serving([WEB], { proxies: [SERVING, { nodeId: H2.id, problem: "it is down" }] }),
      nodes: [H1, node("h2", DOWN)],
    },
    /^error h2 \| the node is down \|/,
  ],
  "constraints that choose no node": [
    serving([WEB], {
      settings: { isEnabled: true, constraints: ["node.labels.edge==true"] },
      proxies: [],
      certificates: [certificate(undefined, { problem: { cause: Cause.CERTIFICATE_NO_PROXY, text: "no proxy" } })],
    }),
    /^error cluster \| the HTTPS proxy is enabled, but .* \| no node satisfies the proxy's placement constraints: node.labels.edge==true/,
  ],
};

for (const [title, [objects, expected]] of Object.entries(ONE_PROBLEM)) {
  test(`one problem: ${title}`, (t) => {
    const found = lines(objects);
    t.is(found.length, 1, found.join("\n"));
    t.regex(found[0]!, expected);
  });
}

test("the pages of a host and of its service have the cause that the cluster's list has", (t) => {
  const titles = ["a name that points elsewhere", "a route whose tasks crash", "a route to the wrong port"];
  for (const title of [...titles, "many server errors", "one proxy of two with a problem"]) {
    const [objects] = ONE_PROBLEM[title]!;
    const ofService = describe(snapshotOf(objects), { kind: "service", id: WEB.id }, NOW_MS);
    for (const page of [ofHost(objects), ofService]) t.deepEqual(page.problems.map(problemLine), lines(objects), title);
  }
  const [withDeadProxy] = ONE_PROBLEM["a proxy on a node that is down"]!;
  t.like(ofHost(withDeadProxy).problems, [{ severity: "warning", subject: { name: "h2" } }]);
  const [contested] = ONE_PROBLEM["a claim that another service holds"]!;
  t.deepEqual(ofHost(contested).problems.map(problemLine), lines(contested));
});

const COMMANDS: readonly (readonly [Cause, command: string])[] = [
  [Cause.CERTIFICATE_REFUSED, "tsctl service update --http-certificate private web"],
  [Cause.CERTIFICATE_OTHER, "tsctl ingress enable --email ADDRESS"],
  [Cause.CERTIFICATE_CA_UNREACHABLE, "curl https://acme-v02.api.letsencrypt.org/directory"],
  [Cause.CERTIFICATE_NO_PROXY, "tsctl ingress inspect --pretty"],
  [Cause.CERTIFICATE_RATE_LIMITED, ""],
];

for (const [cause, command] of COMMANDS) {
  test(`the page of a host has the command for ${Cause[cause]}`, (t) => {
    t.like(ofHost(having(certificate(undefined, { problem: { cause, text: "none" } }))).problems, [{ command }]);
  });
}

test("the time that a certificate has left is in days, as in the list of routes", (t) => {
  t.regex(JSON.stringify(ofHost(having(certificate(89))).findings), /expires in 89 days/);
});

test("an order that is under way is a change", (t) => {
  t.like(ofHost(having(certificate(undefined))), { isChanging: true, problems: [] });
  t.like(ofHost(serving([WEB])), { isChanging: false, summary: "routed to web, with 1 active task" });
});

test("a URL is explained by the route that takes it", (t) => {
  const objects = serving([
    WEB,
    API,
    routed("any", { host: "*.example.com", certificate: "private" }),
    routed("docs", { host: "docs.example.com,docs.example.org", path: "/v1" }),
  ]);
  const cases = {
    [SHOP]: "routed to api, web, with 2 active tasks",
    [`${SHOP}/api`]: "routed to api, with 1 active task",
    [`${SHOP}/api/cart`]: "routed to api, with 1 active task",
    [`${SHOP}/apiary`]: "routed to web, with 1 active task",
    "eu.example.com/api": "routed to any, with 1 active task",
    "docs.example.com/v2": "routed to any, with 1 active task",
    "docs.example.org/v2": "no service has a route for this address",
    "a.b.example.com": "no service has a route for this address",
    "example.com": "no service has a route for this address",
  };
  for (const [site, summary] of Object.entries(cases)) t.is(ofHost(objects, site).summary, summary, site);
});

test("a word is a host name only where it is no other object, and no typing error in one's name", (t) => {
  const objects = { ...serving([WEB, routed("wiki", { host: "wiki,intranet" })]), nodes: [H1, node(SHOP)] };
  const used = snapshotOf(objects);
  const unused = snapshotOf({ nodes: [H1], services: [service("web")], ingress: OFF });
  const host = (id: string) => ({ kind: "host", id });
  t.is(findTarget(used, SHOP).kind, "node");
  t.is(findTarget(used, "wiki").kind, "service");
  t.deepEqual(findTarget(used, SHOP, "host"), host(SHOP));
  t.deepEqual(findTarget(used, "intranet"), host("intranet"));
  t.deepEqual(findTarget(used, "WWW.Example.com."), host("www.example.com"));
  t.deepEqual(findTarget(unused, "https://user:pw@Shop.example.com:8443/a/../api?x=1"), host(`${SHOP}/api`));
  for (const word of ["web.2", "web.edge", "wob", "10.0.0.1", "ftp://shop.example.com", "a b.example.com"]) {
    t.throws(() => findTarget(used, word), { message: `no such service, task or node: ${word}` });
  }
  t.throws(() => findTarget(unused, SHOP), { message: /^no such service/ });
  t.throws(() => findTarget(used, "https://", "host"), { message: /is not a host name or a URL/ });
});
