/** Tests logins that expire, with a real registry, engine and manager. The node answers calls, but runs no task. */

import { execFile } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import test, { type ExecutionContext } from "ava";
import { makeImage } from "../../../../scripts/fabric/image.js";
import { until } from "../../../../scripts/fabric/poll.js";
import { blobHandlers } from "../../../../src/agent/images/cluster/blob-calls.js";
import { BlobStore } from "../../../../src/agent/images/cluster/blob-store.js";
import type { DockerExecutor } from "../../../../src/agent/runtime/docker/docker-executor.js";
import { PullChecksService } from "../../../../src/api/generated/tswarm/v1/pull_checks.js";
import { unusedImages } from "../../../../src/manager/features/images/cluster-images/image-uses.js";
import { clusterDigest } from "../../../../src/model/images/cluster-images.js";
import { containerOf } from "../../../../src/model/workload.js";
import { registryAuth } from "../../../../src/operations/image/credentials.js";
import { AGENT_LABELS } from "../../../agent-labels.js";
import { execute } from "../../../cli/run.js";
import { app } from "../../../manager/deployments/shop.js";
import { FakeAgent } from "../../../manager/fake-agent.js";
import { serveCalls } from "../../../manager/node-link.js";
import { nodeId, TestCluster } from "../../../manager/test-cluster.js";
import { PASSWORD, RegistryBed, USER } from "../../../operations/image/registry-bed.js";
import { slowTest } from "../../../slow-test.js";
import { useHelper } from "../../images/helper-program.js";
import { EngineBed } from "../engine-bed.js";
import { RegistryProxy } from "./registry-proxy.js";

const EXPIRED = "yesterday's token";

let bed: EngineBed;
let registry: RegistryBed;
let way: RegistryProxy;
test.before(async (t) => {
  t.timeout(300_000);
  bed = await EngineBed.start();
  registry = await RegistryBed.start("password");
  way = await RegistryProxy.open(bed.namespace, registry.address);
});
test.after.always(async () => {
  way?.close();
  registry?.stop();
  await bed?.remove();
});

/** Returns the environment of a user who has logged in with this password. */
function loggedIn(password: string): Record<string, string> {
  const folder = join(bed.folder, Buffer.from(password).toString("hex"));
  mkdirSync(folder, { recursive: true });
  const auths = { [way.address]: { auth: btoa(`${USER}:${password}`) } };
  writeFileSync(join(folder, "config.json"), JSON.stringify({ auths }));
  return { PATH: process.env.PATH!, DOCKER_CONFIG: folder, DOCKER_HOST: `unix://${bed.engine.socket}` };
}

/** Pushes an image, and removes it from the engine. @returns its name */
async function publish(name: string, version = ""): Promise<string> {
  const image = `${way.address}/${name}`;
  await bed.engine.load(makeImage({ tags: [image], files: { "/data": Buffer.from(name + version) } }));
  // The way to the registry leads through this process, which must not block.
  await promisify(execFile)("docker", ["push", image], { env: loggedIn(PASSWORD) });
  bed.docker("rmi", image);
  return image;
}

async function startCluster(t: ExecutionContext, executor: DockerExecutor) {
  const cluster = await TestCluster.start(t, 0, { heartbeatPeriodMs: 24 * 3_600_000 });
  await executor.settled();
  const agent = new FakeAgent(cluster.socket, nodeId(1), "host1");
  const labels = { ...executor.describe().labels, ...AGENT_LABELS };
  const plugins = [
    { type: "Runtime", name: "container" },
    { type: "Network", name: "overlay" },
  ];
  agent.more = { engine: { labels, plugins } };
  cluster.agents.push(agent);
  await agent.start();
  const blobs = new BlobStore(join(cluster.dir, "blobs"), t.log);
  serveCalls(t, cluster.client, [...executor.lookUps, ...blobHandlers(blobs)]);
  /** @returns the output in one line */
  const tsctl = async (line: string, password = EXPIRED, wanted: number | "any" = 0) => {
    const args = ["-s", cluster.socket, "--timeout", "1m", ...line.split(" ")];
    const { status, stdout, stderr } = await execute(args, loggedIn(password));
    if (wanted !== "any") t.is(status, wanted, `${line}: ${stderr}`);
    return `${stdout} ${stderr}`.replace(/\s+/g, " ");
  };
  const whyAfterCheck = async () => {
    cluster.clock.advance(60_000);
    const unchecked = async () => (await cluster.call(PullChecksService.listObstacles, {})).uncheckedServiceIds;
    await until("all services are checked", async () => (await unchecked()).length === 0);
    return tsctl("why", EXPIRED, "any");
  };
  return { cluster, tsctl, whyAfterCheck };
}

