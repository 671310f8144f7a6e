/** Tests the cluster's images with real managers, and nodes that have the agent's real store of blobs but run no task. */

import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../scripts/fabric/poll.js";
import { CallServer } from "../../../src/agent/calls/call-server.js";
import { blobHandlers } from "../../../src/agent/images/cluster/blob-calls.js";
import { BlobStore } from "../../../src/agent/images/cluster/blob-store.js";
import { refusalIn } from "../../../src/api/call-refusal.js";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { LogsService, SubscribeLogsRequest } from "../../../src/api/generated/docker/swarmkit/v1/logbroker.js";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { ClientCertificatesService } from "../../../src/api/generated/tswarm/v1/client.js";
import {
  type Blob,
  ClusterImagesService,
  ImageContentService,
} from "../../../src/api/generated/tswarm/v1/cluster_images.js";
import { DatabasePortsService } from "../../../src/api/generated/tswarm/v1/database_ports.js";
import {
  ResolveImages,
  ServiceImagesService,
  ServiceWrite,
} from "../../../src/api/generated/tswarm/v1/service_images.js";
import { systemClock } from "../../../src/async/clock.js";
import { LANES } from "../../../src/manager/features/monitoring/history/lanes.js";
import { privateKeysOf } from "../../../src/manager/private-ports.js";
import { PRE_START_LABEL } from "../../../src/model/hooks/pre-start.js";
import { namedImages } from "../../../src/model/images/service-images.js";
import { isDockerNode, isTswarmAgent, LOAD_BALANCER_LABEL } from "../../../src/model/labels/node-labels.js";
import { IMAGE_VOLUME_DRIVER, PLATFORMS_LABEL, PULL_LABEL } from "../../../src/model/labels/spec-labels.js";
import { containerOf } from "../../../src/model/workload.js";
import { openChannel } from "../../../src/rpc/client-call.js";
import { makeCsr } from "../../../src/security/pki/csr.js";
import { TlsIdentity } from "../../../src/security/tls/tls-identity.js";
import { grpcTarget, skipVerifyCredentials } from "../../../src/security/transport.js";
import { AGENT_LABELS } from "../../agent-labels.js";
import { seededContent } from "../../chance.js";
import { admit, agentIdentity } from "../admitted-nodes.js";
import { FakeAgent } from "../fake-agent.js";
import { ManagerGroup, type ManagerHost } from "../manager-group.js";
import { openLink } from "../node-link.js";
import { nodeId, type PartialServiceSpec } from "../test-cluster.js";
import { Pusher, type TestImage, testImage } from "./pusher.js";

const nextContent = seededContent();
const HOUR_MS = 3_600_000;
/** The agents send no heartbeats, and tests let hours pass. */
const HEARTBEAT_MS = 24 * HOUR_MS;
const BASE = nextContent(600_000);

const release = (tag: string, version: string, architecture?: string) =>
  testImage(tag, [`configuration ${version}`, BASE, `layer ${version}`], architecture);

interface TestNode {
  readonly api: Pusher;
  readonly folder: string;
  has(blob: Blob): Promise<boolean>;
}

class Bed {
  readonly nodes = new Map<number, TestNode>();
  aheadMs = 0;
  group!: ManagerGroup;
  user!: Pusher;

  constructor(readonly t: ExecutionContext) {}

  static async start(t: ExecutionContext, managers: number, nodes: number): Promise<Bed> {
    const bed = new Bed(t);
    const clock = {
      ...systemClock,
      now: () => Date.now() + bed.aheadMs,
      steady: () => systemClock.steady() + bed.aheadMs,
    };
    bed.group = await ManagerGroup.start(t, managers, { heartbeatPeriodMs: HEARTBEAT_MS, clock });
    for (let number = 1; number <= nodes; number++) await bed.join(number);
    // With several managers, the user's calls are forwarded.
    bed.user = bed.nodes.get(managers)!.api;
    return bed;
  }

