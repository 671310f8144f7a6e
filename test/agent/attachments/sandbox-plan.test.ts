/** Tests what the agent puts into the namespace of a standalone container, beside what its engine has put there. */
import test from "ava";
import type { AttachedContainer } from "../../../src/agent/attachments/attached-container.js";
import { mountOfNamespace } from "../../../src/agent/attachments/engine-networking.js";
import { planSandbox, type SandboxPlan, type SandboxState } from "../../../src/agent/attachments/sandbox-plan.js";
import { sharedResolvConf } from "../../../src/agent/network/resolver-files.js";
import { taskEndpoints } from "../../../src/agent/network/rows/endpoint-rows.js";
import { hasExternalAccess, interfaceNamesOf } from "../../../src/agent/network/wanted/node-wanted.js";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { EndpointState } from "../../../src/api/generated/tswarm/v1/link.js";

const SUBNETS: Readonly<Record<string, string>> = { shop: "10.0.1", stock: "10.0.2", mail: "10.0.3" };
const PORT = { protocol: "tcp", targetPort: 80, publishedPort: 8080 } as const;
const NAMESPACE = { path: "/run/docker/netns/a", folder: "/var/lib/docker/containers/a" };

function attachment(id: string, ...names: readonly string[]): Task {
  const networks = names.map((name) => ({
    addresses: [`${SUBNETS[name]}.7/24`],
    network: {
      id: `id-${name}`,
      spec: { annotations: { name } },
      driverState: { name: "overlay", options: { "com.docker.network.driver.overlay.vxlanid_list": "4097" } },
      ipam: { configs: [{ subnet: `${SUBNETS[name]}.0/24`, gateway: `${SUBNETS[name]}.1` }] },
    },
  }));
  return Task.fromPartial({ id, networks, spec: { runtime: { $case: "attachment", value: { containerId: "a" } } } });
}

function plan(targets: readonly string[], more: Partial<SandboxState> = {}): SandboxPlan | undefined {
  const container: AttachedContainer = {
    id: "a".repeat(64),
    name: "desk",
    hostname: "counter",
    mode: "shop",
    ports: [PORT],
    hosts: [],
    nameServers: [],
    searchDomains: [],
    resolverOptions: [],
    networks: targets.map((target) => ({ target, aliases: [], addresses: [] })),
  };
  return planSandbox({
    container,
    attachments: Object.keys(SUBNETS).map((name) => attachment(`task-${name}`, name)),
    shared: { ...NAMESPACE, hasLinks: false, hasGateway: false },
    isEngineConnecting: false,
    before: undefined,
    hostResolver: { search: [], options: [] },
    ...more,
  });
}

function interfacesOf({ task, networks }: SandboxPlan): readonly string[] {
  const names = interfaceNamesOf(task, hasExternalAccess(task, new Map(networks.map((one) => [one.id, one]))));
  return [...names.overlays, names.gateway ?? []].flat();
}

const ENGINES = [
  ["no network", {}, false, ["eth0", "eth1"], [PORT]],
  ["an internal network", { hasLinks: true }, false, ["ov0", "ovgw"], [PORT]],
  ["a network with a gateway", { hasLinks: true, hasGateway: true }, false, ["ov0"], []],
  ["a network that it is connecting", {}, true, ["ov0"], []],
] as const;

for (const [title, engine, isEngineConnecting, interfaces, ports] of ENGINES) {
  test(`interfaces and ports beside an engine with ${title}`, (t) => {
    const shared = { ...NAMESPACE, hasLinks: false, hasGateway: false, ...engine };
    const planned = plan(["shop"], { shared, isEngineConnecting })!;
    t.deepEqual([interfacesOf(planned), planned.task.hostPorts], [[...interfaces], [...ports]]);
    t.is(planned.files.resolvConf === undefined, isEngineConnecting);
  });
}

test("a network keeps its interface while others come and go", (t) => {
  const both = plan(["shop", "id-stock"])!;
  const one = plan(["id-stock"], { before: both.task })!;
  const again = plan(["id-stock", "mail"], { before: one.task })!;
  t.deepEqual([both, one, again].map(interfacesOf), [
    ["eth0", "eth2", "eth1"],
    ["eth2", "eth1"],
    ["eth2", "eth0", "eth1"],
  ]);
  t.is(plan([], { before: again.task }), undefined);
});

test("each row names the attachment that holds its address, also one of an earlier version for several networks", (t) => {
  const attachments = [attachment("old", "shop", "stock"), attachment("new", "mail")];
  const owner = { nodeId: "node", tunnelAddress: "192.0.2.1", pathMtu: 1500, networkKey: 0 };
  const rows = taskEndpoints(plan(["stock", "mail"], { attachments })!.task, EndpointState.ENDPOINT_ACTIVE, 1, owner);
  t.deepEqual(
    rows.map(({ id, taskId, taskName }) => [id, taskId, taskName]),
    [
      ["old/id-stock", "old", "desk"],
      ["new/id-mail", "new", "desk"],
    ],
  );
});

test("the hosts file is handed over to the engine with its first network", (t) => {
  const alone = plan(["shop"])!;
  t.regex(alone.files.hosts!, /^10\.0\.1\.7\tcounter$/m);
  const connecting = plan(["shop"], { before: alone.task, isEngineConnecting: true })!;
  t.notRegex(connecting.files.hosts!, /counter/);
  t.is(plan(["shop"], { before: connecting.task, shared: connecting.task.shared! })!.files.hosts, undefined);
});

test("the engine's resolv.conf is replaced only if it names other servers, and is restored exactly", (t) => {
  const ours = "nameserver 127.0.0.11\noptions ndots:0\n";
  for (const original of ["# by the engine\nnameserver 192.0.2.53\n", "nameserver 192.0.2.53", ""]) {
    const replaced = sharedResolvConf(original, ours);
    t.is(replaced.replaceAll(/^#.*\n/gm, ""), ours);
    t.is(sharedResolvConf(replaced, ours), replaced);
    t.is(sharedResolvConf(replaced, undefined), original);
  }
  t.is(sharedResolvConf("nameserver 127.0.0.11\nsearch a\n", ours), "nameserver 127.0.0.11\nsearch a\n");
});

test("a namespace is found where the engine has mounted it", (t) => {
  const mounts = [
    "30 1 0:4 net:[7] /run/netns/tsw-12345678-sbx-a rw shared:1 - nsfs nsfs rw",
    "31 1 0:4 net:[7] /run/my\\040docker/netns/a rw shared:2 - nsfs nsfs rw",
    "",
  ].join("\n");
  t.deepEqual(
    ["net:[7]", "net:[8]"].map((name) => mountOfNamespace(name, mounts)),
    ["/run/my docker/netns/a", undefined],
  );
});
