/** Tests that clean-ups spare what releases need, and what a rollback does after a removal by name. */

import test, { type ExecutionContext } from "ava";
import { TaskState } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { ReleasesService } from "../../src/api/generated/tswarm/v1/releases.js";
import { PINS } from "../../src/manager/features/storage/volumes/records.js";
import { isOnNode } from "../../src/manager/task-rules/task-life.js";
import { EXISTING_VOLUMES_LABEL } from "../../src/model/labels/task-label.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { volumeUses } from "../../src/model/volumes/volume-use.js";
import { startApi } from "../engine-api/swarm/api-user.js";
import { pair, startReleasedShop } from "./released-shop.js";
import { serveVolumes } from "./serve-volumes.js";

const REFUSAL = /would start on an empty volume, because no node has volume shop_data of .* --allow-empty-volumes\n$/;

/** Deploys a release with a volume, and then one without. */
async function withDroppedVolume(t: ExecutionContext, next: object = pair(2)) {
  const shop = await startReleasedShop(t);
  const { cluster, deploy } = shop;
  const { store } = cluster.manager;
  const disk = new Set(["shop_data"]);
  serveVolumes(t, cluster, disk);
  const users = () =>
    store.view((read) => read.all("task")).filter((task) => isOnNode(task) && volumeUses(task).length > 0);
  await deploy(pair(1, { volumes: ["data:/data"] }));
  await cluster.untilRunning(shop.service("web").id, 1);
  await cluster.until("the volume is pinned", () => store.view((read) => !!PINS.get(read, "shop_data")?.hasData));
  await deploy(next, "-d --prune");
  await cluster.until("the volume is unused", () => users().length === 0);
  return { ...shop, disk, users };
}

test("the volume of a release is not dangling, and its removal by name is in the history", async (t) => {
  const { cluster, succeed, tsctl, images } = await withDroppedVolume(t, { worker: pair(2).worker });
  t.is((await succeed("volume ls -q -f dangling=true")).stdout, "");
  await succeed("stack rollback --dry-run shop");
  await succeed("volume rm shop_data");
  t.regex((await succeed("events --until 0s")).stdout, /volume shop_data is gone, which ends release 1 of shop/);
  t.is((await succeed("stack history shop")).stderr, "release 1 has lost its data: volume shop_data was removed\n");
  t.regex(oneLine((await tsctl("stack rollback -d --yes shop")).stderr), REFUSAL);
  t.deepEqual(images(), ["worker:2"]);
  // A client that has not asked for the plan is refused too.
  const request = { stack: "shop", number: 1, name: "shop_web", serviceVersion: undefined };
  await t.throwsAsync(cluster.call(ReleasesService.restoreService, request), { message: /an empty volume/ });
  await succeed("stack rollback -d --yes --allow-empty-volumes shop");
  t.deepEqual(images(), ["web:1", "worker:1"]);
});

test("a failed update pauses instead of rolling back to a volume that was removed", async (t) => {
  const deploy = { update_config: { failure_action: "rollback", monitor: "1m" } };
  const { cluster, succeed, service } = await withDroppedVolume(t, pair(2, { deploy }));
  const [task] = await cluster.untilRunning(service("web").id, 1);
  await succeed("volume rm shop_data");
  await cluster.agents[0]!.report(task!.id, TaskState.FAILED);
  const message = () => service("web").updateStatus?.message ?? "";
  await cluster.until("the update ends", () => /paused|roll/.test(message()));
  t.regex(message(), /it is not rolled back, because the previous version's volume shop_data was removed/);
});

for (const command of [
  "stack rollback -d --yes shop",
  "service rollback -d shop_web",
  "service rollback -d --to 1 shop_web",
]) {
  test(`after a prune at the engine's own socket, "${command}" starts empty only when asked to`, async (t) => {
    const { cluster, succeed, tsctl, images, disk, users } = await withDroppedVolume(t);
    disk.clear();
    const { stderr } = await tsctl(command);
    t.regex(oneLine(stderr), REFUSAL);
    t.notRegex(stderr, /warning/, "nothing is said of a rollback that does not take place");
    t.deepEqual(images(), ["web:2", "worker:2"]);
    await cluster.pass(10_000);
    await succeed(`${command} --allow-empty-volumes`);
    await cluster.until("a task has the volume", () => users().length > 0);
    t.is(users()[0]!.annotations?.labels[EXISTING_VOLUMES_LABEL], undefined, "its node may create the volume");
  });
}

test("prunes spare the networks and route secrets of releases, and a removal by name names them", async (t) => {
  const { cluster, user } = await startApi(t, 1);
  const { deploy, succeed } = await startReleasedShop(t, cluster);
  const labels = { "tswarm.http.host": "a.test", "tswarm.http.port": "80", "tswarm.http.basic-auth": "secret:key" };
  const web = { networks: ["back"], deploy: { labels, replicas: 0 } };
  for (const version of [1, 2]) await deploy(pair(version, web), "-d", `ann:$2y$05$${"a".repeat(53)}`);
  await deploy({ worker: pair(3).worker }, "-d --prune");
  await cluster.createNetwork("junk");
  t.deepEqual((await user.ask("POST /networks/prune")).body as object, { NetworksDeleted: ["junk"] });
  await succeed("stack rollback --dry-run shop");
  await succeed("secret rm shop_key");
  t.regex((await succeed("stack history shop")).stderr, /^release 2 cannot be restored: the secret key of/m);
  t.is((await user.ask("DELETE /networks/shop_back")).status, 204);
  const { stdout } = await succeed("events --until 0s");
  for (const object of ["secret shop_key", "network shop_back"])
    t.true(stdout.includes(`${object} removed, which ends releases 1, 2 of shop`), stdout);
});