  /** Starts a node, or connects it anew. */
  async join(number: number, isDocker = false): Promise<void> {
    const { t, group } = this;
    const leader = await group.leader();
    const own: ManagerHost | undefined = group.hosts[number - 1];
    const id = nodeId(number);
    if (!leader.node(id)) await admit(leader.manager.store, id, NodeRole.WORKER);
    const credentials = own ? skipVerifyCredentials() : agentIdentity(leader.manager.store, id).channelCredentials();
    const address = own?.socket ?? leader.address;
    const agent = new FakeAgent(address, id, `host${number}`, credentials);
    const labels = { ...AGENT_LABELS, [LOAD_BALANCER_LABEL]: "none" };
    agent.more = { engine: isDocker ? { engineVersion: "28.5.2" } : { labels } };
    group.agents.push(agent);
    await agent.start();
    const client = openChannel(grpcTarget(address), credentials, true);
    const folder = join(leader.dir, "..", `blobs${number}`);
    const blobs = new BlobStore(folder, (line) => t.log(line));
    const calls = new CallServer(blobHandlers(blobs), (line) => t.log(line));
    const link = openLink(client, calls, { nodeId: id, hostname: `host${number}`, tunnelAddress: `192.0.2.${number}` });
    t.teardown(async () => {
      await calls.stop();
      link.cancel();
      client.close();
    });
    const has = async ({ digest }: Blob) => (await blobs.list()).includes(digest);
    this.nodes.set(number, { api: new Pusher(client), folder, has });
    await until("the node is described", () => (isDocker ? isDockerNode : isTswarmAgent)(leader.node(id)?.description));
  }

  /** Waits for a condition. Each list makes the leader ask the holders, and plan. */
  until(what: string, holds: () => Promise<boolean>): Promise<void> {
    return until(what, async () => {
      await this.user.list();
      return holds();
    });
  }

  untilOn(image: TestImage, ...numbers: readonly number[]): Promise<void> {
    const wanted = numbers.map(nodeId).join();
    return until(
      `${image.name} is on ${numbers}`,
      async () => (await this.user.find(image))?.holderIds.toSorted().join() === wanted,
    );
  }

  async count(blob: Blob): Promise<number> {
    return (await Promise.all([...this.nodes.values()].map((node) => node.has(blob)))).filter(Boolean).length;
  }

  async create(spec: ServiceSpec, resolve = ResolveImages.WHEN_NEW): Promise<string> {
    return (await this.user.call(ServiceImagesService.create, ServiceWrite.fromPartial({ spec, resolve }))).service!.id;
  }

  async update(serviceId: string, spec: ServiceSpec, resolve = ResolveImages.WHEN_NEW): Promise<readonly string[]> {
    for (;;) {
      const serviceVersion = this.view((read) => read.get("service", serviceId))!.meta!.version;
      const write = ServiceWrite.fromPartial({ serviceId, serviceVersion, spec, resolve });
      try {
        return (await this.user.call(ServiceImagesService.update, write)).report!.warnings;
      } catch (error) {
        if (!String(error).includes("out of sequence")) throw error;
      }
    }
  }

  get view() {
    const { store } = this.group.running.find(({ manager }) => manager.isLeading)!.manager;
    return store.view.bind(store);
  }

  storedTask(serviceId: string) {
    return this.view((read) => read.get("service", serviceId))!.spec!.task!;
  }

  refused(call: Promise<unknown>, code: status, message: RegExp): Promise<unknown> {
    return this.t.throwsAsync(call, { code, message });
  }
}

function spec(name: string, image: string, { labels, container, placement }: More = {}): ServiceSpec {
  return ServiceSpec.fromPartial({
    annotations: { name, labels: labels ?? {} },
    mode: { $case: "replicated", value: { replicas: 1 } },
    update: { monitor: { nanos: 1e6 } },
    task: { runtime: { $case: "container", value: { image, ...container } }, placement },
  });
}

interface More {
  readonly labels?: Record<string, string>;
  readonly container?: object;
  readonly placement?: NonNullable<NonNullable<PartialServiceSpec>["task"]>["placement"];
}