slowTest("why warns of a login that the registry refuses, until a new one is sent", async (t) => {
  const image = await publish("web:1");
  const { tsctl, whyAfterCheck } = await startCluster(t, bed.agent());
  await tsctl(`service create -d --name web --with-registry-auth --image ${image}`, PASSWORD);
  t.notRegex(await whyAfterCheck(), /cannot start/);
  await tsctl("service update -d --with-registry-auth web", EXPIRED);
  const warned = await whyAfterCheck();
  t.regex(warned, /new tasks cannot start on host1.*refuses the stored login.*update --with-registry-auth web/);
  t.false(warned.includes(EXPIRED));
  await tsctl("service update -d --with-registry-auth web", PASSWORD);
  t.notRegex(await tsctl("why", EXPIRED, "any"), /cannot start/);
});

slowTest("with --keep-images a stack needs no login after its deployment, also for a rollback", async (t) => {
  const image = await publish("shop:1");
  const { cluster, tsctl } = await startCluster(t, bed.agent());
  const { store } = cluster.manager;
  const file = join(cluster.dir, "compose.yaml");
  writeFileSync(file, JSON.stringify({ services: { web: app(image) } }));
  const deploy = `stack deploy --verify 0s -c ${file} shop`;
  const container = () => containerOf(store.view((read) => read.all("service"))[0]!.spec!.task)!;

  t.regex(await tsctl(`${deploy} --keep-images`, EXPIRED, 1), /your Docker cannot pull .* Nothing was changed/);
  t.regex(await tsctl(`${deploy} --keep-images --with-registry-auth`, PASSWORD, 2), /cannot be combined/);
  await tsctl(`${deploy} --keep-images`, PASSWORD);
  const first = container().image;
  t.regex(first, /^tswarm\.internal\/shop_kept\/127\.0\.0\.1-\d+\/shop:1@sha256:/);
  t.is(container().pullOptions, undefined);
  t.regex(await tsctl(`${deploy} --keep-images`, PASSWORD), /nothing to send.*nothing to change/);

  await publish("shop:1", "again");
  t.regex(await tsctl(deploy), /is taken from the cluster's copy.*nothing to change/);
  await tsctl(`${deploy} --keep-images`, PASSWORD);
  t.not(container().image, first);
  const unused = () => store.view((read) => unusedImages(read, Number.POSITIVE_INFINITY)).map(({ digest }) => digest);
  t.false(unused().includes(clusterDigest(first)!));
  await tsctl("stack rollback --yes --verify 0s shop");
  t.is(container().image, first);

  await tsctl(`${deploy} --with-registry-auth`, PASSWORD);
  t.true(container().image.startsWith(`${image}@`));

  const arm = await cluster.join(2);
  await store.update((tx) => {
    const node = tx.get("node", arm.nodeId)!;
    const platform = { os: "linux", architecture: "aarch64" };
    tx.update("node", { ...node, description: { ...node.description!, platform } });
  });
  const platforms = ["amd64", "arm64"].map((architecture) => ({ os: "linux", architecture }));
  await registry.push("shop", "1", platforms);
  t.regex(
    await tsctl(`${deploy} --keep-images`, PASSWORD, 1),
    /web can run on linux.* Choose one with the key "platform"/,
  );
});

slowTest("a node's credential helper replaces an expired login, within its scope", async (t) => {
  const image = await publish("team/app:1");
  const other = await publish("team-b/app:1");
  const setHelper = useHelper(t, "exit 3");
  const executor = bed.agent(t.log, { credentialHelpers: [{ scope: `${way.address}/team`, name: setHelper.helper }] });
  const { tsctl, whyAfterCheck } = await startCluster(t, executor);
  await tsctl(`service create -d --name app --no-resolve-image --image ${image}`);
  t.regex(await whyAfterCheck(), /the credential helper of host1 gives no login/);

  const expired = {
    username: USER,
    password: EXPIRED,
    identityToken: "",
    registryToken: "",
    serverAddress: way.address,
  };
  const fetch = (name: string) =>
    executor.fetchImages(
      bed.task({ image: name, pullOptions: { registryAuth: registryAuth(expired) } }),
      AbortSignal.any([]),
    );
  await t.throwsAsync(fetch(image), { message: /access denied.*docker-credential-\w+ has failed: .* status 3$/ });
  setHelper(`echo '${JSON.stringify({ Username: USER, Secret: PASSWORD })}'`);
  await tsctl(`service update -d --image ${image} app`);
  t.regex(
    await tsctl("service ps --no-trunc app"),
    /team\/app:1@sha256:/,
    "the leader resolves tags through the helper",
  );
  await t.notThrowsAsync(fetch(image));
  await t.throwsAsync(fetch(other), { message: /access denied/ });
});
