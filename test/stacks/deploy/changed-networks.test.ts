/** Tests what deployments on a real manager make of networks whose files change, and of published ports on internal networks. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { openInternalProblems } from "../../../src/diagnosis/services/open-internal-networks.js";
import { INTERNAL_SERVICES } from "../../../src/manager/internal-services.js";
import { encryptionOf } from "../../../src/model/encryption/network-encryption.js";
import { hasClosedDns } from "../../../src/model/network/internal-dns.js";
import { answersOnly } from "../../../src/model/network/internal-tasks.js";
import { FOLLOWED_NETWORKS } from "../../../src/model/network/replaced-networks.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { execute } from "../../cli/run.js";
import { app, startShop } from "../../manager/deployments/shop.js";
import { TestCluster } from "../../manager/test-cluster.js";
import { temporaryDirectory } from "../../temporary-directory.js";

const INTERNAL = "internal: true";

async function start(t: ExecutionContext) {
  const cluster = await TestCluster.start(t, 1);
  const { store } = cluster.manager;
  const path = join(temporaryDirectory(t), "compose.yaml");
  const tsctl = async (...words: readonly string[]) => {
    const { status, stdout, stderr } = await execute(["-s", cluster.socket, ...words]);
    await cluster.manager.idle();
    return { status, text: oneLine(stdout + stderr) };
  };
  const write = (network: string, web: string) =>
    writeFileSync(path, `services: { web: { ${web} }, api: { image: a } }\nnetworks: { default: { ${network} } }`);
  const own = ["--resolve-image", "never", "-c", path];
  const find = (kind: "network" | "service", name: string) =>
    store.view((read) => read.find(kind, "name", name)[0]!.id);
  return {
    cluster,
    store,
    tsctl,
    deploy(network: string, web = "image: a", ...flags: readonly string[]) {
      write(network, web);
      return tsctl("stack", "deploy", "--detach", ...own, ...flags, "shop");
    },
    up(network: string, ...flags: readonly string[]) {
      write(network, "image: a");
      return tsctl("up", "--no-wait", "--resolve-image", "never", "-f", path, "-p", "shop", ...flags);
    },
    diff(network: string) {
      write(network, "image: a");
      return tsctl("stack", "diff", ...own, "shop");
    },
    /** Returns the network of that name, after checking that both services are on it. */
    network() {
      const network = store.view((read) => read.get("network", find("network", "shop_default"))!);
      t.is(store.view((read) => read.find("service", "network", network.id)).length, 2);
      return network;
    },
  };
}

test("a changed internal or encryption replaces the network, in both directions", async (t) => {
  const { deploy, diff, network } = await start(t);
  await deploy("");
  t.regex((await diff(INTERNAL)).text, /^replace network shop_default, because "internal" becomes true/);
  for (const [file, internal, encryption] of [
    [INTERNAL, true, undefined],
    ["", false, undefined],
    ["driver_opts: { encrypted: 'true' }", false, "ipsec"],
    ["", false, undefined],
  ] as const) {
    const { status, text } = await deploy(file);
    t.is(status, 0, text);
    const { spec } = network();
    t.deepEqual([spec!.internal, encryptionOf(spec!.driverConfig?.options)], [internal, encryption]);
    t.regex((await diff(file)).text, /^nothing to change/);
  }
});

test("other settings get a warning, and its remedy applies them", async (t) => {
  const { deploy, network } = await start(t);
  await deploy("");
  const file = "ipam: { config: [{ subnet: 10.77.0.0/24 }] }";
  t.regex((await deploy(file)).text, /"subnets" is none .*--apply-ignored-keys.*\nnothing was changed/);
  t.is((await deploy(file, undefined, "--apply-ignored-keys")).status, 0);
  t.is(network().ipam?.configs[0]?.subnet, "10.77.0.0/24");
  const refused = await deploy(`${INTERNAL}, ${file}`);
  t.is(refused.status, 1);
  t.regex(refused.text, /nothing was changed: .*change or remove the subnet/);
  t.is((await deploy(INTERNAL)).status, 0);
  t.true(network().spec!.internal);
});

test("a network is not replaced while a service would stay behind", async (t) => {
  const { deploy, network, tsctl } = await start(t);
  await deploy("");
  const { id } = network();
  const flags = ["--detach", "--no-resolve-image", "--name", "other", "--network", "shop_default"];
  t.is((await tsctl("service", "create", ...flags, "--image", "a")).status, 0);
  const refused = await deploy(INTERNAL);
  t.is(refused.status, 1);
  t.regex(refused.text, /nothing was changed: .*separate the stack from other/);
  await tsctl("service", "update", "--detach", "--network-rm", "shop_default", "other");
  t.is(network().id, id);
  t.is((await deploy(INTERNAL)).status, 0);
  t.true(network().spec!.internal);
});