test("only missing layers travel, they get three copies, and lost ones are made again", async (t) => {
  const bed = await Bed.start(t, 2, 4);
  const one = release("app:1", "v1");
  const two = release("app:2", "v2");
  t.deepEqual([await bed.user.push(one), await bed.user.push(two), await bed.user.push(two)], [3, 2, 0]);
  await bed.untilOn(two, 1, 2, 3);
  await bed.untilOn(one, 1, 2, 3);
  t.like(await bed.user.find(one), { names: [one.name], wantedCopies: 3, problem: "", sizeBytes: 600_024 });

  rmSync(bed.nodes.get(1)!.folder, { recursive: true });
  await bed.until("the emptied disk has its copy again", () => bed.nodes.get(1)!.has(one.top));
  await bed.user.call(ControlService.removeNode, { nodeId: nodeId(3), force: true });
  await bed.untilOn(one, 1, 2, 4);
  await bed.untilOn(two, 1, 2, 4);
  const events = bed.view((read) => LANES.flatMap(({ pages }) => pages.all(read))).flatMap((page) => page.events);
  t.deepEqual(
    [...new Set(events.filter(({ type }) => type === "cluster-image").map(({ message }) => message))].sort(),
    [
      `image tswarm.internal/app:1@${one.digest.slice(0, 19)} was pushed`,
      `image tswarm.internal/app:2@${two.digest.slice(0, 19)} was pushed`,
      "the images that were sent to the cluster are now stored on host1, host2, host3",
      "the images that were sent to the cluster are now stored on host1, host2, host4",
    ],
  );

  // This is also what a restored backup of the state finds.
  await until("all copies are gone at once", async () => {
    for (const { folder } of bed.nodes.values()) rmSync(folder, { recursive: true, force: true });
    return (await bed.user.find(one))?.isLost === true;
  });
  t.is((await bed.user.find(one))?.problem, "no node has one of the image's layers: push the image again");
  await bed.user.push(one);
  await bed.untilOn(one, 1, 2, 4);
});

test("a push that a holder cannot store goes to another one when it is repeated", async (t) => {
  const bed = await Bed.start(t, 1, 2);
  const image = testImage("app:1", ["{}"]);
  mkdirSync(bed.nodes.get(1)!.folder);
  writeFileSync(join(bed.nodes.get(1)!.folder, "partial"), "not a folder");
  await t.throwsAsync(bed.user.push(image), { message: /cannot store a layer on node host1: / });
  await bed.user.push(image);
  await until("the failed copy is reported", async () =>
    Boolean((await bed.user.find(image))?.problem.startsWith("the copy to node host1 failed: ")),
  );
  t.deepEqual((await bed.user.find(image))?.holderIds, [nodeId(2)]);
});

test("a new leader continues a push, and removes nothing that it needs", async (t) => {
  const bed = await Bed.start(t, 2, 2);
  const image = release("app:1", "v1");
  const abandoned = release("other:1", "v2");
  await bed.user.send(image);
  await bed.user.send(abandoned);
  t.deepEqual(await bed.user.list(), []);
  await bed.group.transferLeadership((await bed.group.followers())[0]!);
  for (const number of [1, 2]) await bed.join(number);
  bed.aheadMs += HOUR_MS - 600_000;
  await bed.user.call(ClusterImagesService.commit, image);
  await bed.untilOn(image, 1, 2);
  t.is(await bed.count(abandoned.top), 1);
  bed.aheadMs += 2 * HOUR_MS;
  await bed.until("the abandoned push is removed", async () => (await bed.count(abandoned.top)) === 0);
  await bed.refused(bed.user.call(ClusterImagesService.commit, abandoned), status.FAILED_PRECONDITION, /has expired/);
  await bed.untilOn(image, 1, 2);
});

test("an image stays while a name or a revision needs it", async (t) => {
  const bed = await Bed.start(t, 1, 1);
  const images = ["v1", "v2", "v3", "v4", "v5"].map((version) => release("app:latest", version));
  let id = "";
  for (const [at, image] of images.entries()) {
    await bed.user.push(image);
    if (at === 0) id = await bed.create(spec("web", "tswarm.internal/app"));
    else if (at < 3) await bed.update(id, spec("web", "tswarm.internal/app"), ResolveImages.ALWAYS);
  }
  const counts = async () => (await Promise.all(images.map(({ top }) => bed.count(top)))).join("");
  t.is(await counts(), "11111");
  bed.aheadMs += 2 * HOUR_MS;
  await bed.until("the image that was never deployed is removed", async () => (await counts()) === "11101");
  t.deepEqual((await bed.user.find(images[2]!))?.services, ["web"]);

  await bed.user.call(ClusterImagesService.remove, { name: "tswarm.internal/app" });
  await bed.until("the image of the name is removed", async () => (await counts()) === "11100");
  t.deepEqual(await bed.update(id, spec("web", "tswarm.internal/app"), ResolveImages.ALWAYS), [
    `image tswarm.internal/app:latest was removed from the cluster, so the service keeps digest ${images[2]!.digest.slice(0, 19)}; to use the tag again, push the image again`,
  ]);
  await bed.user.call(ControlService.removeService, { serviceId: id });
  await bed.until("all is removed", async () => (await counts()) === "00000");
  await bed.until("the base is removed", async () => (await bed.count(images[0]!.parts!.layers[0]!)) === 0);
});

