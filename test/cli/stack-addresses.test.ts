/** Tests which addresses a deployment tries at its end, and what it says of them. */

import test from "ava";
import { Node, Service, Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  type PortConfig,
  PortConfig_Protocol as Protocol,
  TaskState,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { AddressAnswer, AddressAnswer_Outcome as Outcome } from "../../src/api/generated/tswarm/v1/address_check.js";
import { IngressStatus } from "../../src/api/generated/tswarm/v1/ingress.js";
import { CheckOutcome, CheckResult } from "../../src/api/generated/tswarm/v1/route_checks.js";
import type { RouteRules } from "../../src/api/generated/tswarm/v1/route_rules.js";
import { timestampOf } from "../../src/api/time.js";
import { addressLines, privateAddressNote } from "../../src/cli/stack/addresses/lines.js";
import { planAddresses } from "../../src/cli/stack/addresses/plan.js";
import { resultsLabel } from "../../src/model/ingress/check-results.js";
import { ADDRESSES_LABEL } from "../../src/model/labels/node-labels.js";
import { CHECK_RESULTS_LABEL } from "../../src/model/labels/task-label.js";
import { PRIVATE_PORTS_LABEL } from "../../src/model/network/allow-lists.js";
import { AGENT_LABELS } from "../agent-labels.js";
import { addressedNode, type NodeAddresses } from "../model/addressed-node.js";

interface Case {
  readonly labels?: Readonly<Record<string, string>>;
  readonly ports?: readonly Partial<PortConfig>[];
  readonly rules?: Partial<RouteRules>;
  readonly ingress?: Parameters<typeof IngressStatus.fromPartial>[0];
  /** One for each task; undefined for a task that is not checked. */
  readonly checks?: readonly (Partial<CheckResult> | undefined)[];
  readonly isDocker?: boolean;
  /** The ports that the tasks name as having the default of databases. */
  readonly privateKeys?: string;
  /** The first one runs the tasks. */
  readonly nodes?: readonly NodeAddresses[];
  /** What a node finds, if it is asked. */
  readonly answer?: Partial<AddressAnswer>;
}

const host = "shop.test";
const SHOP = `https://${host}/`;
const PASSED = { outcome: CheckOutcome.CHECK_PASSED };
const BROKEN_LOGIN = { outcome: CheckOutcome.CHECK_BAD_STATUS, status: 500, isRedirected: true };
const PUBLISHED = `web is published at ${SHOP}`;
const OFF = { settings: { isEnabled: false } };
const PORT: Case = { ingress: OFF, ports: [{ publishedPort: 81 }] };
const CLOSED = "the label tswarm.allow-from allows no client";
const TRIED = "web is published at 203.0.113.1:81: the port was tried only on node h1 itself, where it";
const OTHER = { serviceId: "other", weight: 1 };

function linesOf({
  labels,
  ports = [],
  rules,
  ingress,
  checks = [PASSED],
  isDocker,
  privateKeys,
  nodes: addressed,
  answer,
}: Case): string {
  const annotations = { name: "web", labels: { "tswarm.http.host": host, "tswarm.http.port": "80", ...labels } };
  const engine = isDocker
    ? { engineVersion: "28.5.2" }
    : { labels: { ...AGENT_LABELS, [ADDRESSES_LABEL]: "lo=127.0.0.1" } };
  const nodes = addressed?.map((one, at) => addressedNode(`h${at + 1}`, one)) ?? [
    Node.fromPartial({ id: "n", description: { hostname: "a", engine }, status: { addr: "192.0.2.1" } }),
  ];
  const addresses = planAddresses({
    nowMs: 1000,
    services: [Service.fromPartial({ id: "s", spec: { annotations, endpoint: { ports } }, endpoint: { ports } })],
    nodes,
    tasks: checks.map((check) =>
      Task.fromPartial({
        serviceId: "s",
        nodeId: nodes[0]!.id,
        status: { state: TaskState.RUNNING },
        serviceAnnotations: { labels: privateKeys ? { [PRIVATE_PORTS_LABEL]: privateKeys } : {} },
        annotations: check && {
          labels: { [CHECK_RESULTS_LABEL]: resultsLabel([CheckResult.create({ url: SHOP, ...check })])! },
        },
      }),
    ),
    ingress: IngressStatus.fromPartial({
      settings: { isEnabled: true },
      routes: [{ route: { host, path: "/", shares: [{ serviceId: "s", weight: 1, rules }] } }],
      certificates: [{ host, notAfter: timestampOf(2000) }],
      proxies: [{ nodeId: "n", isCurrent: true }],
      ...ingress,
    }),
  });
  const found = AddressAnswer.create({ outcome: Outcome.ANSWERED, status: 200, notAfterMs: 2000, ...answer });
  const lines = addressLines(addresses, new Map(addresses.map((one) => [one, one.trial && found])));
  return [...lines, privateAddressNote(addresses, nodes) ?? []].flat().join("\n");
}

const CASES: Readonly<Record<string, readonly [Case, string]>> = {
  "a good route": [{}, `web answers at ${SHOP}`],
  "a database's private port beside another": [
    { ...PORT, ports: [{ publishedPort: 81 }, { publishedPort: 90 }], privateKeys: "81/tcp" },
    "web answers at 192.0.2.1:81: as a database, it admits only private addresses and the cluster's nodes\n" +
      "web answers at 192.0.2.1:90",
  ],
  "a route while the proxy is off": [{ ingress: OFF }, ""],
  "a denied route": [{ rules: { denies: true } }, ""],
  "an error": [{ answer: { status: 502 } }, `web answers 502 at ${SHOP}`],
  "a gRPC server that resets a GET": [
    { labels: { "tswarm.http.protocol": "h2c" }, answer: { status: 502 } },
    `${PUBLISHED}: it passes its health check, but a GET request gets status 502, which is normal for some gRPC servers`,
  ],
  "an API": [{ answer: { status: 404 } }, `web answers 404 at ${SHOP}`],
  "a redirect that the check has followed": [{ answer: { status: 302 } }, `web answers at ${SHOP}`],
  "a redirect that nobody has followed": [
    { answer: { status: 302 }, checks: [undefined] },
    `web answers 302 at ${SHOP}`,
  ],
  "a redirect to an error": [{ checks: [BROKEN_LOGIN] }, `web answers 500 after a redirect from ${SHOP}`],
  "a loop in one task": [
    { checks: [PASSED, { outcome: CheckOutcome.CHECK_REDIRECT_LOOP }] },
    `web redirects in a loop at ${SHOP} in 1 of 2 tasks`,
  ],
  "a starting task": [{ checks: [{}], answer: { status: 503 } }, `web has not answered yet at ${SHOP}`],
  "a slow page": [{ answer: { outcome: Outcome.LATE } }, `${PUBLISHED}: it passes its check, but is slow`],
  "no task": [{ checks: [] }, `web is not served at ${SHOP}: it has no running task`],
  "the proxy's login": [
    { rules: { basicAuth: { secretId: "x" } }, answer: { status: 401 } },
    `web is published behind a login at ${SHOP}`,
  ],
  "a route for other clients": [{ rules: { allowed: ["10.0.0.0/8"] } }, PUBLISHED],
  "a local sender of the PROXY protocol": [
    { ingress: { settings: { isEnabled: true, proxyProtocol: { senders: ["127.0.0.1"] } } } },
    PUBLISHED,
  ],
  "a shared route": [
    { ingress: { routes: [{ route: { host, path: "/", shares: [OTHER, { serviceId: "s", weight: 1 }] } }] } },
    PUBLISHED,
  ],
  "another service's route": [
    { ingress: { routes: [{ route: { host, path: "/", shares: [OTHER] } }] } },
    `web is not served at ${SHOP}`,
  ],
  "a path from the label": [{ labels: { "tswarm.http.check": "/up" } }, `web answers at ${SHOP}up`],
  "a path from the label that lacks the stripped prefix": [
    { labels: { "tswarm.http.check": "/up", "tswarm.http.path": "/api", "tswarm.http.strip-prefix": "true" } },
    `web answers at ${SHOP}api/up`,
  ],
  "a route without a check": [{ labels: { "tswarm.http.check": "none" } }, PUBLISHED],
  "a route on Docker's node": [{ isDocker: true }, PUBLISHED],
  "a refused certificate": [
    { ingress: { certificates: [{ host, problem: { text: "why", remedy: "how" } }] } },
    `web has no certificate yet at ${SHOP}: why; how`,
  ],
  "the stand-in certificate": [
    { answer: { notAfterMs: 3000 } },
    `web has no certificate yet at ${SHOP}: the proxy still presents another one`,
  ],
  "a port": [PORT, "web answers at 192.0.2.1:81"],
  "a closed port": [{ ...PORT, answer: { outcome: Outcome.REFUSED } }, "web refuses connections at 192.0.2.1:81"],
  "a port on loopback": [
    { ...PORT, labels: { "tswarm.publish-on": "127.0.0.1:81" } },
    "web answers at 127.0.0.1:81 on node a",
  ],
  "a port of Docker's node": [{ ...PORT, isDocker: true }, "web is published at 192.0.2.1:81"],
  "a public interface": [{ ...PORT, nodes: [{ links: "eth0=203.0.113.1" }] }, "web answers at 203.0.113.1:81"],
  "another node's public interface": [
    { ...PORT, nodes: [{}, { links: "eth0=203.0.113.2" }] },
    "web answers at 203.0.113.2:81",
  ],
  "an address from the label": [{ ...PORT, nodes: [{ label: "203.0.113.1" }] }, `${TRIED} answers`],
  "a closed port behind NAT": [
    { ...PORT, nodes: [{ nat: "203.0.113.1" }], answer: { outcome: Outcome.REFUSED } },
    `${TRIED} refuses connections`,
  ],
  "a LAN": [{ ...PORT, nodes: [{ own: "192.168.1.5" }] }, "web answers at 192.168.1.5:81"],
  "a LAN by the label": [{ ...PORT, nodes: [{ label: "10.88.0.11" }] }, "web answers at 10.88.0.11:81"],
  "an unknown public address": [
    { ...PORT, nodes: [{}] },
    "web answers at 10.88.0.11:81\nno public address is known for h1; " +
      "a private address works only for visitors in the same network, such as a LAN; " +
      'to set the address that visitors use, run "tsctl node update --label-add tswarm.public-address=ADDRESS h1"',
  ],
  "a port on a chosen private address": [
    { ...PORT, nodes: [{ links: "eth0=203.0.113.1" }], labels: { "tswarm.publish-on": "10.88.0.11:81" } },
    "web answers at 10.88.0.11:81",
  ],
  "a port that its list closes to all": [
    { ...PORT, labels: { "tswarm.allow-from": "none" } },
    `web is closed to outside clients at 192.0.2.1:81: ${CLOSED}`,
  ],
  "one closed port of two": [
    { ...PORT, ports: [{ publishedPort: 81 }, { publishedPort: 91 }], labels: { "tswarm.allow-from": "none:91" } },
    `web answers at 192.0.2.1:81\nweb is closed to outside clients at 192.0.2.1:91: ${CLOSED}`,
  ],
  "a list that names a port which is not published": [
    { ...PORT, labels: { "tswarm.allow-from": "10.0.0.0/8:82" } },
    `web is closed to outside clients at 192.0.2.1:81: ${CLOSED}`,
  ],
  "a port for some clients": [
    { ...PORT, labels: { "tswarm.allow-from": "10.0.0.0/8" } },
    "web answers at 192.0.2.1:81",
  ],
  UDP: [{ ...PORT, ports: [{ publishedPort: 53, protocol: Protocol.UDP }] }, "web is published at 192.0.2.1:53/udp"],
};

for (const [title, [given, expected]] of Object.entries(CASES))
  test(`the last lines for ${title}`, (t) => t.is(linesOf(given), expected));
