/** Tests how the API lists node-local networks and lets services use them. */
import { status } from "@grpc/grpc-js";
import test from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { execute } from "../../cli/run.js";
import { type PartialServiceSpec, processService, TestCluster } from "../test-cluster.js";

const { INVALID_ARGUMENT, UNIMPLEMENTED, FAILED_PRECONDITION, PERMISSION_DENIED } = status;
const CONTAINER = { $case: "container", value: { image: "nginx" } } as const;
const withSysctls = (sysctls: Record<string, string>) => ({ ...CONTAINER, value: { ...CONTAINER.value, sysctls } });
const on = (...networks: readonly string[]) => networks.map((target) => ({ target }));
const port = (publishMode: number, publishedPort = 80) => ({ ports: [{ targetPort: 80, publishedPort, publishMode }] });
const [INGRESS, HOST] = [0, 1];

const REFUSED: readonly (readonly [service: PartialServiceSpec, code: status, text: RegExp])[] = [
  [{ task: { networks: on("host") } }, UNIMPLEMENTED, /^TaskSpec: only containers can be on network host/],
  [
    { task: { runtime: CONTAINER, networks: on("shop", "host") } },
    INVALID_ARGUMENT,
    /^TaskSpec: a service on network host cannot join other networks: its containers use only the node's network stack$/,
  ],
  [
    { task: { runtime: CONTAINER }, networks: on("shop", "bridge") },
    UNIMPLEMENTED,
    /bridge cannot join other networks/,
  ],
  [
    { task: { runtime: CONTAINER, networks: on("host") }, endpoint: port(INGRESS) },
    INVALID_ARGUMENT,
    /^EndpointSpec: a service on network host cannot publish ports in ingress mode: publish them in host mode/,
  ],
  [{ task: { runtime: CONTAINER, networks: on("bridge") }, endpoint: port(INGRESS) }, UNIMPLEMENTED, /ingress mode/],
  [
    { task: { runtime: CONTAINER, networks: on("host") }, endpoint: port(HOST, 8080) },
    INVALID_ARGUMENT,
    /^EndpointSpec: on network host, port 80 cannot be published as 8080/,
  ],
  [
    { task: { networks: on("vault") }, endpoint: port(HOST) },
    INVALID_ARGUMENT,
    /^EndpointSpec: port 80 cannot be published in host mode: all networks of the service are internal/,
  ],
  [{ endpoint: port(HOST, 0) }, INVALID_ARGUMENT, /^EndpointSpec: port 80 in host mode needs a published port/],
  [
    { task: { runtime: CONTAINER, networks: [{ target: "bridge", aliases: ["db"] }] } },
    INVALID_ARGUMENT,
    /^TaskSpec: network bridge has no service discovery, so the alias db has no effect/,
  ],
  [
    { task: { networks: [{ target: "shop", addresses: ["10.0.0.9"] }] } },
    INVALID_ARGUMENT,
    /10.0.0.9 is not supported/,
  ],
  [
    { task: { runtime: withSysctls({ "net.ipv4.conf.all.arp_ignore": "1", "net.ipv4.conf.all.rp_filter": "1" }) } },
    INVALID_ARGUMENT,
    /^ContainerSpec: sysctl "net.ipv4.conf.all.rp_filter" cannot be changed: nodes keep it at 0/,
  ],
];

test("services on host and bridge", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  await cluster.createNetwork("shop");
  await cluster.createNetwork("vault", { internal: true });
  for (const [service, code, text] of REFUSED) {
    const error = await t.throwsAsync<Error & { code: status; details: string }>(
      cluster.createService(processService("bad", 1, service)),
      undefined,
      String(text),
    );
    t.is(error?.code, code, String(text));
    t.regex(error?.details ?? "", text);
  }
  await cluster.createService(
    processService("both", 1, { task: { networks: on("vault", "shop") }, endpoint: port(HOST) }),
  );
  for (const name of ["host", "bridge"]) {
    const task = { runtime: CONTAINER, networks: on(name) };
    const { spec } = await cluster.createService(processService(name, 1, { task, endpoint: port(HOST) }));
    const network = cluster.manager.store.view((read) => read.get("network", spec!.task!.networks[0]!.target));
    t.is(network?.spec?.annotations?.name, name);
  }
});

test("a service that an earlier release stored with a setting without effect can be changed and rolled back", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { store } = cluster.manager;
  const { id } = await cluster.createService(processService("old", 1));
  const stored = () => store.view((read) => read.get("service", id))!;
  await store.update((tx) => {
    tx.update("service", { ...tx.get("service", id)!, spec: processService("old", 1, { endpoint: port(HOST, 0) }) });
  });
  for (const command of ["scale old=2", "update --publish-rm 80 old", "rollback old"]) {
    const [verb, ...args] = command.split(" ");
    t.like(await execute(["-s", cluster.socket, "service", verb!, "--detach", ...args]), { status: 0 }, command);
  }
  t.is(stored().spec?.endpoint?.ports.length, 1);
});

test("predefined networks exist from the start, and cannot be removed or created", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { networks } = await cluster.call(ControlService.listNetworks, { filters: undefined, appdata: undefined });
  const names = networks.map(({ spec }) => `${spec?.annotations?.name} ${spec?.driverConfig?.name}`).sort();
  t.deepEqual(names, ["bridge bridge", "host host", "ingress overlay"]);
  const { id } = networks.find(({ spec }) => spec?.annotations?.name === "host")!;
  await t.throwsAsync(cluster.call(ControlService.removeNetwork, { name: "host", networkId: "" }), {
    code: FAILED_PRECONDITION as never,
    message: new RegExp(`network ${id} \\(host\\) is a swarm predefined network and cannot be removed$`),
  });
  const labels = { "com.docker.swarm.predefined": "true" };
  await t.throwsAsync(cluster.createNetwork("mine", { annotations: { name: "mine", labels } }), {
    code: PERMISSION_DENIED as never,
    message: /label com\.docker\.swarm\.predefined is for internally created predefined networks/,
  });
});