test("an older network is replaced only on request, and holds up no new image", async (t) => {
  const { deploy, network, store } = await start(t);
  await deploy("");
  await store.update((tx) => tx.remove("extension", FOLLOWED_NETWORKS));
  const refused = await deploy(INTERNAL);
  t.is(refused.status, 1);
  t.regex(refused.text, /nothing was changed: .*"internal" is false .*--apply-ignored-keys/);
  const hotfix = await deploy(INTERNAL, "image: b");
  t.is(hotfix.status, 0);
  t.regex(hotfix.text, /warning: network shop_default is not changed/);
  t.false(network().spec!.internal);
  t.is((await deploy(INTERNAL, "image: b", "--apply-ignored-keys")).status, 0);
  t.true(network().spec!.internal);
});

test("up takes the flag that its refusal of an older network names", async (t) => {
  const { up, network, store } = await start(t);
  t.like(await up(""), { status: 0 });
  await store.update((tx) => tx.remove("extension", FOLLOWED_NETWORKS));
  t.regex((await up(INTERNAL)).text, /nothing was changed: .*--apply-ignored-keys/);
  const { status, text } = await up(INTERNAL, "--apply-ignored-keys");
  t.is(status, 0, text);
  t.true(network().spec!.internal);
});

test("a published port lets only an older service out of internal networks, until its ports change", async (t) => {
  const { cluster, deploy, store, tsctl } = await start(t);
  const expect = async (isKept: boolean) => {
    await cluster.until(`the task ${isKept ? "only answers" : "has a way out"}`, () => {
      const objects = store.view((read) => ({
        services: read.all("service"),
        tasks: read.all("task"),
        networks: read.all("network"),
      }));
      const { id, specVersion } = objects.services.find(({ spec }) => spec?.annotations?.name === "shop_web")!;
      const tasks = objects.tasks.filter((one) => one.serviceId === id && one.desiredState === TaskState.RUNNING);
      const [task] = tasks;
      if (tasks.length !== 1 || task!.specVersion?.index !== specVersion?.index) return false;
      if (task!.status?.state !== TaskState.RUNNING) return false;
      const isReported = openInternalProblems(snapshotOf(objects)).length > 0;
      t.deepEqual([answersOnly(task!), hasClosedDns(task!), isReported], [isKept, isKept, !isKept]);
      return true;
    });
  };
  const update = (...flags: readonly string[]) =>
    tsctl("service", "update", "--detach", "--no-resolve-image", ...flags, "shop_web");
  await deploy(INTERNAL, "image: a, ports: ['80:80']");
  await expect(true);
  await store.update((tx) => INTERNAL_SERVICES.remove(tx, INTERNAL_SERVICES.all(tx)[0]!.serviceId));
  await update("--image", "b");
  await expect(false);
  await update("--publish-add", "81:81");
  await expect(true);
  await tsctl("service", "rollback", "--detach", "shop_web");
  await expect(false);
  await update("--publish-add", "81:81");
  await expect(true);
  await update("--publish-rm", "81");
  await expect(true);
  await tsctl("service", "rm", "shop_web");
  t.is(store.view((read) => INTERNAL_SERVICES.all(read)).length, 0);
});

test("an undo returns to the replaced network, and the next deployment finishes the change", async (t) => {
  const { cluster, run, deploy } = await startShop(t);
  const networks = () =>
    cluster.manager.store.view((read) =>
      read.all("service").map(({ spec }) => read.get("network", spec!.task!.networks[0]!.target)!),
    );
  const internal = { networks: { default: { internal: true } } };
  await run(deploy({ api: app("api:1"), web: app("web:1") }));
  const { id } = networks()[0]!;
  const broken = { api: app("api:1"), web: app("web:bad", { depends_on: ["api"] }) };
  t.regex((await run(deploy(broken, "--rollback-on-failure", internal), 1)).stderr, /failed, and was rolled back/);
  for (const network of networks()) t.is(network.id, id);
  await run(deploy({ api: app("api:1"), web: app("web:2") }, "", internal));
  for (const { spec } of networks()) t.like(spec, { annotations: { name: "shop_default" }, internal: true });
});
