/** How networks are created, refused and removed through the API. */
import { status } from "@grpc/grpc-js";
import test from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import type { NetworkSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { processService, TestCluster } from "../test-cluster.js";
import { refusedAs } from "./refused-as.js";

const { INVALID_ARGUMENT, NOT_FOUND, UNIMPLEMENTED, ALREADY_EXISTS, FAILED_PRECONDITION } = status;

type NetworkFields = Parameters<typeof NetworkSpec.fromPartial>[0];
const subnet = (text: string, more: object = {}): NetworkFields => ({ ipam: { configs: [{ subnet: text, ...more }] } });

const BAD_NETWORKS: readonly (readonly [fields: NetworkFields, code: status, text: string | RegExp])[] = [
  [{ annotations: { name: "" } }, INVALID_ARGUMENT, "meta: name must be provided"],
  [{ annotations: { name: "Shop" } }, ALREADY_EXISTS, "network Shop already exists"],
  [{ driverConfig: { name: "bridge" } }, UNIMPLEMENTED, /^network driver "bridge" is not available/],
  [{ driverConfig: { options: { encrypted: "maybe" } } }, INVALID_ARGUMENT, /^option encrypted: "maybe" is neither/],
  [{ driverConfig: { options: { encryption: "tls" } } }, INVALID_ARGUMENT, /^option encryption: "tls" is not one of/],
  [
    { ipv6Enabled: true, driverConfig: { options: { encrypted: "", "com.docker.network.driver.mtu": "1340" } } },
    INVALID_ARGUMENT,
    /1340 is too small for IPv6, which needs 1364 on an overlay$/,
  ],
  [
    {
      ipv6Enabled: true,
      driverConfig: { options: { encryption: "wireguard", "com.docker.network.driver.mtu": "1400" } },
    },
    INVALID_ARGUMENT,
    /1400 is too small for IPv6, which needs 1404 on an overlay$/,
  ],
  [{ driverConfig: { options: { dsr: "" } } }, INVALID_ARGUMENT, /option dsr .* is not supported/],
  [{ driverConfig: { options: { "com.docker.network.driver.mtu": "big" } } }, INVALID_ARGUMENT, /driver\.mtu: "big"/],
  [
    { driverConfig: { options: { "com.docker.network.driver.overlay.vxlanid_list": "x" } } },
    INVALID_ARGUMENT,
    '"x" is not a VXLAN ID',
  ],
  [{ ipv6Enabled: true, ingress: true }, UNIMPLEMENTED, /an ingress network cannot have IPv6/],
  [subnet("fd00::/64"), INVALID_ARGUMENT, "ipam configuration: an IPv6 subnet needs IPv6 enabled"],
  [subnet("10.5.0.0"), INVALID_ARGUMENT, "ipam configuration: invalid subnet 10.5.0.0"],
  [
    subnet("10.5.0.7/24"),
    INVALID_ARGUMENT,
    "ipam configuration: invalid subnet 10.5.0.7/24: host bits are set, use 10.5.0.0/24",
  ],
  [subnet("10.5.0.0/31"), INVALID_ARGUMENT, /must be between \/8 and \/30/],
  [subnet("127.0.0.0/8"), INVALID_ARGUMENT, /cannot be used/],
  [
    subnet("10.5.0.0/24", { gateway: "10.6.0.1" }),
    INVALID_ARGUMENT,
    "ipam configuration: subnet 10.5.0.0/24 does not contain gateway 10.6.0.1",
  ],
  [subnet("10.5.0.0/24", { gateway: "10.5.0.255" }), INVALID_ARGUMENT, /first or last address/],
  [subnet("10.5.0.0/24", { gateway: "me" }), INVALID_ARGUMENT, "ipam configuration: invalid gateway me"],
  [subnet("10.5.0.0/24", { range: "10.6.0.0/25" }), INVALID_ARGUMENT, /does not contain range/],
  [subnet("", { gateway: "10.5.0.1" }), INVALID_ARGUMENT, /needs a subnet/],
  [subnet("10.0.1.0/25"), INVALID_ARGUMENT, "subnet 10.0.1.0/25 overlaps 10.0.1.0/24 of network shop"],
  [subnet("10.0.0.0/8"), INVALID_ARGUMENT, /overlaps 10\.0\.0\.0\/24 of network ingress/],
  [{ ingress: true }, FAILED_PRECONDITION, "ingress network (ingress) is already present"],
  [{ ingress: true, attachable: true }, INVALID_ARGUMENT, "ingress network cannot be attachable"],
];

test("networks that are refused, each with its reason", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  await cluster.createNetwork("shop");
  await cluster.manager.idle();
  for (const [fields, code, text] of BAD_NETWORKS) {
    await refusedAs(t, cluster.createNetwork("bad", fields), code, text, JSON.stringify(fields));
  }
});

