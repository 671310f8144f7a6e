/** `tsctl ingress` against real managers. The test plays the agents' ends of the links; test/https has real proxies. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { SecretSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  NodeRole,
  PortConfig_PublishMode as PublishMode,
  TaskState,
} from "../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  IngressService,
  IngressSettings,
  type ProxyConfig,
  ProxyReport,
} from "../../src/api/generated/tswarm/v1/ingress.js";
import { AgentLinkService, AgentMessage, type ManagerMessage } from "../../src/api/generated/tswarm/v1/link.js";
import { isTswarmAgent } from "../../src/model/labels/node-labels.js";
import { openChannel } from "../../src/rpc/client-call.js";
import { selfSignedCertificate } from "../../src/security/pki/self-signed.js";
import { grpcTarget, skipVerifyCredentials } from "../../src/security/transport.js";
import { admit, agentIdentity } from "../manager/admitted-nodes.js";
import { FakeAgent } from "../manager/fake-agent.js";
import { THIS_RELEASE } from "../manager/ingress/proxy-world.js";
import { ManagerGroup, type ManagerHost, WITHOUT_HEARTBEATS } from "../manager/manager-group.js";
import { nodeId, processService } from "../manager/test-cluster.js";
import { withOneLine } from "../one-line.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { execute } from "./run.js";

const ENABLE = ["ingress", "enable", "--email", "admin@example.test", "--acme-directory", "https://ca.invalid/dir"];

/** A node that the store does not know the release of is neither chosen nor fit to be a manager of the ingress. */
function untilDescribed(group: ManagerGroup, id: string): Promise<void> {
  const knows = ({ manager }: ManagerHost) =>
    isTswarmAgent(manager.store.view((read) => read.get("node", id))?.description);
  return group.until("the managers know the node's release", () => group.hosts.every(knows));
}

/** A node that confirms each config, or reports its problem instead. */
class ProxyNode {
  readonly configs: ProxyConfig[] = [];
  problem = "";
  report: (more?: Partial<ProxyReport>) => void = () => {};

  /** Connects node `number` to a manager: by the socket if it is that manager's own node, else as a worker. */
  static async start(t: ExecutionContext, group: ManagerGroup, number: number, host: ManagerHost): Promise<ProxyNode> {
    const id = nodeId(number);
    const isOwn = host.nodeId === id;
    const { store } = (await group.leader()).manager;
    if (!isOwn) await admit(store, id, NodeRole.WORKER);
    const address = isOwn ? host.socket : host.address;
    const credentials = isOwn ? skipVerifyCredentials() : agentIdentity(store, id).channelCredentials();
    const agent = new FakeAgent(address, id, `host${number}`, credentials);
    agent.more = { engine: THIS_RELEASE };
    group.agents.push(agent);
    await agent.start();
    await untilDescribed(group, id);

    const node = new ProxyNode();
    const client = openChannel(grpcTarget(address), credentials, true);
    const { path, requestSerialize, responseDeserialize } = AgentLinkService.link;
    const link = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
    t.teardown(() => {
      link.cancel();
      client.close();
    });
    node.report = (more) => {
      const { revision, isEnabled } = node.configs.at(-1)!;
      const state = isEnabled && node.problem ? { problem: node.problem } : { revision, version: "2.6.12" };
      link.write({ message: { $case: "proxy", value: ProxyReport.fromPartial({ ...state, ...more }) } });
    };
    link.on("error", () => {});
    link.on("data", ({ message }: ManagerMessage) => {
      if (message?.$case !== "proxy" || !message.value.config) return;
      node.configs.push(message.value.config);
      node.report();
    });
    link.write(AgentMessage.fromPartial({ message: { $case: "hello", value: { nodeId: id, runsProxy: true } } }));
    await group.until("the link begins with a config", () => node.configs.length > 0);
    return node;
  }

  get isServing(): boolean {
    return this.configs.at(-1)!.isEnabled;
  }
}

/** Starts a manager, host1, and a worker, host2. */
async function twoNodes(t: ExecutionContext) {
  const group = await ManagerGroup.start(t, 1, WITHOUT_HEARTBEATS);
  const host = await group.leader();
  const nodes = [await ProxyNode.start(t, group, 1, host), await ProxyNode.start(t, group, 2, host)] as const;
  const tsctl = (...args: readonly string[]) => execute(args, { SWARM_SOCKET: host.socket });
  const output = async (...args: readonly string[]) => {
    const { status, stdout, stderr } = await tsctl(...args);
    t.is(status, 0, stderr);
    return stdout;
  };
  return { group, host, nodes, tsctl, output };
}

