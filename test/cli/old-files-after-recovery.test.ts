/** Deploys files while a node has a newer version than the recovered state, against a real manager. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { Recovery } from "../../src/api/generated/tswarm/v1/recovery.js";
import { ProjectValue_Kind as Kind } from "../../src/api/generated/tswarm/v1/replaced_values.js";
import { systemClock } from "../../src/async/clock.js";
import { RECOVERIES, recoveryOf } from "../../src/manager/recovery-holds.js";
import { addExtension } from "../../src/manager/resource-records.js";
import { WITHOUT_HEARTBEATS } from "../manager/manager-group.js";
import { TestCluster } from "../manager/test-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { execute, expectStatus } from "./run.js";

test("files that match the recovered state do not end the hold of a service that was changed later", async (t) => {
  const cluster = await TestCluster.start(t, 1, { clock: systemClock, ...WITHOUT_HEARTBEATS });
  const { store } = cluster.manager;
  const file = join(temporaryDirectory(t), "compose.yaml");
  const write = (digit: string): void =>
    writeFileSync(file, `name: shop\nservices: { web: { image: "registry.test/app@sha256:${digit.repeat(64)}" } }`);
  const tsctl = (line: string, status = 0): Promise<string> =>
    expectStatus(t, cluster.socket, ["-f", file, ...line.split(" ")], status);
  write("a");
  await tsctl("up --no-wait");
  await store.update((tx) => {
    const held = { id: tx.all("service")[0]!.id, name: "shop_web", stack: "shop" };
    const services = [{ ...held, newerNodeIds: [tx.all("node")[0]!.id], hasNewerTasks: true }];
    addExtension(tx, RECOVERIES.kind);
    RECOVERIES.put(tx, Recovery.fromPartial({ services }));
  });

  t.regex(await tsctl("up --dry-run"), /your Compose files would undo newer settings .* will refuse to deploy them/);
  t.regex(
    await tsctl("up --no-wait", 1),
    /newer settings that service shop_web is running with.*recovery release shop_web/s,
  );
  t.regex(await tsctl("ps"), /shop has been on hold since/);
  t.regex(await tsctl("down", 1), /nothing was removed/);
  write("b");
  t.regex(await tsctl("up --no-wait"), /ends the hold on service shop_web/);
  await cluster.until("the hold has ended", () => store.view(recoveryOf) === undefined);
});

test("the newest files do not bring back a stored password from before its rotation", async (t) => {
  const cluster = await TestCluster.start(t, 1, { clock: systemClock, ...WITHOUT_HEARTBEATS });
  const { store } = cluster.manager;
  const file = join(temporaryDirectory(t), "compose.yaml");
  const write = (digit: string): void => {
    const image = `registry.test/app@sha256:${digit.repeat(64)}`;
    const services = { api: { image }, web: { image, environment: ["DB_PASSWORD=$PASSWORD"] } };
    writeFileSync(file, JSON.stringify({ name: "shop", services }));
  };
  const tsctl = (line: string, status = 0): Promise<string> => expectStatus(t, cluster.socket, line.split(" "), status);
  const specs = () => store.view((read) => read.all("service").map(({ spec }) => spec));
  const advice = async (): Promise<{ cause: string; command: string }> => {
    const { stdout } = await execute(["-s", cluster.socket, "why", "--format", "json"]);
    return JSON.parse(stdout).find(({ kind }: { kind: string }) => kind === "held-after-recovery");
  };
  write("a");
  await tsctl("env set -p shop PASSWORD=old");
  await tsctl(`-f ${file} up --no-wait`);
  await store.update((tx) => {
    const held = {
      id: tx.find("service", "name", "shop_web")[0]!.id,
      name: "shop_web",
      stack: "shop",
      isOfProject: true,
    };
    const newerValues = [{ kind: Kind.ENVIRONMENT, name: "DB_PASSWORD" }];
    const services = [{ ...held, newerNodeIds: [tx.all("node")[0]!.id], hasNewerTasks: true, newerValues }];
    addExtension(tx, RECOVERIES.kind);
    RECOVERIES.put(tx, Recovery.fromPartial({ services, beganMs: Math.ceil(store.clock.now()) }));
  });
  const before = specs();

  write("b");
  const first = await advice();
  t.is(first.command, "tsctl env ls -p shop");
  t.regex(first.cause, /"tsctl env set -p shop NAME", since the tasks run with newer values of DB_PASSWORD/);
  t.regex(await tsctl(`-f ${file} up --no-wait`, 1), /newer value of DB_PASSWORD.*tsctl env set/s);
  t.deepEqual(specs(), before);

  await tsctl("env set -p shop PASSWORD=new");
  t.is((await advice()).command, "tsctl up -p shop");
  await tsctl(`-f ${file} up --no-wait`);
  await cluster.until("the hold has ended", () => store.view(recoveryOf) === undefined);
});