test("a node gets only the images of its tasks, also when a copy is damaged", async (t) => {
  const bed = await Bed.start(t, 1, 4);
  const mine = release("mine:1", "v1");
  const other = release("other:1", "v2");
  for (const image of [mine, other]) await bed.user.push(image);
  await bed.untilOn(mine, 1, 2, 3);
  const worker = bed.nodes.get(4)!.api;
  await bed.refused(worker.read(mine.top), status.NOT_FOUND, /cannot download the image layer/);
  const id = await bed.create(spec("web", mine.name, { placement: { constraints: ["node.hostname==host4"] } }));
  await until("the task is assigned", () =>
    bed.view((read) => read.find("task", "service", id)).some((one) => one.nodeId),
  );
  t.deepEqual(await worker.call(ImageContentService.describe, { digest: mine.digest }), mine.parts);
  const base = mine.parts!.layers[0]!;
  // These are more than may run at once.
  for (const read of await Promise.all(Array.from({ length: 10 }, () => worker.read(base)))) t.true(read.equals(BASE));
  await bed.refused(worker.read(other.top), status.NOT_FOUND, /cannot download the image layer/);
  await bed.refused(
    worker.call(ImageContentService.describe, other),
    status.NOT_FOUND,
    /cannot download the image from/,
  );
  await bed.refused(worker.listNeeded(), status.FAILED_PRECONDITION, /it is not the leader/);
  const needed = await bed.user.listNeeded();
  t.deepEqual(
    needed.map(({ parts, lostDigests }) => [parts, lostDigests]),
    [[mine.parts, []]],
  );

  writeFileSync(join(bed.nodes.get(1)!.folder, `${mine.top.digest.slice(7)}.gz`), "damaged");
  t.is(String(await worker.read(mine.top)), "layer v1");
  await bed.untilOn(mine, 1, 2, 3);
  await until("the node learns that the image is lost", async () => {
    for (const { folder } of bed.nodes.values()) rmSync(folder, { recursive: true, force: true });
    const error = await worker.read(mine.top).catch((failure) => failure);
    return refusalIn(error.metadata?.getMap())?.kind === "lost-image";
  });
});

test("a wrong push is refused, and can be repeated", async (t) => {
  const bed = await Bed.start(t, 2, 2);
  const { user } = bed;
  const image = release("app:1", "v1");
  const { prepare, commit, remove } = ClusterImagesService;
  const content = image.blobs.get(image.top)!;
  await bed.refused(user.upload(image.top, content), status.FAILED_PRECONDITION, /has expired or was not started/);
  const large = testImage("large:1", ["{}", Buffer.alloc(20 << 20)]);
  await bed.refused(
    user.upload(large.top, large.blobs.get(large.top)!),
    status.FAILED_PRECONDITION,
    /has expired or was not started/,
  );
  await user.call(prepare, image);
  await bed.refused(
    user.upload(image.top, Buffer.from("layer v2")),
    status.DATA_LOSS,
    /cannot store a layer on node host/,
  );
  await bed.refused(user.upload(image.top, content, false), status.INVALID_ARGUMENT, /layer was interrupted/);
  await bed.refused(user.call(commit, image), status.FAILED_PRECONDITION, /is missing 3 layers/);
  await bed.refused(user.call(remove, image), status.NOT_FOUND, /has no image tswarm.internal\/app:1/);
  t.is(await user.push(image), 3);
  const withLayers = (...layers: readonly Blob[]) => ({ parts: { ...image.parts!, layers } });
  for (const [change, message] of [
    [{ name: "app:1" }, /"app:1" is not a name such as tswarm.internal\/app:1/],
    [{ name: image.pinned }, /is not a name/],
    [{ parts: undefined }, /has no configuration/],
    [{ platform: undefined }, /has no valid platform/],
    [withLayers({ digest: "sha256:../x", sizeBytes: 1 }), /without a valid SHA-256 digest/],
    [withLayers({ ...image.top, sizeBytes: 1 }), /gives a wrong size/],
    [withLayers({ ...image.top, sizeBytes: 2 ** 40 }), /is larger than 64/],
    [withLayers(...Array(129).fill(image.top)), /more than 128 layers/],
  ] as const) {
    await bed.refused(user.call(prepare, { ...image, ...change }), status.INVALID_ARGUMENT, message);
  }
  const follower = bed.group.hosts.findIndex(({ manager }) => !manager.isLeading) + 1;
  await bed.join(follower, true);
  for (const call of [() => user.call(prepare, image), () => bed.create(spec("web", image.name))]) {
    await bed.refused(call(), status.FAILED_PRECONDITION, /needs tswarm on all managers, .* on host/);
  }
});

