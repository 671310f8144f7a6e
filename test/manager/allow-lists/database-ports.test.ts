/** Tests when a real manager begins the default for a database's ports, and whom its nodes are then to admit. */

import test from "ava";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { ConfigSpec, type ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { DatabasePortsService } from "../../../src/api/generated/tswarm/v1/database_ports.js";
import { openDatabaseProblems } from "../../../src/diagnosis/services/open-databases.js";
import { privatePortsOnReturn } from "../../../src/manager/features/networks/allow-lists/database-ports.js";
import { PRIVATE_PORTS } from "../../../src/manager/private-ports.js";
import { ADDRESSES_LABEL } from "../../../src/model/labels/node-labels.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import { allowListOf, allowsClient } from "../../../src/model/network/allow-lists.js";
import { listWarnings } from "../../../src/model/network/listed-ports.js";
import { TAKEOVER_LABEL } from "../../../src/model/stacks/takeover-record.js";
import { startsDatabase } from "../../../src/model/volumes/database-programs.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { OPENING_ROLLBACK } from "../opening-rollback.js";
import { TestCluster } from "../test-cluster.js";
import { database, FROM, report, WITHOUT_NFTABLES } from "./bed.js";

const [STRANGER, LAN] = ["198.51.100.9", "192.168.1.20"];

function server(labels: Record<string, string>, ports: readonly number[], image = "postgres:17"): ServiceSpec {
  return database(labels, ports, { task: { runtime: { $case: "container", value: { image } } } });
}

/** Waits until all tasks that a node has of the service admit a client at exactly some of the ports. */
function untilAdmitted(cluster: TestCluster, client: string, wanted: Record<number, boolean>): Promise<void> {
  return cluster.until(`${client} is admitted at ${JSON.stringify(wanted)}`, () => {
    const tasks = [...cluster.agents[0]!.tasks.values()].filter(
      ({ desiredState }) => desiredState === TaskState.RUNNING,
    );
    const lists = tasks.map(({ serviceAnnotations }) => allowListOf(FROM, serviceAnnotations?.labels));
    const fits = ([port, admits]: [string, boolean]) =>
      lists.every((list) => allowsClient(list, { protocol: "tcp", port: Number(port) }, client) === admits);
    return lists.length > 0 && Object.entries(wanted).every(fits);
  });
}

async function objectsOf({ manager }: TestCluster) {
  await manager.idle();
  return manager.store.view((read) => ({ services: read.all("service"), tasks: read.all("task") }));
}

async function reported(cluster: TestCluster): Promise<readonly string[]> {
  const { ports: openDatabases } = await cluster.call(DatabasePortsService.listOpen, {});
  return openDatabaseProblems(snapshotOf({ ...(await objectsOf(cluster)), openDatabases })).map(
    ({ summary }) => summary,
  );
}

for (const [title, spec, stranger, lan] of [
  ["a database", server({}, [5432]), { 5432: false }, { 5432: true }],
  ["another program", server({}, [5432], "nginx"), { 5432: true }, { 5432: true }],
  ["an entry for the port", server({ [FROM]: STRANGER }, [5432]), { 5432: true }, { 5432: false }],
  [
    "an entry for another port",
    server({ [FROM]: `${STRANGER}:5433` }, [5432, 5433]),
    { 5432: false, 5433: true },
    { 5432: true, 5433: false },
  ],
  [
    "a number that the node chooses",
    server({ [FROM]: `${STRANGER}:5433` }, [0, 5433]),
    { 40000: false, 5433: true },
    { 40000: true, 5433: false },
  ],
  ["an address", server({ "tswarm.publish-on": "203.0.113.5:5432" }, [5432]), { 5432: true }, { 5432: true }],
  ["all addresses", server({ "tswarm.publish-on": "0.0.0.0/0:5432" }, [5432]), { 5432: false }, { 5432: true }],
] as const) {
  test(`the clients of a new port: ${title}`, async (t) => {
    const cluster = await TestCluster.start(t, 1);
    const { id } = await cluster.createService(spec);
    await cluster.untilRunning(id, 1);
    await untilAdmitted(cluster, STRANGER, stranger);
    await untilAdmitted(cluster, LAN, lan);
    t.deepEqual(await reported(cluster), []);
    t.deepEqual((await objectsOf(cluster)).services[0]!.spec!.annotations!.labels, spec.annotations!.labels);
  });
}

for (const [entrypoint, args, env, isDatabase] of [
  [["docker-entrypoint.sh"], ["postgres"], [], true],
  [["docker-entrypoint.sh"], ["/bin/sh", "-c", "redis-server --appendonly yes"], [], true],
  [["docker-entrypoint.sh"], ["--skip-name-resolve"], ["MYSQL_MAJOR=8.4"], true],
  [["/prepare.sh"], ["mongod"], [], true],
  [["/usr/local/bin/etcd"], [], [], true],
  [["docker-entrypoint.sh"], ["--inspect"], ["NODE_VERSION=26.0.0"], false],
  [["docker-entrypoint.sh"], ["nginx", "-g", "daemon off;"], ["PG_MAJOR=15"], false],
  [["docker-entrypoint.sh"], ["redis-server", "/etc/sentinel.conf", "--sentinel"], ["REDIS_VERSION=7.4.0"], false],
  [["psql"], ["postgres"], ["PG_MAJOR=15"], false],
  [["/backup.sh"], ["postgres"], ["PG_MAJOR=15"], false],
  [["/entrypoint.sh"], [], ["PG_MAJOR=15"], false],
  [[], [], [], false],
] as const) {
  test(`an image that runs "${[...entrypoint, ...args].join(" ")}" is ${isDatabase ? "a" : "no"} database`, (t) => {
    t.is(startsDatabase({ entrypoint, args, env }), isDatabase);
  });
}

test("the default follows the nodes' addresses, outlasts changes, and goes with its service", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const { id } = await cluster.createService(server({}, [5432]));
  await cluster.untilRunning(id, 1);
  await report(cluster, 1, { ...AGENT_LABELS, [ADDRESSES_LABEL]: "eth0=203.0.113.5/24" });
  await untilAdmitted(cluster, "203.0.113.5", { 5432: true });
  await cluster.updateService(id, () => server({ [FROM]: STRANGER }, [5432]));
  await untilAdmitted(cluster, STRANGER, { 5432: true });
  const { meta } = (await objectsOf(cluster)).services[0]!;
  const request = { serviceId: id, serviceVersion: meta!.version, ...OPENING_ROLLBACK };
  await cluster.call(ControlService.updateService, request);
  await untilAdmitted(cluster, STRANGER, { 5432: false });

  const host = { ...(await objectsOf(cluster)), worker: undefined, servicesElsewhere: [] };
  const remarks = privatePortsOnReturn({ ...host, ingress: undefined, backups: undefined, pinOf: () => undefined });
  t.like([...remarks], [{ subject: "service db", isRefusal: true }]);
  await cluster.call(ControlService.removeService, { serviceId: id });
  t.is(cluster.manager.store.view((read) => PRIVATE_PORTS.all(read)).length, 0);
});

