import test from "ava";
import type { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { rolledBack, updated } from "../../../src/manager/control/service-revision.js";
import { Compactor } from "../../../src/manager/features/monitoring/history/compactor.js";
import { historyRecorder } from "../../../src/manager/features/monitoring/history/recorder.js";
import { REVISIONS, revisionsOf } from "../../../src/manager/features/monitoring/history/revision-records.js";
import { MAX_REVISIONS } from "../../../src/manager/features/monitoring/history/revisions.js";
import { FEATURES } from "../../../src/manager/features.js";
import { containerOf } from "../../../src/model/workload.js";
import { ALICE, change, RecordedStore, webSpec } from "./recorded-store.js";

const update = (world: RecordedStore, spec: ServiceSpec) =>
  world.write((tx) => change(tx, "service", "s1", (service) => updated(service, spec)), ALICE);
const image = (tag: number) => webSpec({ image: `web:${tag}` });
const kept = ({ store }: RecordedStore) => store.view((read) => revisionsOf(read, read.get("service", "s1")!));
const records = ({ store }: RecordedStore) => store.view((read) => REVISIONS.all(read)).length;
const listed = (world: RecordedStore) =>
  kept(world).map(({ revision: { number, spec, author, changes, note } }) =>
    [number, containerOf(spec?.task)?.image, author?.name, ...changes.map(({ field }) => field), note]
      .filter((word) => word)
      .join(" "),
  );
/** Stands for one of Docker's leaders. */
const stopRecording = ({ store }: RecordedStore) => store.record(() => {});

test("specifications that another leader has written become revisions without an author", async (t) => {
  const world = await RecordedStore.start(t);
  t.deepEqual(listed(world), ["1 web:1"]);
  stopRecording(world);
  await update(world, image(2));
  t.deepEqual(listed(world), ["1 web:1", "2 web:2 image"]);
  world.store.record(historyRecorder((line) => t.fail(line), FEATURES));
  await update(world, image(3));
  stopRecording(world);
  for (const tag of [4, 5, 6]) await update(world, image(tag));
  t.deepEqual(listed(world), ["1 web:1", "2 web:2 image", "3 web:3 alice image", "4 web:5 image", "5 web:6 image"]);
});

test("a rollback is a revision, and the same specification or new credentials are none", async (t) => {
  const world = await RecordedStore.start(t);
  await update(world, image(2));
  await world.write((tx) => change(tx, "service", "s1", (one) => rolledBack(one, one.previousSpec!, 0)), ALICE);
  await update(world, image(1));
  const [event] = await update(world, webSpec({ pullOptions: { registryAuth: "registry-password" } }));
  t.is(event?.message, "service web updated: registry-auth");
  t.deepEqual(listed(world), ["1 web:1", "2 web:2 alice image", "3 web:1 alice image rollback"]);
  t.deepEqual(kept(world).at(-1)?.specVersion, world.store.view((read) => read.get("service", "s1"))?.specVersion);
  t.notRegex(world.stored.join(), /registry-password/);
});

test("revisions are limited, and those that only scale go first", async (t) => {
  const world = await RecordedStore.start(t);
  await update(world, image(2));
  for (let replicas = 2; replicas < 50; replicas++) await update(world, webSpec({ image: "web:2" }, replicas));
  t.deepEqual(listed(world).slice(0, 3), ["1 web:1", "2 web:2 alice image", "33 web:2 alice replicas"]);
  for (let tag = 3; tag < 33; tag++) await update(world, image(tag));
  t.deepEqual(
    kept(world).map(({ revision }) => revision.number),
    Array.from({ length: MAX_REVISIONS }, (_, at) => 61 + at),
  );
  t.is(records(world), MAX_REVISIONS);
});

test("forced restarts push out no image", async (t) => {
  const world = await RecordedStore.start(t);
  const spec = image(2);
  for (let forceUpdate = 0; forceUpdate < 2 * MAX_REVISIONS; forceUpdate++) {
    await update(world, { ...spec, task: { ...spec.task!, forceUpdate } });
  }
  t.deepEqual(listed(world).slice(0, 3), ["1 web:1", "2 web:2 alice image", "24 web:2 alice force"]);
});

test("a specification that is too large to keep is a revision while the service has it", async (t) => {
  const world = await RecordedStore.start(t);
  const [event] = await update(world, webSpec({ env: [`PASSWORD=${"x".repeat(70_000)}`] }));
  t.is(event?.author, ALICE);
  t.deepEqual(listed(world), ["1 web:1", "2 web:1 env PASSWORD"]);
  t.is(records(world), 1);
});

for (const isRecorded of [true, false]) {
  test(`revisions are removed with their service${isRecorded ? "" : ", or by the next leader"}`, async (t) => {
    const world = await RecordedStore.start(t);
    await update(world, image(2));
    if (!isRecorded) stopRecording(world);
    await world.write((tx) => tx.remove("service", "s1"));
    t.is(records(world), isRecorded ? 0 : 2);
    const compactor = new Compactor(world.store);
    world.store.view((read) => compactor.begin(read));
    await compactor.reconcile();
    t.is(records(world), 0);
  });
}