test("a service gets the digests and the platform of its images, and is refused one that the cluster lacks", async (t) => {
  const bed = await Bed.start(t, 1, 1);
  await bed.join(2, true);
  const app = release("app:1", "v1");
  const data = release("data:1", "v2");
  const arm = release("arm:1", "v3", "arm64");
  for (const image of [app, data, arm]) await bed.user.push(image);
  const mounting = (source: string) => ({
    mounts: [{ type: 1, source, target: "/data", volumeOptions: { driverConfig: { name: IMAGE_VOLUME_DRIVER } } }],
  });
  const step = (image: string) => ({ [PRE_START_LABEL]: JSON.stringify([{ image }]) });
  const errorOf = async (id: string) => {
    const find = () => bed.view((read) => read.find("task", "service", id))[0]?.status?.err;
    await until("the task has an error", () => Boolean(find()));
    return find()!;
  };

  const container = { ...mounting(data.name), labels: { [PULL_LABEL]: "always" } };
  const web = await bed.create(spec("web", app.name, { container }), ResolveImages.NEVER);
  t.deepEqual(namedImages(containerOf(bed.storedTask(web))!), [app.pinned, data.pinned]);
  t.deepEqual(bed.storedTask(web).placement?.platforms, [app.platform]);
  t.regex(await errorOf(await bed.create(spec("arm", arm.pinned))), /unsupported platform on 1 node/);
  const onDocker = { placement: { constraints: ["node.hostname==host2"] } };
  t.regex(await errorOf(await bed.create(spec("docker", app.name, onDocker))), /Docker runs on 1 node/);

  await bed.create(spec("steps", app.name, { labels: step(arm.name) }));
  const job = () =>
    bed.view((read) => read.all("service")).find((one) => one.spec?.annotations?.name === "steps-pre-start");
  await until("the step has its job", () => job() !== undefined);
  t.is(containerOf(job()!.spec!.task)!.image, arm.pinned);
  t.deepEqual(job()!.spec!.task!.placement?.platforms, [arm.platform]);

  await bed.refused(
    bed.user.call(ClusterImagesService.remove, arm),
    status.FAILED_PRECONDITION,
    /step of service steps/,
  );

  const typo = "tswarm.internal/typo:1";
  for (const wrong of [
    spec("wrong", typo),
    spec("wrong", `${typo}@sha256:${"0".repeat(64)}`),
    spec("wrong", app.name, { container: mounting(typo) }),
    spec("wrong", app.name, { labels: step(typo) }),
  ]) {
    await bed.refused(
      bed.create(wrong),
      status.INVALID_ARGUMENT,
      /has no image tswarm.internal\/typo:1.*"tsctl image push"/,
    );
  }
  const chosen = { labels: { [PLATFORMS_LABEL]: "linux/arm64" }, placement: { platforms: [arm.platform!] } };
  await bed.refused(bed.create(spec("wrong", app.name, chosen)), status.INVALID_ARGUMENT, /is for linux\/amd64/);
});

