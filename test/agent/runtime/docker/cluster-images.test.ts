/** Tests how a real engine pulls the images of the cluster from its agent. A server of this test takes the leader's place. */
import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { pipeline, Readable } from "node:stream";
import { gzipSync } from "node:zlib";
import { Client, credentials, Server, ServerCredentials, status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { listenTcp, openNamespace } from "../../../../netns/index.js";
import { isCurrentEngine } from "../../../../scripts/fabric/engine-choice.js";
import { imageParts, makeImage } from "../../../../scripts/fabric/image.js";
import { until } from "../../../../scripts/fabric/poll.js";
import { EngineClient } from "../../../../src/agent/engine/engine-client.js";
import { recordChosenEngine } from "../../../../src/agent/engine/oci-runtime.js";
import { BlobStore } from "../../../../src/agent/images/cluster/blob-store.js";
import { ClusterImages, IMAGE_BLOBS } from "../../../../src/agent/images/cluster-images.js";
import { DEFAULT_IMAGE_THRESHOLDS } from "../../../../src/agent/images/thresholds.js";
import type { DockerExecutor, DockerExecutorOptions } from "../../../../src/agent/runtime/docker/docker-executor.js";
import { Mount_Type } from "../../../../src/api/generated/docker/swarmkit/v1/types.js";
import {
  BlobPart,
  type ImageContentServer,
  ImageContentService,
  type ImageParts,
} from "../../../../src/api/generated/tswarm/v1/cluster_images.js";
import { NodeImage_State as State } from "../../../../src/api/generated/tswarm/v1/images.js";
import { loopbackRemedy } from "../../../../src/daemon/agent/runtime-registration.js";
import { manifestDigest } from "../../../../src/model/images/cluster-images.js";
import { IMAGE_PROBLEM_LABEL } from "../../../../src/model/labels/node-labels.js";
import { IMAGE_VOLUME_DRIVER } from "../../../../src/model/labels/spec-labels.js";
import { seededContent } from "../../../chance.js";
import { skipWithout } from "../../../skip-without.js";
import { slowTest } from "../../../slow-test.js";
import { EngineBed, never } from "../engine-bed.js";
import { EngineProxy } from "./engine-proxy.js";

const nextContent = seededContent();

type ReadCall = Parameters<ImageContentServer["read"]>[0];

const images = new Map<string, ImageParts>();
const blobs = new Map<string, Buffer>();
/** How the next reads of a blob are answered, instead of correctly. */
const faults = new Map<string, ((call: ReadCall) => unknown)[]>();
/** The digests that the leader was asked for. */
let asked: string[] = [];
/** The repository of the newest pull. */
let repository = "";
let bed: EngineBed;
let client: Client;
const leader = new Server();

test.before(async (t) => {
  t.timeout(300_000);
  // Nothing listens at this proxy and mirror, on the engine's host, and that must not matter.
  const nowhere = "http://127.0.0.1:1";
  const { env } = process;
  process.env = { ...env, HTTP_PROXY: nowhere, HTTPS_PROXY: nowhere, NO_PROXY: "", no_proxy: "" };
  bed = await EngineBed.start({ "registry-mirrors": [nowhere] }).finally(() => {
    process.env = env;
  });
  leader.addService(ImageContentService, {
    describe: ({ request: { digest } }, answer) => {
      asked.push(digest);
      answer(images.has(digest) ? null : { code: status.NOT_FOUND, details: "no such image" }, images.get(digest));
    },
    read: (call) => {
      const { digest } = call.request.blob!;
      asked.push(digest);
      (faults.get(digest)?.shift() ?? deliver)(call);
    },
  } satisfies Partial<ImageContentServer>);
  const address = `unix:${join(bed.folder, "leader.sock")}`;
  await new Promise((resolve) => leader.bindAsync(address, ServerCredentials.createInsecure(), resolve));
  client = new Client(address, credentials.createInsecure());
});
test.after.always(async () => {
  client?.close();
  leader.forceShutdown();
  await bed?.remove();
});

function deliver(call: ReadCall, content = blobs.get(call.request.blob!.digest)!): void {
  call.write(BlobPart.create({ data: gzipSync(content, { level: 1 }) }));
  call.end();
}

/** Gives the leader a new image, whose file /data begins with its name. */
function pushed(name: string) {
  const options = { files: { "/data": Buffer.concat([Buffer.from(`${name}\n`), nextContent(2 << 20)]) } };
  const { layers, description } = imageParts(options);
  const { digest, parts } = stored(description, layers);
  asked = [];
  return { image: `tswarm.internal/${name}:1@${digest}`, digest, top: parts.layers[1]!, options };
}

/** Gives the leader an image that shares no layer with another. It has no programs. */
function unrelatedImage(): string {
  const { layers, description } = imageParts({ files: { "/data": nextContent(100) } });
  const config = JSON.parse(description);
  config.rootfs.diff_ids.shift();
  return `tswarm.internal/unrelated:1@${stored(JSON.stringify(config), layers.slice(1)).digest}`;
}

function stored(description: string, layers: readonly Buffer[]) {
  const [config, ...others] = [Buffer.from(description), ...layers].map((content) => {
    const digest = `sha256:${createHash("sha256").update(content).digest("hex")}`;
    blobs.set(digest, content);
    return { digest, sizeBytes: content.length };
  });
  const parts = { config, layers: others };
  const digest = manifestDigest(parts);
  images.set(digest, parts);
  return { digest, parts };
}

/** Starts an agent. It is not on the engine's host, so the port of each of its registries is forwarded from there. */
function agent(t: ExecutionContext, options: Partial<DockerExecutorOptions> = {}): DockerExecutor {
  let attempts = 0;
  const connectManager = () => {
    // A new agent resumes its tasks before it has a session.
    if (attempts++ === 0) throw new Error("there is no session with a manager");
    return { client, release: () => {} };
  };
  const cluster = new ClusterImages(bed.folder, connectManager, t.log);
  const openRegistry = async (digest: string, signal: AbortSignal) => {
    const registry = await cluster.openRegistry(digest, signal);
    repository = registry.repository;
    const port = Number(new URL(`http://${repository}`).port);
    const host = openNamespace(bed.namespace);
    const forwarder = await listenTcp(host, { address: "127.0.0.1", port }, (socket) =>
      pipeline(socket, connect(port, "127.0.0.1"), socket, () => {}),
    ).finally(() => host.close());
    t.teardown(() => void forwarder.close());
    return registry;
  };
  const imageCleanUp = { thresholds: DEFAULT_IMAGE_THRESHOLDS, tasks: () => [], listNamed: async () => [] };
  return bed.agent(t.log, { clusterImages: { openRegistry }, imageCleanUp, ...options });
}

/** Runs a task. @returns its output, the image that its container shows, and the progress that was reported */
async function run(executor: DockerExecutor, image: string, fields: object = {}) {
  const controller = executor.controller(bed.task({ image, args: ["head", "-n1", "/data"], ...fields }));
  const progress: string[] = [];
  try {
    await controller.prepare(never, (text) => progress.push(text));
    const { containerId } = await controller.start(bed.sandbox);
    await controller.wait();
    const shown = bed.docker("inspect", "--format", "{{.Config.Image}}", containerId!);
    return { output: bed.docker("logs", containerId!), shown, progress };
  } finally {
    await controller.remove();
  }
}

function pull(executor: DockerExecutor, image: string): Promise<void> {
  return executor.fetchImages(bed.task({ image }), never);
}

function engineNames(): string {
  return bed.docker("images", "--digests", "--format", "{{.Repository}}");
}

slowTest("an image is pulled once, has the cluster's name, and is removed when it is unused", async (t) => {
  const { image, digest } = pushed("web");
  const first = await run(agent(t), image, { labels: { "com.tswarm.pull": "never" } });
  t.like(first, { output: "web", shown: `tswarm.internal/web:${digest.replace(":", "-")}` });
  t.is(first.progress[0], `pulling ${image}`);
  t.notRegex(engineNames(), /127\.0\.0\.1/);
  t.is(bed.docker("info", "--format", "{{.HTTPProxy}}"), "http://127.0.0.1:1");

  asked = [];
  const restarted = agent(t);
  t.like(await run(restarted, image, { labels: { "com.tswarm.pull": "always" } }), { output: "web" });
  t.like(await run(restarted, "tswarm.internal/web:1"), { output: "web" });
  t.deepEqual(asked, []);

  const next = pushed("web");
  await pull(restarted, next.image);
  t.deepEqual(asked.toSorted(), [next.digest, images.get(next.digest)!.config!.digest, next.top.digest].sort());
  await Promise.all(["a", "b"].map((name) => pull(restarted, `tswarm.internal/${name}@${next.digest}`)));
  const unused = (await restarted.nodeImages!.survey()).images.filter(({ state }) => state === State.UNUSED);
  t.is(unused.length, 2);
  t.true(unused.some(({ shownNames }) => shownNames.join() === image));
  t.like(await restarted.nodeImages!.prune(false), { problems: [] });
  t.is(engineNames(), "bed");
});

slowTest("an image that was built on the node is removed only when it has lost the user's name", async (t) => {
  const { image, options } = pushed("built");
  await bed.engine.load(makeImage({ ...options, tags: ["built:1"] }));
  const executor = agent(t);
  await pull(executor, image);
  await executor.nodeImages!.prune(false);
  t.regex(engineNames(), /^built$/m);
  bed.docker("rmi", "built:1");
  await executor.nodeImages!.prune(false);
  t.is(engineNames(), "bed");
});

slowTest("a local user gets nothing during a pull, and the port is closed afterwards", async (t) => {
  const { image, digest, top } = pushed("private");
  const answers: string[] = [];
  const url = (path: string) => `http://${repository.replace("/", "/v2/")}/${path}`;
  const askAsUser = async (call: ReadCall) => {
    for (const path of ["..", `manifests/${digest}`, `blobs/${top.digest}`]) {
      for (const authorization of ["", `Basic ${btoa("tswarm:")}`]) {
        const answer = await fetch(url(path), { headers: { authorization } });
        answers.push(`${answer.status}${await answer.text()}`);
      }
    }
    deliver(call);
  };
  faults.set(top.digest, [askAsUser]);
  await pull(agent(t), image);
  t.deepEqual(answers, Array(6).fill("401"));
  t.like((await t.throwsAsync(fetch(url("..")))).cause, { code: "ECONNREFUSED" });
});

slowTest("a holder uses its own copy, and another one if its own is damaged", async (t) => {
  const store = new BlobStore(join(bed.folder, IMAGE_BLOBS), t.log);
  for (const isDamaged of [false, true]) {
    const { image, top } = pushed("held");
    await store.write(top, Readable.from([gzipSync(blobs.get(top.digest)!)]));
    if (isDamaged) writeFileSync(join(bed.folder, IMAGE_BLOBS, `${top.digest.slice(7)}.gz`), gzipSync("other"));
    await pull(agent(t), image);
    t.is(asked.includes(top.digest), isDamaged);
    t.is((await store.list()).includes(top.digest), !isDamaged);
  }
});

slowTest("a layer that breaks off continues from another copy", async (t) => {
  const { image, top } = pushed("resumed");
  const breakOff = (call: ReadCall) => {
    const data = gzipSync(blobs.get(top.digest)!).subarray(0, 1 << 20);
    call.write(BlobPart.create({ data }), () => call.emit("error", { code: status.UNAVAILABLE, details: "gone" }));
  };
  faults.set(top.digest, [breakOff]);
  t.like(await run(agent(t), image), { output: "resumed" });
  t.is(asked.filter((digest) => digest === top.digest).length, 2);
});

slowTest("a pull that fails says why in one line, and a later one works", async (t) => {
  const executor = agent(t);
  const fails = (image: string, reason: string) =>
    t.throwsAsync(pull(executor, image), { message: `image ${image} cannot be pulled: ${reason}` });
  await fails(`tswarm.internal/none@sha256:${"0".repeat(64)}`, "no such image");
  await fails(
    "tswarm.internal/none:1",
    `the cluster did not have the image when the service was updated; push the image with "tsctl image push", and update the service again`,
  );
  const unheld = pushed("unheld");
  faults.set(images.get(unheld.digest)!.config!.digest, [
    (call) => call.emit("error", { code: status.FAILED_PRECONDITION, details: "no holder is up" }),
  ]);
  await fails(unheld.image, "no holder is up");
  // The engine may still have the layers of that image, which it has fetched beside the configuration.
  const { image, top } = pushed("failing");
  faults.set(top.digest, [(call) => deliver(call, nextContent(top.sizeBytes))]);
  await fails(image, `layer ${top.digest.slice(7, 19)} is damaged: its content does not match its digest`);
  // containerd keeps the wrong bytes until its next garbage collection, which a few more pulls bring about.
  await until("the pull works", () =>
    pull(executor, image).then(
      () => true,
      () => false,
    ),
  );
  t.like(await run(executor, image), { output: "failing" });
  t.notRegex(engineNames(), /127\.0\.0\.1/);
});

for (const [how, end] of Object.entries<(call: ReadCall, cancel: AbortController) => void>({
  fails: (call) => call.emit("error", { code: status.FAILED_PRECONDITION, details: "no holder is up" }),
  "is canceled": (_call, cancel) => cancel.abort(new Error("canceled")),
})) {
  slowTest(`a pull that ${how} does not break another that needs the same layer`, async (t) => {
    const executor = agent(t);
    const { image, digest, top } = pushed("shared");
    const held = new Promise<ReadCall>((resolve) => faults.set(top.digest, [resolve]));
    const cancel = new AbortController();
    const first = t.throwsAsync(executor.fetchImages(bed.task({ image }), cancel.signal));
    const call = await held;
    const second = run(executor, `tswarm.internal/again:1@${digest}`);
    // A pull that shares nothing is not held up. It also gives the second one the time to reach the engine.
    await pull(executor, unrelatedImage());
    end(call, cancel);
    await first;
    t.like(await second, { output: "shared" });
  });
}

/**
 * Gives the engine a list of insecure registries. The proxy reports the prefixes that the engine has last loaded, and no others, as Docker
 * does from 29.10 on.
 */
async function withInsecureList(t: ExecutionContext, list: readonly string[]) {
  const { configFile, pidFile, socket } = bed.engine;
  recordChosenEngine(bed.folder, { configFile, pidFile });
  const proxy = await EngineProxy.start(join(bed.folder, `list-${list.length}.sock`), socket);
  t.teardown(() => proxy.stop());
  const events = await new EngineClient(socket).stream({ path: "/events", query: { filters: '{"type":["daemon"]}' } });
  t.teardown(() => void events.destroy());
  createInterface(events)
    .on("error", () => {})
    .on("line", (line) => {
      const loaded = JSON.parse(JSON.parse(line).Actor.Attributes["insecure-registries"]) as readonly string[];
      proxy.info = { RegistryConfig: { InsecureRegistryCIDRs: loaded.filter((one) => one.includes("/")) } };
    });
  const settings = JSON.parse(readFileSync(configFile, "utf8")) as object;
  const text = (registries: readonly string[]) =>
    JSON.stringify({ ...settings, "insecure-registries": "LIST" }).replace(
      '"LIST"',
      `[${registries.map((one) => `"${one}"`).join(", ")}]`,
    );
  writeFileSync(configFile, text(list));
  bed.engine.reload();
  await until("the engine has the list", () => proxy.info !== undefined);
  const start = (env: NodeJS.ProcessEnv) =>
    agent(t, {
      socketPath: proxy.socket,
      loopbackRemedy: () => loopbackRemedy(bed.folder, proxy.socket, join(bed.folder, "run"), env),
    });
  return { start, text, written: () => readFileSync(configFile, "utf8") };
}

for (const list of [[], ["registry.lan:5000", "192.0.2.0/24"]]) {
  slowTest(
    `the insecure registries [${list}] get the loopback interface at the first pull, if that is allowed`,
    async (t) => {
      const { start, text, written } = await withInsecureList(t, list);
      const id = bed.docker("run", "--detach", "--stop-signal", "KILL", "bed:1");
      t.teardown(() => void bed.docker("rm", "--force", id));
      const state = () => bed.docker("inspect", "--format", "{{.State.Status}} {{.State.Pid}}", id);
      const before = state();
      const problemOf = (executor: DockerExecutor) => executor.describe().labels?.[IMAGE_PROBLEM_LABEL];
      const [first, second] = [pushed("listed").image, unrelatedImage()];

      const forbidden = start({ TSWARM_ENGINE_SETUP: "no" });
      const refusal = /"insecure-registries" does not include 127\.0\.0\.0\/8.*switched off.*systemctl reload docker/;
      await until("the node reports the setting", () => refusal.test(problemOf(forbidden) ?? ""));
      await t.throwsAsync(pull(forbidden, first), { message: refusal });

      const executor = start({});
      await until("the engine answers", () => executor.engineInfo !== undefined);
      t.deepEqual([problemOf(executor), written()], [undefined, text(list)]);
      await Promise.all([pull(executor, first), pull(executor, second)]);
      t.is(written(), text([...list, "127.0.0.0/8"]));
      t.like(await run(executor, first), { output: "listed" });
      t.is(state(), before);

      // The proxy's answer may have changed only after the agent has asked.
      bed.engine.reload();
      await until("the report is withdrawn", () => problemOf(forbidden) === undefined);
      await Promise.all([forbidden.stop(), executor.stop()]);
    },
  );
}

const withImageMounts = isCurrentEngine() ? slowTest : skipWithout("Docker 28: see npm run engines");

withImageMounts("an image of the cluster can be mounted", async (t) => {
  const executor = agent(t);
  const { image } = pushed("mounted");
  await pull(executor, image);
  t.true(executor.describe().plugins.some(({ name }) => name === IMAGE_VOLUME_DRIVER));
  const mount = {
    type: Mount_Type.VOLUME,
    source: image,
    target: "/m",
    volumeOptions: { driverConfig: { name: IMAGE_VOLUME_DRIVER } },
  };
  t.like(await run(executor, "bed:1", { mounts: [mount], args: ["head", "-n1", "/m/data"] }), { output: "mounted" });
});
