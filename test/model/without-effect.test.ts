/** Tests what clients say about a preference for the same node that cannot work as it reads. */
import test from "ava";
import { Network } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { EndpointSpec_ResolutionMode as Mode, ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { PortConfig_PublishMode as PublishMode } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { PRIMARY_CHECK_LABEL, SINGLE_PRIMARY_LABEL } from "../../src/model/readiness/readiness-checks.js";
import { settingsWithoutEffect } from "../../src/model/without-effect.js";

const LAN = Network.fromPartial({ id: "lan", spec: { driverConfig: { name: "macvlan" } } });
const PORT = { targetPort: 80, publishedPort: 80 };
const ROUTE = { "tswarm.http.host": "shop.test", "tswarm.http.port": "80" };
const HASH = { "tswarm.load-balancer.algorithm": "source-hash" };
const PRIMARY = { [PRIMARY_CHECK_LABEL]: "true", [SINGLE_PRIMARY_LABEL]: "true" };
const on = (target: string) => ({ networks: [{ target }] });

const CASES: readonly (readonly [title: string, spec: object, labels: object, warning: RegExp])[] = [
  ["an overlay network", { task: on("shop") }, {}, /^$/],
  ["a port in ingress mode", { endpoint: { ports: [PORT] } }, {}, /^$/],
  ["a route in mode dnsrr", { endpoint: { mode: Mode.DNSRR } }, ROUTE, /^$/],
  ["source hash at a virtual IP", { task: on("shop") }, HASH, /^$/],
  ["source hash at a route", {}, { ...HASH, ...ROUTE }, /only while the client connects to the same node$/],
  ["mode dnsrr", { task: on("shop"), endpoint: { mode: Mode.DNSRR } }, {}, /no effect in endpoint mode dnsrr/],
  [
    "a port in host mode",
    { endpoint: { ports: [{ ...PORT, publishMode: PublishMode.HOST }] } },
    {},
    /no effect without/,
  ],
  ["the host's network", { task: on("host") }, {}, /no effect without an overlay network/],
  ["a LAN", { task: on("lan") }, {}, /no effect without an overlay network/],
  [
    "a single primary",
    { task: { ...on("shop"), runtime: { $case: "container", value: { labels: PRIMARY } } } },
    {},
    /no effect with a single primary/,
  ],
];

for (const [title, spec, labels, warning] of CASES) {
  test(`same-node with ${title}`, (t) => {
    const annotations = { labels: { "tswarm.load-balancer.prefer": "same-node", ...labels } };
    t.regex(settingsWithoutEffect(ServiceSpec.fromPartial({ ...spec, annotations }), [LAN]).join("\n"), warning);
  });
}
