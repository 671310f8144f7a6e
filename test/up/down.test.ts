/** Tests what `down` keeps and `stack rm` removes, against a real manager. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { ControlService } from "../../src/api/generated/docker/swarmkit/v1/control.js";
import { systemClock } from "../../src/async/clock.js";
import { orphanedReleases } from "../../src/manager/features/monitoring/history/releases.js";
import { PINS } from "../../src/manager/features/storage/volumes/records.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { containerOf } from "../../src/model/workload.js";
import { expectStatus } from "../cli/run.js";
import { serveVolumes } from "../cli/serve-volumes.js";
import { WITHOUT_HEARTBEATS } from "../manager/manager-group.js";
import { TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";

async function start(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 1, { clock: systemClock, ...WITHOUT_HEARTBEATS });
  const { store } = cluster.manager;
  const disk = new Set<string>();
  serveVolumes(t, cluster, disk);
  const folder = temporaryDirectory(t);
  const [file, key] = [join(folder, "compose.yaml"), join(folder, "key")];
  const run = async (words: string, status = 0): Promise<string> =>
    expectStatus(t, cluster.socket, words.split(" "), status, { COMPOSE_FILE: file });
  const up = (db: object, flags = "", status = 0): Promise<string> => {
    const project = { name: "shop", services: { db }, secrets: { key: { file: "./key" } }, volumes: { data: {} } };
    writeFileSync(file, JSON.stringify(project));
    return run(`up --resolve-image never --no-wait ${flags}`.trim(), status);
  };
  const secrets = () => store.view((read) => read.all("secret"));
  const task = () => store.view((read) => read.all("service"))[0]!.spec!.task!;
  return { cluster, store, disk, key, run, up, secrets, task };
}

test("after down, up finds the secret that was in use, and a rollback returns to an earlier release", async (t) => {
  const { store, key, run, up, task } = await start(t);
  const state = (): string[] => [containerOf(task())!.image, containerOf(task())!.secrets[0]!.secretName];
  for (const version of ["a", "b"]) {
    writeFileSync(key, version);
    await up({ image: version, secrets: ["key"] });
  }
  await run("stack rollback --restore-values --detach --yes --to 1 shop");
  rmSync(key);
  t.notRegex(await run("down"), /secret/);
  t.deepEqual(store.view(orphanedReleases), []);
  t.is(await run("stack history -q shop"), "1\n2\n3\n");
  t.regex(oneLine(await run("down")), /shop is down already/);
  t.regex(oneLine(await run("stack rollback --restore-values --detach --yes --to 2 shop", 1)), /the project is down/);

  await up({ image: "c", secrets: ["key"] });
  t.deepEqual(state(), ["c:latest", "shop_key"]);
  const { networks } = task();
  await run("stack rollback --restore-values --detach --yes --to 2 shop");
  t.deepEqual([state(), task().networks], [["b:latest", "shop_key.2"], networks]);
});

for (const how of ["stack rm", "stack rm after down", "stack rm after down and up", "Docker's stack rm after down"]) {
  test(`${how} removes the secrets and the releases`, async (t) => {
    const { cluster, key, run, up, secrets } = await start(t);
    writeFileSync(key, "a");
    await up({ image: "a", secrets: ["key"] });
    if (how.includes("down")) await run("down");
    if (how.endsWith("up")) await up({ image: "a", secrets: ["key"] });
    t.is(secrets().length, 1);
    if (how.startsWith("Docker"))
      await cluster.connect(t).call(ControlService.removeSecret, { secretId: secrets()[0]!.id });
    else await run("stack rm shop");
    t.deepEqual(secrets(), []);
    t.regex(await run("stack history shop", 1), /no such stack/);
  });
}

test("stack rm removes the releases of a project of which down has left nothing else", async (t) => {
  const { run, up } = await start(t);
  await up({ image: "a" });
  await run("down");
  await run("stack rm shop");
  t.regex(await run("stack history shop", 1), /no such stack/);
});

for (const isByName of [false, true]) {
  test(`a volume that was ${isByName ? "removed by name does not stop" : "lost stops"} up`, async (t) => {
    const { cluster, store, disk, run, up } = await start(t);
    const db = { image: "a", volumes: ["data:/data"] };
    await up(db);
    await cluster.until("the volume is used", () => store.view((read) => !!PINS.get(read, "shop_data")?.hasData));
    disk.add("shop_data");
    await run("down");
    if (isByName) await run("volume rm shop_data");
    else {
      disk.clear();
      t.regex(oneLine(await up(db, "", 1)), /volume shop_data has had data, but is gone.* --allow-empty-volumes/);
      t.deepEqual(
        store.view((read) => read.all("service")),
        [],
      );
    }
    await up(db, isByName ? "" : "--allow-empty-volumes");
    t.is(store.view((read) => read.all("service")).length, 1);
  });
}
