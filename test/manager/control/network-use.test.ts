/** Tests how the API lists node-local networks and lets services use them. */
import { status } from "@grpc/grpc-js";
import test from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { ALGORITHM_LABEL } from "../../../src/model/network/load-balancing.js";
import { specWarnings } from "../../../src/model/spec-warnings.js";
import { dependsOnNetworks } from "../../../src/model/without-effect.js";
import { containerOf } from "../../../src/model/workload.js";
import { execute } from "../../cli/run.js";
import { type PartialServiceSpec, processService, TestCluster } from "../test-cluster.js";

const { INVALID_ARGUMENT, UNIMPLEMENTED, FAILED_PRECONDITION, PERMISSION_DENIED } = status;
const CONTAINER = { $case: "container", value: { image: "nginx" } } as const;
const withSysctls = (sysctls: Record<string, string>) => ({ ...CONTAINER, value: { ...CONTAINER.value, sysctls } });
const on = (...networks: readonly string[]) => networks.map((target) => ({ target }));
const port = (publishMode: number, publishedPort = 80) => ({ ports: [{ targetPort: 80, publishedPort, publishMode }] });
const spread = (spreadDescriptor: string) =>
  ({ Preference: { $case: "spread", value: { spreadDescriptor } } }) as const;
const INGRESS = 0;
const HOST = 1;
const DNSRR = 1;
const IGNORED_PROFILE = {
  ...CONTAINER,
  value: { image: "nginx", privileges: { seccomp: { profile: Buffer.from("{}") } } },
};
const SIZED_BIND = {
  ...CONTAINER,
  value: { image: "nginx", mounts: [{ source: "/a", target: "/a", tmpfsOptions: { sizeBytes: 1 } }] },
};

const REFUSED: readonly (readonly [service: PartialServiceSpec, code: status, text: RegExp])[] = [
  [{ task: { networks: on("host") } }, UNIMPLEMENTED, /^TaskSpec: only containers can be on network host/],
  [
    { task: { runtime: CONTAINER, networks: on("shop", "host") } },
    INVALID_ARGUMENT,
    /^TaskSpec: a service on network host cannot join other networks; its containers use only the node's network stack$/,
  ],
  [
    { task: { runtime: CONTAINER }, networks: on("shop", "bridge") },
    UNIMPLEMENTED,
    /bridge cannot join other networks/,
  ],
  [
    { task: { runtime: CONTAINER, networks: on("host") }, endpoint: port(INGRESS) },
    INVALID_ARGUMENT,
    /^EndpointSpec: a service on network host cannot publish ports in ingress mode; publish the ports in host mode/,
  ],
  [{ task: { runtime: CONTAINER, networks: on("bridge") }, endpoint: port(INGRESS) }, UNIMPLEMENTED, /ingress mode/],
  [{ task: { runtime: IGNORED_PROFILE } }, INVALID_ARGUMENT, /a seccomp profile needs the seccomp mode custom$/],
];

/** Settings without effect, which the manager accepts, and the warning of clients. */
const WARNED: readonly (readonly [service: PartialServiceSpec, text: RegExp])[] = [
  [
    { task: { runtime: CONTAINER, networks: on("host") }, endpoint: port(HOST, 8080) },
    /^port 80 is not published as 8080/,
  ],
  [
    { task: { networks: on("vault") }, endpoint: port(HOST) },
    /^port 80 is not published, because all networks .* are internal/,
  ],
  [
    { task: { runtime: CONTAINER, networks: [{ target: "bridge", aliases: ["db"] }] } },
    /^the alias db has no effect, because network bridge/,
  ],
  [{ task: { networks: [{ target: "shop", addresses: ["10.0.0.9"] }] } }, /^the static address 10.0.0.9 has no effect/],
  [
    { task: { networks: [{ target: "shop", driverAttachmentOpts: { speed: "1" } }] } },
    /^the driver option speed has no effect/,
  ],
  [
    { task: { runtime: withSysctls({ "net.ipv4.conf.all.arp_ignore": "1", "net.ipv4.conf.all.rp_filter": "1" }) } },
    /^the sysctl net.ipv4.conf.all.rp_filter has no effect; nodes keep it at 0/,
  ],
  [
    { task: { placement: { preferences: [spread("node.labels.zone"), spread("zone")] } } },
    /^the placement preference "zone" has no effect/,
  ],
  [
    {
      task: {
        resources: {
          limits: { generic: [{ resource: { $case: "discreteResourceSpec", value: { kind: "gpu", value: 1 } } }] },
        },
      },
    },
    /^a limit on generic resources has no effect/,
  ],
  [{ task: { runtime: CONTAINER, resources: { swapBytes: 0 } } }, /^a swap limit has no effect/],
  [{ task: { runtime: SIZED_BIND } }, /^the tmpfs options of mount \/a have no effect/],
  [
    { annotations: { name: "names", labels: { [ALGORITHM_LABEL]: "source-hash" } }, endpoint: { mode: DNSRR } },
    /^the algorithm source-hash has no effect/,
  ],
];

test("a setting whose absence does no harm is accepted, with one warning when it is new", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  await cluster.createNetwork("shop");
  await cluster.createNetwork("vault", { internal: true });
  const networks = cluster.manager.store.view((read) => read.all("network"));
  for (const [at, [service, text]] of WARNED.entries()) {
    const { id, spec } = await cluster.createService(processService(`s${at}`, 1, service));
    const [warning = "", ...more] = specWarnings(undefined, spec!, dependsOnNetworks(spec!) ? networks : []);
    t.regex(warning, text);
    t.deepEqual([...more, ...specWarnings(spec, spec!, networks)], [], String(text));
    await cluster.call(ControlService.removeService, { serviceId: id });
  }
});

test("tsctl warns of a setting that has no effect on the service's network", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  await cluster.createNetwork("vault", { internal: true });
  const flags = "--detach --name db --network vault --publish published=80,target=80,mode=host -- sleep 1";
  const { status, stderr } = await execute(["-s", cluster.socket, "service", "create", ...flags.split(" ")]);
  t.is(status, 0);
  t.regex(stderr, /port 80 is not published, because all networks of the service are internal/);
});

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

test("a service that an earlier release stored with a restriction without effect can be changed and rolled back", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const { store } = cluster.manager;
  const { id } = await cluster.createService(processService("old", 1));
  const stored = () => store.view((read) => read.get("service", id))!;
  await store.update((tx) => {
    tx.update("service", {
      ...tx.get("service", id)!,
      spec: processService("old", 1, { task: { runtime: IGNORED_PROFILE } }),
    });
  });
  for (const command of ["scale old=2", "update --security-opt seccomp=unconfined old", "rollback old"]) {
    const [verb, ...args] = command.split(" ");
    t.like(await execute(["-s", cluster.socket, "service", verb!, "--detach", ...args]), { status: 0 }, command);
  }
  t.is(containerOf(stored().spec?.task)?.privileges?.seccomp?.mode, 0);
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