test("networks are encrypted as their options say, ingress too", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const options = async (name: string, fields: NetworkFields) => {
    const network = await cluster.createNetwork(name, fields);
    await cluster.manager.idle();
    const stored = cluster.manager.store.view((read) => read.get("network", network.id));
    return stored?.driverState?.options;
  };
  t.like(await options("shop", { driverConfig: { options: { encrypted: "" } } }), { encrypted: "" });
  t.like(await options("back", { driverConfig: { options: { encryption: "wireguard" } } }), {
    encryption: "wireguard",
  });
  await cluster.call(ControlService.removeNetwork, { name: "ingress", networkId: "" });
  t.like(await options("edge", { ingress: true, driverConfig: { options: { encrypted: "true" } } }), {
    encrypted: "true",
  });
});

test("the port of WireGuard is published by no service while a network needs it", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const publishing = (name: string) =>
    processService(name, 0, { endpoint: { ports: [{ protocol: 1, targetPort: 80, publishedPort: 4788 }] } });
  const options = { driverConfig: { options: { encryption: "wireguard" } } };
  const dns = await cluster.createService(publishing("dns"));
  const needed = "WireGuard needs port 4788/udp, which service dns publishes; change the service's port first";
  await refusedAs(t, cluster.createNetwork("back", options), FAILED_PRECONDITION, needed);
  await cluster.call(ControlService.removeService, { serviceId: dns.id });
  await cluster.createNetwork("back", options);
  await refusedAs(
    t,
    cluster.createService(publishing("dns")),
    INVALID_ARGUMENT,
    /^port 4788\/udp is used by the cluster/,
  );
});

test("the ingress network is replaced by a larger one while nothing is published on it", async (t) => {
  const cluster = await TestCluster.start(t, 2);
  const remove = () => cluster.call(ControlService.removeNetwork, { name: "ingress", networkId: "" });
  const ports = [{ targetPort: 80, publishedPort: 8080 }];
  const web = await cluster.createService(processService("web", 1, { endpoint: { ports } }));
  await refusedAs(t, remove(), FAILED_PRECONDITION, /ingress .* cannot be removed: service web publishes ports on it/);
  const [task] = await cluster.untilRunning(web.id, 1);
  await cluster.updateService(web.id, (spec) => ({ ...spec, endpoint: undefined }));
  await cluster.pass(1000);
  await cluster.until("another task runs", () => cluster.running(web.id).some(({ id }) => id !== task?.id));
  await cluster.pass(60_000);
  await remove();
  const addresses = () =>
    cluster.manager.store
      .view((read) => read.all("node"))
      .flatMap(({ attachments }) => attachments.flatMap((one) => one.addresses))
      .sort();
  await cluster.manager.idle();
  t.deepEqual(addresses(), []);
  const publishing = cluster.createService(processService("shop", 1, { endpoint: { ports } }));
  await refusedAs(t, publishing, FAILED_PRECONDITION, /is present: run "tsctl network create --ingress ingress"$/);
  const configs = [{ subnet: "10.100.0.0/16" }];
  await cluster.createNetwork("mesh", { ingress: true, ipam: { configs } });
  await cluster.manager.idle();
  t.deepEqual(addresses(), ["10.100.0.2/16", "10.100.0.3/16"]);
  await refusedAs(t, cluster.createNetwork("more", { ingress: true }), FAILED_PRECONDITION, /already present/);
});

test("a network is found by id and by name, and is not removed while a service uses it", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const shop = await cluster.createNetwork("shop");
  const get = (name: string, networkId: string) =>
    cluster.call(ControlService.getNetwork, { name, networkId, appdata: undefined });
  t.is((await get("", shop.id)).network?.id, shop.id);
  t.is((await get("SHOP", "")).network?.id, shop.id);
  await refusedAs(t, get("other", ""), NOT_FOUND, "network other not found");
  await refusedAs(t, get("", ""), INVALID_ARGUMENT, /network ID or name is missing/);
  const web = await cluster.createService(processService("web", 1, { task: { networks: [{ target: "shop" }] } }));
  t.is(web.spec?.task?.networks[0]?.target, shop.id, "a name becomes an id");
  const remove = (name: string) => cluster.call(ControlService.removeNetwork, { name, networkId: "" });
  await refusedAs(t, remove("shop"), FAILED_PRECONDITION, "network shop is in use by service web");
  const [task] = await cluster.untilRunning(web.id, 1);
  cluster.agents[0]!.outcome = () => TaskState.RUNNING;
  cluster.agents[0]!.stop();
  await cluster.call(ControlService.removeService, { serviceId: web.id });
  await remove("shop");
  await refusedAs(t, get("shop", ""), NOT_FOUND, "network shop not found");
  const stopping = cluster.manager.store.view((read) => read.get("task", task!.id));
  t.is(stopping?.status?.state, TaskState.RUNNING, "a task that still has to stop is no obstacle");
});