function routed(name: string, replicas: number, labels: Readonly<Record<string, string>>) {
  const route = { "tswarm.http.host": "shop.test", "tswarm.http.port": "8000", "tswarm.http.certificate": "none" };
  return { spec: processService(name, replicas, { annotations: { name, labels: { ...route, ...labels } } }) };
}

test("the senders of the PROXY protocol reach the nodes, and outlast a client that does not know them", async (t) => {
  const { nodes, tsctl, output, host } = await twoNodes(t);
  const from = (list: string) => tsctl(...ENABLE, "--quiet", "--proxy-protocol-from", list);
  const stored = async () => JSON.parse(await output("ingress", "inspect", "--format", "json"))[0].proxyProtocolFrom;
  t.deepEqual(await stored(), []);
  t.like(await from("192.0.2.1/32,2001:DB8::/64"), { status: 0, stderr: "" });
  const senders = ["192.0.2.1", "2001:db8::/64"];
  t.deepEqual(nodes[1].configs.at(-1)!.proxyProtocol, { senders });
  t.regex(await output("ingress", "inspect"), /PROXY protocol from:\n {2}192.0.2.1\n/);
  const previous = { ...(await host.call(IngressService.getIngress, {})).settings!, proxyProtocol: undefined };
  await host.call(IngressService.configure, { settings: { ...previous, skipsUrlTest: true }, previous });
  t.regex((await from("lb.test")).stderr, /PROXY protocol sender must be an IP address .*, not "lb.test"/);
  t.regex((await from("::/0")).stderr, /would let every client forge its address/);
  t.deepEqual(await stored(), senders);
  const { stderr } = await from("127.0.0.0/8,172.16.0.0/12");
  t.regex(
    stderr.replace(/\s+/g, " "),
    /includes addresses .*host2.* the gateway subnet 172.18.0.0\/16\).*task that sends the header can forge/,
  );
  t.is((await from("")).status, 0);
  t.is(nodes[1].configs.at(-1)!.proxyProtocol, undefined);
});

test("enable keeps what it does not name, waits for the nodes, and is recorded with its author", async (t) => {
  const { nodes, tsctl, output, host } = await twoNodes(t);
  t.is(await output("ingress", "inspect"), "Ingress:  disabled\n");
  t.like(await tsctl("ingress", "enable", "--acme-directory", "https://ca.invalid/dir"), { status: 2, stdout: "" });
  t.regex((await tsctl("ingress", "ca")).stderr, /^tsctl: there is no private CA yet/);
  const roots = join(temporaryDirectory(t), "roots.pem");
  const { certificatePem, keyPem } = selfSignedCertificate(
    { commonName: "test root", dnsNames: ["ca.invalid"] },
    Date.now(),
  );
  writeFileSync(roots, keyPem + certificatePem);

  const first = await tsctl(...ENABLE, "--acme-roots", roots, "--skip-url-test", "--trusted-proxy", "10.1.0.0/16,::1");
  t.like(first, { status: 0, stdout: "HTTPS proxy enabled on host1, host2.\n" });
  t.regex(first.stderr, /^Enabling accepts the terms of service of ca.invalid/);
  t.like(nodes[1].configs.at(-1), { isEnabled: true, trustedProxies: ["10.1.0.0/16", "::1"] });

  t.is(await output("ingress", "enable", "--constraint", "node.role==manager"), "HTTPS proxy enabled on host1.\n");
  t.false(nodes[1].isServing);
  t.is(
    await output("ingress", "inspect"),
    `Ingress:         enabled
Email:           admin@example.test
ACME directory:  https://ca.invalid/dir
URL test:        skipped
ACME roots:
  CN=test root
Constraints:
  node.role==manager
Trusted proxies:
  10.1.0.0/16
  ::1

NODE    STATE     HAPROXY
host1   Serving   2.6.12
`,
  );
  t.is(
    await output("ingress", "inspect", "--format", "{{.Enabled}}{{range .Proxies}} {{.State}}{{end}}"),
    "true serving\n",
  );

  const cleared = ["--constraint", "", "--trusted-proxy", "", "--acme-roots", "", "--skip-url-test=false"];
  t.like(JSON.parse(await output("ingress", "enable", ...cleared, "--format", "json")), {
    email: "admin@example.test",
    constraints: [],
    trustedProxies: [],
    acmeRoots: "",
    skipUrlTest: false,
    proxies: [{ state: "serving" }, { state: "serving" }],
  });
  const stale = { settings: IngressSettings.create(), previous: IngressSettings.create() };
  await t.throwsAsync(host.call(IngressService.configure, stale), { message: /update out of sequence/ });
  t.regex((await tsctl("network", "rm", "ingress")).stderr, /the HTTPS proxy/);

  await output("ingress", "disable");
  t.deepEqual([nodes[0].isServing, nodes[1].isServing], [false, false]);
  const events = await output(
    "events",
    "--since",
    "1h",
    "--until",
    "0s",
    "--filter",
    "type=ingress",
    "--format",
    "json",
  );
  const recorded = events
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
  t.deepEqual(
    recorded.map(({ Action }) => Action),
    ["enable", "update", "update", "disable"],
  );
  t.true(recorded.every(({ Actor }) => Actor.Attributes.author));
});

