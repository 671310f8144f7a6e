import test from "ava";
import { Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeRole,
  PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
  TaskState,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { DnsSettings, type IngressSettings } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { checkPromotion } from "../../../src/manager/docker-guards/feature-use.js";
import { checkProxyPorts } from "../../../src/manager/features/ingress/proxy-ports.js";
import { proxyStatuses } from "../../../src/manager/features/ingress/proxy-status.js";
import { checkAgainstCluster, checkedSettings } from "../../../src/manager/features/ingress/settings-checks.js";
import { FEATURES } from "../../../src/manager/features.js";
import { selfSignedCertificate } from "../../../src/security/pki/self-signed.js";
import type { Store } from "../../../src/store/store.js";
import type { Transaction } from "../../../src/store/transaction.js";
import { change } from "../history/recorded-store.js";
import { serviceWrite } from "../service-write.js";
import { EDGE, enabled, proxyWorld, putSettings } from "./proxy-world.js";

const many = (count: number, text: string) => Array.from({ length: count }, () => text);

const dns = (more: Partial<DnsSettings> = {}) => ({
  dns: DnsSettings.create({ provider: "httpreq", endpoint: "https://dns.test", domains: ["shop.test"], ...more }),
});

const INVALID: readonly (readonly [Partial<IngressSettings>, RegExp])[] = [
  [{ email: "admin" }, /^email "admin" is not an address such as/],
  [{ email: "a@example.com,b@example.com" }, /is not an address/],
  [{ email: "a@example.com\n" }, /^email "a@example.com\\n" is not/],
  [{ email: `${"a".repeat(300)}@example.com` }, /a…" is not an address/],
  [{ constraints: ["edge"] }, /^constraint "edge" is invalid: .*one operator/],
  [{ constraints: ["node.label.edge==true"] }, /is invalid: use node.labels.\*/],
  [{ constraints: ["node.id==a\nb"] }, /write one line/],
  [{ constraints: many(33, EDGE) }, /^33 constraints are too many/],
  [{ acmeDirectory: "http://ca.test/dir" }, /is not a URL such as https:/],
  [{ acmeDirectory: "ca.test" }, /is not a URL/],
  [{ acmeDirectory: "https://me:swordfish@ca.test/" }, /^the ACME directory's URL must have no user or password$/],
  [{ acmeRoots: "hello" }, /contain no certificate/],
  [{ acmeRoots: "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----" }, /^certificate 1 .* is damaged/],
  [{ acmeRoots: "x".repeat(70_000) }, /more than 64 KiB/],
  [{ trustedProxies: ["lb.example.com"] }, /must be an IP address or a subnet .*, not "lb.example.com"/],
  [{ trustedProxies: ["10.0.0.0/33"] }, /must be an IP address or a subnet/],
  [{ trustedProxies: ["fe80::1%eth0"] }, /must be an IP address or a subnet/],
  [{ trustedProxies: ["10.0.0.1\nacl x"] }, /must be an IP address or a subnet/],
  [
    { trustedProxies: ["10.0.0.1/8"] },
    /is not the first address of its subnet; write the address without a prefix length, or write 10.0.0.0\/8$/,
  ],
  [{ trustedProxies: many(1001, "10.0.0.1") }, /the limit is 1000/],
  [dns({ provider: "" }), /^DNS-01 needs a provider/],
  [dns({ provider: "route53" }), /^DNS provider "route53" is not built in; .* httpreq for any other provider$/],
  [dns({ provider: "cloudflare", domains: [] }), /cloudflare needs --dns-domain and --dns-secret$/],
  [dns({ endpoint: "" }), /httpreq needs --dns-endpoint$/],
  ...["dns.test", "ftp://dns.test", "https://me:pw@dns.test", "https://dns.test/?key=1"].map(
    (endpoint) => [dns({ endpoint }), /^the DNS endpoint must be a URL/] as const,
  ),
  ...["com", "*.com", "a..com", "a.*.com", "https://a.com", "10.0.0.1", "bücher.de", "a.com\n"].map(
    (domain) => [dns({ domains: [domain] }), /^DNS domain ".*" is not a name/] as const,
  ),
  [dns({ domains: many(101, "a.test") }), /at most 100 domains/],
  ...["dns.test", "1.1.1", "1.1.1.1:0", "1.1.1.1:65536", "[1.1.1.1]:53", "[::1]", "fe80::1%eth0"].map(
    (resolver) => [dns({ resolvers: [resolver] }), /^DNS resolver ".*" is not an address/] as const,
  ),
];

test("invalid settings are refused by name", (t) => {
  for (const [more, message] of INVALID) t.throws(() => checkedSettings(enabled(more)), { message });
});

test("settings are stored in one form, and without a key that came with the roots", (t) => {
  const { certificatePem, keyPem } = selfSignedCertificate({ commonName: "root", dnsNames: ["ca.test"] }, Date.now());
  const asked = enabled({
    constraints: [` ${EDGE}`, EDGE],
    acmeDirectory: "HTTPS://CA.test:443/dir",
    acmeRoots: keyPem + certificatePem,
    trustedProxies: ["10.0.0.1/32", "10.0.0.1", "FD00:0::/64"],
    ...dns({ endpoint: "https://DNS.test/", domains: ["*.Shop.test", "shop.test."], resolvers: ["::1", "[::1]:54"] }),
  });
  const stored = enabled({
    constraints: [EDGE],
    acmeDirectory: "https://ca.test/dir",
    acmeRoots: certificatePem,
    trustedProxies: ["10.0.0.1", "fd00::/64"],
    ...dns({ resolvers: ["::1", "[::1]:54"] }),
  });
  t.deepEqual(checkedSettings(asked), stored);
  t.deepEqual(checkedSettings(stored), stored);
});

function publishing(publishedPort: number, publishMode: PublishMode, protocol = Protocol.TCP): ServiceSpec {
  const ports = [PortConfig.fromPartial({ publishedPort, targetPort: 80, publishMode, protocol })];
  return ServiceSpec.fromPartial({ annotations: { name: "traefik" }, endpoint: { ports } });
}

type Setup = (tx: Transaction) => void;

function traefik(spec: ServiceSpec, nodeId = "n1", state = TaskState.RUNNING): Setup {
  return (tx) => {
    tx.create("service", Service.fromPartial({ id: "s1", spec }));
    const task = { id: "t1", serviceId: "s1", nodeId, desiredState: state, status: { state }, endpoint: spec.endpoint };
    tx.create("task", Task.fromPartial(task));
  };
}

function withEngine(engineVersion: string, role: NodeRole): Setup {
  return (tx) =>
    change(tx, "node", "n3", (node) => ({
      ...node,
      role,
      description: { ...node.description!, engine: { engineVersion, labels: {}, plugins: [] } },
    }));
}

const MESH = publishing(443, PublishMode.INGRESS);
const HOST = publishing(80, PublishMode.HOST);
const ON_EDGE = enabled({ constraints: [EDGE] });
const on: Setup = (tx) => putSettings(tx, ON_EDGE);

const CHANGES: readonly (readonly [string, readonly Setup[], IngressSettings, RegExp?])[] = [
  ["a port in the mesh", [traefik(MESH)], ON_EDGE, /^service traefik publishes port 443 in the routing mesh/],
  ["UDP in the mesh", [traefik(publishing(443, PublishMode.INGRESS, Protocol.UDP))], ON_EDGE],
  ["a host port on a chosen node", [traefik(HOST)], ON_EDGE, /^service traefik publishes port 80 in host mode on h1/],
  ["a host port on another node", [traefik(HOST, "n3")], ON_EDGE],
  ["a host port of a task that has ended", [traefik(HOST, "n1", TaskState.SHUTDOWN)], ON_EDGE],
  ["a host port on a newly chosen node", [on, traefik(HOST, "n3")], enabled(), /in host mode on h3/],
  ["a clash that exists already", [on, traefik(HOST)], { ...ON_EDGE, skipsUrlTest: true }],
  ["a manager of Docker", [withEngine("28.5.2", NodeRole.MANAGER)], ON_EDGE, /"tsctl migrate host" on h3/],
  ["a worker of Docker", [withEngine("28.5.2", NodeRole.WORKER)], enabled()],
  [
    "DNS-01 and a manager that would drop it",
    [on, withEngine("28.5.2", NodeRole.MANAGER)],
    enabled(dns()),
    /^DNS-01 needs .* on h3 first/,
  ],
  ["no ingress network", [(tx) => tx.remove("network", "in")], ON_EDGE, /needs the ingress network/],
  [
    "constraints that would stop all proxies",
    [on],
    enabled({ constraints: ["node.id==x"] }),
    /proxy would stop on all nodes/,
  ],
  ["constraints for nodes that are labeled later", [], enabled({ constraints: ["node.id==x"] })],
  [
    "disabling, whatever is wrong",
    [on, traefik(MESH), withEngine("28.5.2", NodeRole.MANAGER)],
    enabled({ isEnabled: false }),
  ],
];

async function storeWith(...setups: readonly Setup[]) {
  const { store } = await proxyWorld();
  for (const setup of setups) await store.update(setup);
  return store;
}

for (const [what, setups, settings, message] of CHANGES) {
  test(`settings are ${message ? "refused" : "accepted"} with ${what}`, async (t) => {
    const store = await storeWith(...setups);
    const check = () => store.view((read) => checkAgainstCluster(read, settings, "n1"));
    if (message) t.throws(check, { message });
    else t.notThrows(check);
  });
}

test("the proxy's ports cannot be newly published on its nodes while the ingress is enabled", async (t) => {
  const off = await storeWith();
  const running = await storeWith(on);
  const check = (store: Store, spec: ServiceSpec, before?: ServiceSpec) => () =>
    store.view((read) =>
      checkProxyPorts(serviceWrite(store, spec, before && { ...Service.create(), spec: before }), read),
    );
  t.throws(check(running, MESH, HOST), { message: /^port 443 is used by the HTTPS proxy/ });
  t.notThrows(check(running, MESH, MESH));
  t.notThrows(check(running, HOST));
  t.notThrows(check(off, MESH));
});

test("a clash that came about all the same is the problem of the nodes that it concerns", async (t) => {
  const progress = { isCurrent: true, owesSinceMs: undefined, problem: "", version: "" };
  const problems = async (spec: ServiceSpec) =>
    (await storeWith(on, traefik(spec)))
      .view((read) => proxyStatuses(read, () => progress, 0))
      .map(({ isCurrent, problem }) => isCurrent || problem.split(",")[0]);
  t.deepEqual(await problems(HOST), ["service traefik publishes port 80 in host mode", true]);
  t.deepEqual(await problems(MESH), many(2, "service traefik publishes port 443 in the routing mesh"));
});

test("none of Docker's nodes is promoted while the ingress is enabled", async (t) => {
  const promote = async (...setups: readonly Setup[]) =>
    (await storeWith(withEngine("28.5.2", NodeRole.WORKER), ...setups)).view((read) =>
      checkPromotion(read, read.get("node", "n3")!, FEATURES),
    );
  await t.notThrowsAsync(promote());
  await t.throwsAsync(promote(on), { message: /^node h3 runs .*the HTTPS proxy/ });
});

test("an example address is refused when it is new to Let's Encrypt", async (t) => {
  const { store } = await proxyWorld();
  const example = { email: "me@example.com" };
  const elsewhere = { ...example, acmeDirectory: "https://ca.test/dir" };
  const cases: readonly (readonly [Partial<IngressSettings>, Partial<IngressSettings>, boolean])[] = [
    [{}, example, true],
    [{}, { email: "me@shop.example" }, true],
    [{}, { ...example, acmeDirectory: "https://acme-staging-v02.api.letsencrypt.org/directory" }, true],
    [example, { email: "me@Example.ORG" }, true],
    [elsewhere, example, true],
    [{}, elsewhere, false],
    [{}, { email: "me@my-example.com" }, false],
    [example, { ...example, skipsUrlTest: true }, false],
    [example, { ...example, isEnabled: false }, false],
  ];
  for (const [stored, asked, isRefused] of cases) {
    await store.update((tx) => putSettings(tx, enabled(stored)));
    const check = (): void => store.view((read) => checkAgainstCluster(read, enabled(asked), "n1"));
    if (isRefused) t.throws(check, { message: /^Let's Encrypt refuses the example address me@/ });
    else t.notThrows(check);
  }
});
