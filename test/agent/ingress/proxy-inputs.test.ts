/** Tests what a node's proxy makes of the leader's updates and of the rows. */
import test from "ava";
import type { Endpoint } from "../../../src/agent/cluster-view.js";
import { taskServers } from "../../../src/agent/ingress/haproxy/layout.js";
import { ProxyFeed } from "../../../src/agent/ingress/proxy-feed.js";
import { proxyServers } from "../../../src/agent/ingress/proxy-servers.js";
import { ProxyUpdate } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { EndpointKind, EndpointState } from "../../../src/api/generated/tswarm/v1/link.js";
import type { CheckResult } from "../../../src/api/generated/tswarm/v1/route_checks.js";
import { BROKEN_AT_START, BROKEN_LATER, PASSING, REQUIRED } from "../../check-results.js";
import { endpoint, serviceRow } from "../network/rows.js";

const INGRESS = { id: "n1", subnet: "10.0.1.0/24", gatewayPrefix: "10.0.1.1/24" };
const DRAINING = { state: EndpointState.ENDPOINT_DRAINING };
const UNREACHABLE = { isUnreachable: true };
const PASSES = { checks: { results: [{ ...PASSING, port: 80 }] } };
const FAILS = { checks: { results: [{ ...BROKEN_LATER, port: 80 }] } };

function ofUpdate(result: CheckResult): Partial<Endpoint> {
  return { checks: { results: [{ ...result, port: 80, mustPassFirst: true }] } };
}

function row(index: number, over: Partial<Endpoint>): Endpoint {
  const own = { id: `t${index}/n1`, address: `10.0.1.1${index}`, mac: `02:42:0a:00:01:0${index}` };
  return endpoint({ ...own, http: { port: 80, isH2c: false }, ...over });
}

const CASES: readonly (readonly [title: string, rows: readonly Partial<Endpoint>[], taskIds: readonly string[]])[] = [
  ["active tasks are servers", [{}, {}], ["t0", "t1"]],
  ["starting and draining tasks are not", [{ state: EndpointState.ENDPOINT_CONNECTED }, DRAINING, {}], ["t2"]],
  ["a service whose tasks all drain has none", [DRAINING, DRAINING], []],
  ["an unreachable task is left out", [UNREACHABLE, {}], ["t1"]],
  ["unreachable tasks stay when no other is active", [UNREACHABLE, UNREACHABLE, DRAINING], ["t0", "t1"]],
  ["a task that fails its check is left out", [FAILS, PASSES], ["t1"]],
  ["so it is beside one that is not checked", [FAILS, {}], ["t1"]],
  ["all stay when more than half fail", [FAILS, FAILS, PASSES], ["t0", "t1", "t2"]],
  ["only serving tasks count", [FAILS, { ...PASSES, ...DRAINING }, { ...PASSES, ...UNREACHABLE }], ["t0"]],
  ["another service's tasks do not count", [FAILS, { ...PASSES, serviceId: "canary" }], ["t0", "t1"]],
  ["an update's only task is none before its first answer", [ofUpdate(REQUIRED)], []],
  ["nor while it answers 500", [ofUpdate(BROKEN_AT_START), ofUpdate(BROKEN_AT_START)], []],
  ["it is one once it has passed, also if it fails later", [ofUpdate(BROKEN_LATER)], ["t0"]],
  ["it is one if it may be a locked site", [ofUpdate({ ...BROKEN_AT_START, status: 403 })], ["t0"]],
  ["a task without an HTTP port is not", [{ http: undefined }], []],
  ["a row of another network is not", [{ networkId: "n2" }], []],
  ["an ingress sandbox is not", [{ kind: EndpointKind.ENDPOINT_INGRESS_GATEWAY }], []],
  ["a row that the data plane ignores is not", [{ address: "192.0.2.9" }, { tunnelAddress: "" }], []],
  ["of two rows with one address the newer counts", [{}, { address: "10.0.1.10", revision: 2 }], ["t1"]],
  [
    "a malformed port or id is not",
    [{ http: { port: 70_000, isH2c: false } }, { taskId: "a;b" }, { serviceId: "" }],
    [],
  ],
];

for (const [title, rows, taskIds] of CASES) {
  test(`servers: ${title}`, (t) => {
    const servers = proxyServers(rows.map((over, index) => row(index, over)).reverse(), INGRESS, { nodeId: "node-a" });
    t.deepEqual(
      [...servers.values()].flat().map(({ taskId }) => taskId),
      [...taskIds],
    );
  });
}

const HERE = { nodeId: "here" };
const OTHER_PORT = { http: { port: 81, isH2c: false } };

for (const [title, rows, taskIds] of [
  ["only the node's own tasks get requests", [HERE, {}, HERE], ["t0", "t2"]],
  ["all do on a node without a task", [{}, {}], ["t0", "t1"]],
  ["the others do while the own task drains", [{ ...HERE, ...DRAINING }, {}], ["t1"]],
  ["the others do while it fails its check", [{ ...HERE, ...FAILS }, PASSES], ["t1"]],
  ["all do when most fail", [{ ...HERE, ...FAILS }, FAILS, PASSES], ["t0", "t1", "t2"]],
  ["the others do if it lacks the route's port", [{ ...HERE, ...OTHER_PORT }, {}], ["t1"]],
] as const) {
  test(`servers with same-node: ${title}`, (t) => {
    const services = new Map([["s1/n1", serviceRow({ prefersSameNode: true })]]);
    const endpoints = rows.map((over, index) => row(index, over));
    const tasks = proxyServers(endpoints, INGRESS, HERE, services).get("s1");
    const names = taskServers(tasks, { target: { port: 80, isH2c: false }, isMain: false });
    t.deepEqual(
      [...names].map((name) => name.split(":")[0]),
      [...taskIds],
    );
  });
}

test("a certificate lasts until a config does not name it", (t) => {
  const feed = new ProxyFeed();
  const take = (sent: readonly string[], named?: readonly string[], isEnabled = true) => {
    const certificates = sent.map((id) => ({ id, pem: Buffer.from(id) }));
    const hosts = named?.map((certificateId) => ({ host: `${certificateId}.test`, certificateId }));
    const config = feed.take(ProxyUpdate.fromPartial({ certificates, config: hosts && { isEnabled, hosts } }));
    return config?.settings && [...config.settings.hosts.values(), ...config.settings.certificates.keys()].join("");
  };
  t.is(take(["a", "unused"]), undefined);
  t.is(take(["b"], ["a", "b"]), "abab");
  t.is(take([], ["b", "unused"]), "bb");
  t.is(take([], ["a", "b"]), "bb");
  t.is(take([], ["b"], false), undefined);
  t.is(take([], ["b"]), "");
});
