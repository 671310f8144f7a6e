/** Tests when a real manager lets the tasks of a service from an earlier release open free ports. */
import test, { type ExecutionContext } from "ava";
import type { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { FREE_PORT_SERVICES } from "../../../src/manager/free-ports.js";
import { PRIVATE_PORTS, privateKeysOf } from "../../../src/manager/private-ports.js";
import { getsFreePorts } from "../../../src/model/ports/free-ports.js";
import { TestCluster } from "../test-cluster.js";
import { database, FROM } from "./bed.js";

const replicas =
  (count: number) =>
  (spec: ServiceSpec): ServiceSpec => ({ ...spec, mode: { $case: "replicated", value: { replicas: count } } });
const forced = (spec: ServiceSpec): ServiceSpec => ({ ...spec, task: { ...spec.task!, forceUpdate: 1 } });

/** Returns a service without tasks, and without the records that earlier releases did not write. */
async function earlierService(
  t: ExecutionContext,
  image: string,
  labels: Record<string, string>,
  ports: readonly number[],
) {
  const cluster = await TestCluster.start(t, 1);
  const { id } = await cluster.createService(
    database(labels, ports, { task: { runtime: { $case: "container", value: { image } } } }, 0),
  );
  await cluster.manager.store.update((tx) => {
    FREE_PORT_SERVICES.remove(tx, id);
    PRIVATE_PORTS.remove(tx, id);
  });
  return { cluster, id };
}

test("scaling opens no port; a change of the tasks does, and a database's is private", async (t) => {
  const { cluster, id } = await earlierService(t, "postgres:17", {}, [0]);
  const privateKeys = () => cluster.manager.store.view((read) => privateKeysOf(read, id));
  await cluster.updateService(id, replicas(1));
  await cluster.untilRunning(id, 1);
  t.deepEqual([cluster.tasks(id).map(getsFreePorts), privateKeys()], [[false], []]);
  await cluster.updateService(id, forced);
  t.deepEqual(privateKeys(), [":5432/tcp"]);
  await cluster.until("a task may open the port", () => cluster.tasks(id).some(getsFreePorts));
});

test("a port that would open beside a list of other ports is refused, but the service can be scaled", async (t) => {
  const { cluster, id } = await earlierService(t, "nginx", { [FROM]: "192.0.2.7:8080" }, [0, 8080]);
  await cluster.updateService(id, replicas(1));
  await t.throwsAsync(cluster.updateService(id, forced), { message: /would be open to all clients/ });
});