test("the DNS provider's secret is checked, stays on the managers, and is kept by a request without it", async (t) => {
  const { tsctl, output, host } = await twoNodes(t);
  const secret = async (name: string, text: string) => {
    const spec = SecretSpec.fromPartial({ annotations: { name }, data: Buffer.from(text) });
    return { secretId: (await host.call(ControlService.createSecret, { spec })).secret!.id, secretName: name };
  };
  const mount = (name: string, reference: object) => {
    const secrets = [{ ...reference, target: { $case: "file", value: { name: "token" } } } as const];
    const task = { runtime: { $case: "container", value: { image: "traefik", secrets } } } as const;
    return host.call(ControlService.createService, { spec: processService(name, 0, { task }) });
  };
  const token = await secret("token", `${"t".repeat(40)}\n`);
  await mount("traefik", await secret("given", "t".repeat(40)));
  await secret("key", "a".repeat(37));
  await secret("env", `CF_DNS_API_TOKEN=${"t".repeat(40)}`);
  const cloudflare = [
    ...ENABLE,
    "--dns-provider",
    "cloudflare",
    "--dns-endpoint",
    "https://dns.invalid",
    "--dns-domain",
    "shop.test",
    "--dns-secret",
  ];
  const refusals = {
    none: /must be the name of an existing secret/,
    key: /not the Global API Key/,
    env: /nothing else/,
    given: /service traefik/,
  };
  for (const [name, text] of Object.entries(refusals)) t.regex((await tsctl(...cloudflare, name)).stderr, text);
  await output(...cloudflare, "token");
  t.regex(
    await output("ingress", "inspect"),
    /^DNS provider: +cloudflare\n.*\nDNS secret: +token\nDNS domains:\n +shop.test$/m,
  );
  t.regex((await tsctl("secret", "rm", "token")).stderr, /in use by the DNS provider/);
  await t.throwsAsync(mount("web", token), { message: /only managers may have it/ });

  const stored = async () => (await host.call(IngressService.getIngress, {})).settings!;
  const previous = { ...(await stored()), dns: undefined };
  await host.call(IngressService.configure, { settings: { ...previous, skipsUrlTest: true }, previous });
  t.like(await stored(), { skipsUrlTest: true, dns: { secret: "token" } });

  await output("ingress", "enable", "--dns-provider", "httpreq", "--dns-endpoint", "https://other.invalid");
  t.like((await stored()).dns, { provider: "httpreq", secret: "", domains: ["shop.test"] });
  t.regex(
    (await tsctl("ingress", "enable", "--dns-provider", "")).stderr,
    /were removed from the settings of the HTTPS proxy: shop.test/,
  );
  t.is((await stored()).dns, undefined);
  const wildcard = routed("any", 0, { "tswarm.http.host": "*.shop.test", "tswarm.http.certificate": "acme" });
  await t.throwsAsync(host.call(ControlService.createService, wildcard), { message: /needs DNS-01/ });
});