test("a new port is private if the image's own command starts a database, and stays so with later images", async (t) => {
  const bed = await Bed.start(t, 1, 1);
  const built = (tag: string, Cmd: readonly string[]) => {
    const config = { Entrypoint: ["docker-entrypoint.sh"], Cmd, Env: ["PG_MAJOR=15"] };
    return testImage(tag, [JSON.stringify({ config }), "layer"]);
  };
  const [server, web] = [built("shop_db:1", ["postgres"]), built("shop_web:1", ["pgweb"])];
  for (const image of [server, web]) await bed.user.push(image);
  const publishing = (name: string, image: TestImage, published: readonly number[], args: readonly string[] = []) => {
    const ports = published.map((publishedPort) => ({ publishedPort, targetPort: 5432 }));
    return ServiceSpec.fromPartial({ ...spec(name, image.name, { container: { args } }), endpoint: { ports } });
  };
  const keysOf = (id: string) => bed.view((read) => privateKeysOf(read, id));

  const db = await bed.create(publishing("db", server, [5433]));
  t.deepEqual(keysOf(db), ["5433/tcp"]);
  await bed.update(db, publishing("db", web, [5433]));
  t.deepEqual(keysOf(db), ["5433/tcp"]);
  t.deepEqual(keysOf(await bed.create(publishing("tuned", server, [5434], ["-c", "fsync=off"]))), ["5434/tcp"]);
  t.deepEqual(keysOf(await bed.create(publishing("client", server, [5435], ["psql", "postgres"]))), []);

  const other = await bed.create(publishing("other", web, [5436]));
  await bed.update(other, publishing("other", server, [5436]));
  t.deepEqual(keysOf(other), []);
  await bed.update(other, publishing("other", server, [5436, 5437]));
  t.deepEqual(keysOf(other), ["5437/tcp"]);
  const { ports } = await bed.user.call(DatabasePortsService.listOpen, {});
  t.deepEqual(ports, [{ serviceId: other, key: "5436/tcp" }]);
});

test("a limited certificate pushes the images of its own services, and reaches no other", async (t) => {
  const bed = await Bed.start(t, 2, 2);
  const web = release("web:1", "v1");
  const bank = release("bank:1", "b1");
  for (const image of [web, bank]) await bed.user.push(image);
  const webId = await bed.create(spec("web", web.pinned));
  const bankId = await bed.create(spec("bank", bank.pinned));
  const { csrPem, keyPem } = makeCsr();
  const request = { name: "ci", csr: Buffer.from(csrPem), expiry: undefined, services: ["web"], stack: "" };
  const { certificate, roots } = await bed.user.call(ClientCertificatesService.issueLimited, request);
  const identity = new TlsIdentity({ certificatePem: `${certificate}`, keyPem, rootPem: `${roots}` });
  const client = openChannel(grpcTarget(bed.group.hosts[1]!.address), identity.channelCredentials(), true);
  t.teardown(() => client.close());
  const pipeline = new Pusher(client);

  const next = release("web:1", "v2");
  t.is(await pipeline.push(next), 2);
  t.deepEqual((await pipeline.find(next))?.limitedNames, [next.name]);
  const denied = (call: Promise<unknown>) => bed.refused(call, status.PERMISSION_DENIED, /may only push images/);
  await denied(pipeline.push(release("bank:2", "v2")));
  await denied(pipeline.call(ClusterImagesService.commit, release("bank:1", "v2")));
  await denied(pipeline.call(ClusterImagesService.remove, { name: bank.name }));

  const { services } = await pipeline.call(ControlService.listServices, { filters: undefined });
  t.deepEqual(
    services.map(({ id }) => id),
    [webId],
  );
  await denied(pipeline.call(ControlService.getService, { serviceId: bankId, insertDefaults: false }));
  for (const selector of [
    { serviceIds: [webId, bankId] },
    { serviceIds: [webId], nodeIds: [nodeId(1)] },
    { taskIds: ["unknown"] },
  ]) {
    const { path, requestSerialize, responseDeserialize } = LogsService.subscribeLogs;
    const asked = SubscribeLogsRequest.fromPartial({ selector });
    await denied(client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, asked).toArray());
  }
  // The leader may have a later version, with which this manager cannot compare the change.
  const write = { serviceId: webId, spec: spec("web", next.pinned), serviceVersion: { index: 1e9 } };
  await bed.refused(
    pipeline.call(ServiceImagesService.update, ServiceWrite.fromPartial(write)),
    status.UNAVAILABLE,
    /try again/,
  );
});
