import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { takeSnapshot } from "../../../src/client/cluster-snapshot.js";
import { openConnection } from "../../../src/client/connection.js";
import { ClusterMirror } from "../../../src/client/mirror/cluster-mirror.js";
import { addExtension } from "../../../src/manager/resource-records.js";
import { newPin, PINS } from "../../../src/manager/volumes/records.js";
import { nodeId, processService, TestCluster } from "../../manager/test-cluster.js";

function mirrorOf(t: ExecutionContext, path: string) {
  const connection = openConnection({ kind: "unix", path }, { timeoutMs: 120_000 });
  const mirror = new ClusterMirror(connection);
  const stopped = new AbortController();
  const running = mirror.run(stopped.signal);
  t.teardown(async () => {
    stopped.abort();
    connection.close();
    await running;
  });
  const isCurrent = async () => {
    const { nodes, services, tasks, networks, pins } = await takeSnapshot(connection);
    return isDeepStrictEqual({ ...mirror.snapshot, nodes, services, tasks, networks, pins }, mirror.snapshot);
  };
  return { mirror, isCurrent };
}

test("a mirror that begins while the cluster changes misses nothing, and follows pins", async (t) => {
  const cluster = await TestCluster.start(t, 2);
  const { id: steadyId } = await cluster.createService(processService("steady", 0));
  const { mirror, isCurrent } = mirrorOf(t, cluster.socket);
  for (let round = 0; round < 10; round++) {
    const { id: serviceId } = await cluster.createService(processService(`web${round}`, 2));
    if (round % 2 === 0) await cluster.call(ControlService.removeService, { serviceId });
  }
  await cluster.manager.idle();
  await until("the mirror is current", isCurrent, { intervalMs: 100 });
  const steady = mirror.snapshot!.services.get(steadyId);
  await cluster.manager.store.update((tx) => {
    addExtension(tx, PINS.kind);
    PINS.put(tx, { ...newPin("data"), nodeId: nodeId(1), hasData: true });
  });
  await until("the pin is known", () => mirror.snapshot?.pins?.pins[0]?.name === "data");
  t.is(mirror.snapshot!.services.size, 6);
  t.is(mirror.snapshot!.services.get(steadyId), steady);
});

test("a mirror says that its manager is frozen, and catches up afterwards", async (t) => {
  const cluster = await TestCluster.start(t, 0);
  const path = join(cluster.dir, "relay.sock");
  const sockets: Socket[] = [];
  const relay = createServer((client) => {
    const manager = connect(cluster.socket);
    for (const [from, to] of [
      [client, manager],
      [manager, client],
    ] as const) {
      sockets.push(
        from
          .on("data", (bytes) => to.write(bytes))
          .on("error", () => undefined)
          .on("close", () => to.destroy()),
      );
    }
  }).listen(path);
  t.teardown(() => void relay.close());
  await once(relay, "listening");
  const { mirror } = mirrorOf(t, path);
  await until("the mirror is live", () => mirror.snapshot !== undefined && mirror.stale === "");
  for (const socket of sockets) socket.pause();
  const { id } = await cluster.createService(processService("web", 0));
  await until("the mirror is stale", () => mirror.stale !== "");
  t.regex(mirror.stale, /^the manager at .* does not answer: it is frozen/);
  for (const socket of sockets) socket.resume();
  await until("the mirror has caught up", () => mirror.stale === "" && mirror.snapshot!.services.has(id));
});