test("enable needs no email address, and accepts terms of service only with one", async (t) => {
  const { tsctl, output } = await twoNodes(t);
  const without = await tsctl("ingress", "enable");
  t.like(without, { status: 0, stdout: "HTTPS proxy enabled on host1, host2.\n" });
  t.regex(without.stderr, /only certificates from the cluster's private CA, and those that you store as secrets/);
  t.notRegex(without.stderr + (await output("ingress", "inspect")), /terms of service|ACME directory/);
  t.regex((await tsctl(...ENABLE)).stderr, /^Enabling accepts the terms of service/);
});

test("enable fails when no node matches, or with the problem of a node that does not serve", async (t) => {
  const { nodes, tsctl } = await twoNodes(t);
  const none = await tsctl(...ENABLE, "--constraint", "node.labels.edge==true");
  t.is(none.status, 1);
  t.regex(none.stderr, /tsctl: the HTTPS proxy is enabled, but no node matches node.labels.edge==true/);
  nodes[1].problem = "HAProxy is not installed";
  t.like(await tsctl("ingress", "enable", "--constraint", "", "--detach"), {
    status: 0,
    stdout: "HTTPS proxy enabled.\n",
  });
  const { status, stdout, stderr } = await tsctl("ingress", "enable", "--quiet");
  t.deepEqual([status, stdout], [1, ""]);
  t.regex(
    stderr,
    /^host2: HAProxy is not installed\ntsctl: the HTTPS proxy is enabled, but it is ready on only 1 of 2 nodes/,
  );
  t.is((await tsctl("ingress", "ls")).stderr, "HTTPS proxy on host2: HAProxy is not installed\n");
});

test("ls shows routes with their backends and requests, and disable protects them", async (t) => {
  const { host, nodes, tsctl, output } = await twoNodes(t);
  const { service } = await host.call(ControlService.createService, routed("web", 2, { "tswarm.http.weight": "9" }));
  await host.call(ControlService.createService, routed("canary", 0, { "tswarm.http.weight": "1" }));
  await host.call(ControlService.createService, routed("api", 0, { "tswarm.http.path": "/api" }));
  t.regex((await tsctl("ingress", "ls")).stderr, /^the HTTPS proxy is disabled; run "tsctl ingress enable --email/);
  await output(...ENABLE);
  const counts = { requests: 10, clientErrors: 3, serverErrors: 1 };
  for (const node of nodes) node.report({ services: [{ serviceId: service!.id, counts }] });
  const table = `ROUTE           SERVICE      BACKENDS   REQUESTS   ERRORS   CERTIFICATE
shop.test       web 90%             2         20        2   none
shop.test       canary 10%          0          0        0   none
shop.test/api   api                 0          0        0   none
`;
  await until("the tasks run and the counts have arrived", async () => {
    const { routes } = await host.call(IngressService.getIngress, {});
    const web = routes.flatMap(({ backends }) => backends).find(({ serviceName }) => serviceName === "web");
    return web?.activeTasks === 2 && web.counts?.requests === 20;
  });
  t.is(await output("ingress", "ls"), table);
  t.is(await output("ingress", "ls", "-q"), "shop.test\nshop.test/api\n");
  t.is(await output("ingress", "ls", "--format", "{{.Service}}={{.Weight}}"), "web=9\ncanary=1\napi=100\n");

  const refusal =
    "tsctl: the HTTPS proxy was not disabled, because shop.test would no longer be served; use --force to disable the HTTPS proxy anyway\n";
  t.like(withOneLine(await tsctl("ingress", "disable")), { status: 1, stderr: refusal });
  t.true(nodes[0].isServing);
  await output("ingress", "disable", "--force");
  t.false(nodes[0].isServing);
});

test("a service gets ports 80 and 443 in host mode only beside the proxies, and in the mesh only without them", async (t) => {
  const { group, host, output } = await twoNodes(t);
  await output(...ENABLE, "--constraint", "node.role==manager");
  const create = (name: string, publishMode: PublishMode) => {
    const endpoint = { ports: [{ publishedPort: 443, targetPort: 443, publishMode }] };
    return host.call(ControlService.createService, { spec: processService(name, 2, { endpoint }) });
  };
  await t.throwsAsync(create("mesh", PublishMode.INGRESS), { message: /port 443 is used by the HTTPS proxy/ });
  await create("traefik", PublishMode.HOST);
  const tasks = () => host.manager.store.view((read) => read.all("task"));
  const running = () => tasks().flatMap((task) => (task.status?.state === TaskState.RUNNING ? [task.nodeId] : []));
  const isRefused = () => tasks().some(({ status }) => status?.err.includes("used by the ingress proxy on 1 node"));
  await group.until("one task runs and one waits", () => running().length === 1 && isRefused());
  t.deepEqual(running(), [nodeId(2)]);
  await output("ingress", "disable");
  await group.until("both tasks run", () => running().length === 2);
});

test("a follower forwards the calls, and a read-only certificate may only read", async (t) => {
  const group = await ManagerGroup.start(t, 2, WITHOUT_HEARTBEATS);
  await group.followers();
  for (const { socket, nodeId, number } of group.hosts) {
    const agent = new FakeAgent(socket, nodeId, `host${number}`);
    agent.more = { engine: THIS_RELEASE };
    group.agents.push(agent);
    await agent.start();
    await untilDescribed(group, nodeId);
  }
  const [follower] = await group.followers();
  const local = (...args: readonly string[]) => execute(args, { SWARM_SOCKET: follower!.socket });
  const remote = async (name: string, ...flags: readonly string[]) => {
    const file = join(temporaryDirectory(t), "client.pem");
    t.is((await local("cluster", "client-certificate", name, "--output", file, ...flags)).status, 0);
    const isKnown = ({ cluster }: ManagerHost) => `tswarm.client.${name}` in cluster!.spec!.annotations!.labels;
    await group.until("all managers know the certificate", () => group.hosts.every(isKnown));
    return (...args: readonly string[]) => execute(["--socket", follower!.address, "--certificate", file, ...args]);
  };
  const admin = await remote("alice");
  const viewer = await remote("bob", "--read-only");
  t.like(await viewer(...ENABLE, "-d"), { status: 1, stderr: "tsctl: this client certificate is read-only\n" });
  t.is((await admin(...ENABLE, "-d")).status, 0);
  for (const run of [local, viewer])
    t.is((await run("ingress", "inspect", "--format", "{{.Enabled}}")).stdout, "true\n");
});

test("a policy reaches the proxies before the command ends, and its passwords reach no client", async (t) => {
  const { nodes, tsctl, output } = await twoNodes(t);
  await output(...ENABLE);
  const users = join(temporaryDirectory(t), "users");
  writeFileSync(users, "anna:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n");
  await output("secret", "create", "users", users);
  t.is(await output("ingress", "policy", "set", "staff", "basic-auth=secret:users", "hsts=1d"), "staff\n");
  const create = [
    "service",
    "create",
    "-d",
    "--name",
    "shop",
    "--replicas",
    "0",
    "--http-host",
    "shop.test",
    "--http-port",
    "80",
  ];
  const withPolicy = (name: string) => [
    ...create,
    "--label",
    `tswarm.http.policy=${name}`,
    "--runtime",
    "process",
    "/bin/true",
  ];
  t.regex(
    (await tsctl(...withPolicy("staf"))).stderr,
    /^tsctl: route shop.test\/: the ingress policy staf does not exist/,
  );
  await output(...withPolicy("staff"));

  await output("ingress", "policy", "set", "staff", "compress=true", "--rm", "hsts");
  t.like(nodes[1].configs.at(-1), {
    routes: [{ shares: [{ weight: 100, rules: { compresses: true, hsts: "" } }] }],
    passwordFiles: [{ text: "anna:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n" }],
  });
  t.regex(
    await output("ingress", "policy", "ls"),
    /^NAME +SERVICES +SETTINGS\nstaff +1 +basic-auth=secret:users compress=true\n$/,
  );
  t.notRegex(await output("ingress", "ls", "--format", "json"), /W6ph5/);
  t.regex((await tsctl("secret", "rm", "users")).stderr, /in use by .*ingress policy staff/);
  t.like(await tsctl("ingress", "policy", "set", "staff", "compress"), { status: 2 });
  t.like(await tsctl("ingress", "policy", "rm", "staff"), { status: 1 });
  await output("service", "rm", "shop");
  await output("ingress", "policy", "rm", "staff");
  t.deepEqual(nodes[1].configs.at(-1)?.passwordFiles, []);
});