test("a port that a takeover finds stays open and is reported, and one that is added later is private", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const annotations = { name: "shop.takeover", labels: { [TAKEOVER_LABEL]: JSON.stringify({ nodeId: "n" }) } };
  await cluster.call(ControlService.createConfig, {
    spec: ConfigSpec.fromPartial({ annotations, data: Buffer.from("-") }),
  });
  const labels = { [STACK_LABEL]: "shop" };
  const { id } = await cluster.createService(server(labels, [5432]));
  await cluster.untilRunning(id, 1);
  await untilAdmitted(cluster, STRANGER, { 5432: true });
  t.deepEqual(await reported(cluster), ["the database admits clients from every address on port 5432/tcp"]);
  await cluster.updateService(id, () => server(labels, [5432, 5433], "postgres:17.1"));
  await untilAdmitted(cluster, STRANGER, { 5432: true, 5433: false });
  await cluster.updateService(id, (spec) => ({ ...spec, mode: { $case: "replicated", value: { replicas: 0 } } }));
  await cluster.until(
    "the service has no task",
    () => cluster.manager.store.view((read) => read.all("task")).length === 0,
  );
  t.deepEqual(await reported(cluster), ["the database admits clients from every address on port 5432/tcp"]);
});

test("a port that is added beside a list of other ports gets the default, and no warning calls it open", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  const [one, two] = [[5433], [5432, 5433]].map((ports) => server({ [FROM]: `${STRANGER}:5433` }, ports));
  const { id } = await cluster.createService(one!);
  await cluster.updateService(id, () => two!);
  await untilAdmitted(cluster, STRANGER, { 5432: false, 5433: true });
  t.deepEqual(listWarnings(one, two!), []);
  t.deepEqual(listWarnings(one, server({}, [5433])), [
    `label ${FROM} is removed from the service: port 5433/tcp opens to more clients`,
  ]);
});

test("a new port is refused while a node cannot enforce the default", async (t) => {
  const cluster = await TestCluster.start(t, 1);
  await report(cluster, 1, WITHOUT_NFTABLES);
  await t.throwsAsync(cluster.createService(server({}, [5432])), { message: /cannot enforce without nf_tables/ });
  await t.notThrowsAsync(cluster.createService(server({ "tswarm.publish-on": "127.0.0.1:5432" }, [5432])));
});
