/** Runs a leader's loops on the objects that were recorded from Docker Engine 29.7.2. */
import test from "ava";
import { readDockerStore } from "../../../src/migrate/docker-state/store.js";
import { VolumeWorld } from "../../manager/volumes/volume-world.js";
import { unpack } from "./recorded-folders.js";

test("neither a takeover nor a new version of each service changes a task, an address or a port", async (t) => {
  const { objects } = await readDockerStore(unpack(t, "plain"));
  const world = await VolumeWorld.of(t, [], false);
  const { store } = world;
  for (const { id } of objects.node) world.silent.add(id);
  await store.update((tx) => {
    for (const kind of ["cluster", "node", "network", "secret", "config", "service", "task"] as const) {
      for (const object of objects[kind]) tx.create(kind, object);
    }
  });
  const allocations = () =>
    store.view((read) => ({
      tasks: read.all("task"),
      nodes: read.all("node").map(({ attachments }) => attachments.flatMap(({ addresses }) => addresses)),
      networks: read.all("network").map(({ ipam, driverState }) => [ipam?.configs, driverState]),
      services: read
        .all("service")
        .map(({ endpoint, updateStatus }) => [
          endpoint?.ports ?? [],
          endpoint?.virtualIps.filter(({ addr }) => addr !== "") ?? [],
          updateStatus,
        ]),
    }));
  const before = allocations();
  await world.beginTerm();
  await store.update((tx) => {
    for (const service of tx.all("service")) tx.update("service", { ...service, specVersion: { index: 1000 } });
  });
  await world.pass(1000);
  t.deepEqual(allocations(), before);
  t.like(world.pin("shop_data"), { nodeName: "h1", hasData: true });
  t.deepEqual(world.logged, []);
});
