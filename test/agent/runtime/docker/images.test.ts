/** Tests pulling images from a registry, also when that fails. */
import { execFile, execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import test, { type ExecutionContext } from "ava";
import { chosenEngine } from "../../../../scripts/fabric/engine-choice.js";
import { makeImage } from "../../../../scripts/fabric/image.js";
import { until } from "../../../../scripts/fabric/poll.js";
import { EngineClient } from "../../../../src/agent/engine/engine-client.js";
import { type EngineImage, EngineImages } from "../../../../src/agent/images/engine-images.js";
import { ImageStore } from "../../../../src/agent/images/image-store.js";
import { NodeImages } from "../../../../src/agent/images/node-images.js";
import { DEFAULT_IMAGE_THRESHOLDS } from "../../../../src/agent/images/thresholds.js";
import { TaskError } from "../../../../src/agent/runtime/contract.js";
import { systemClock } from "../../../../src/async/clock.js";
import { swarmRoutes } from "../../../../src/engine-api/swarm/routes.js";
import { registryAuth } from "../../../../src/operations/image/credentials.js";
import { seededContent } from "../../../chance.js";
import { ApiUser } from "../../../engine-api/swarm/api-user.js";
import { ManualClock } from "../../../manager/manual-clock.js";
import { PASSWORD, RegistryBed, USER } from "../../../operations/image/registry-bed.js";
import { slowTest } from "../../../slow-test.js";
import { EngineBed, never } from "../engine-bed.js";
import { EngineProxy } from "./engine-proxy.js";
import { RegistryProxy } from "./registry-proxy.js";

const nextContent = seededContent();

let bed: EngineBed;
let registry: RegistryBed;
let way: RegistryProxy;
test.before(async (t) => {
  t.timeout(300_000);
  bed = await EngineBed.start({ "max-concurrent-downloads": 1 });
  registry = await RegistryBed.start();
  way = await RegistryProxy.open(bed.namespace, registry.address);
});
test.after.always(async () => {
  way?.close();
  registry?.stop();
  await bed?.remove();
});

const MEBIBYTE = 1024 * 1024;
const HALF_WAY = 1.5 * MEBIBYTE;

/** Runs the docker CLI without blocking, because the registry proxy runs in this process. */
async function docker(...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)("docker", ["--host", `unix://${bed.engine.socket}`, ...args])).stdout;
}

/** Pushes an image with a layer that the engine does not have. The file /data begins with its version. @returns its digest */
async function push(image: string, version = "", config = bed.folder): Promise<string> {
  // The containerd image store counts a download in whole mebibytes.
  const data = Buffer.concat([Buffer.from(`${version}\n`), nextContent(2 * MEBIBYTE)]);
  await bed.engine.load(makeImage({ tags: [image], files: { "/data": data } }));
  const said = await docker("--config", config, "push", image);
  bed.docker("rmi", image);
  return /digest: (\S+)/.exec(said)![1]!;
}

/** Pushes a new image. @returns its name */
async function published(to = way, config = bed.folder): Promise<string> {
  const image = `${to.address}/${randomBytes(4).toString("hex")}:1`;
  await push(image, "", config);
  return image;
}

function storeWith(t: ExecutionContext, stalledMs?: number): ImageStore {
  return new ImageStore(new EngineClient(bed.engine.socket), (line) => t.log(line), stalledMs);
}

/** Runs a task on a new agent. @returns the version of the image that it has run */
async function versionRun(image: string, pull = "missing", pullTimeoutMs = 60_000): Promise<string> {
  const task = bed.task({ image, args: ["head", "-n1", "/data"], labels: { "com.tswarm.pull": pull } });
  const controller = bed.agent(undefined, { pullTimeoutMs }).controller(task);
  const { containerId } = await bed.launch(controller);
  await controller.wait();
  const version = bed.docker("logs", containerId!);
  await controller.remove();
  return version;
}

async function failure(t: ExecutionContext, image: string, fields: object = {}): Promise<string> {
  const controller = bed.agent().controller(bed.task({ image, args: ["true"], ...fields }));
  const error: unknown = await controller
    .prepare(never, () => {})
    .then(() => controller.start(bed.sandbox))
    .catch((reason: unknown) => reason);
  t.true(error instanceof TaskError && error.fatal, String(error));
  await controller.remove();
  return (error as Error).message;
}

slowTest("an image that is not there is named, with what to do, in one line", async (t) => {
  const missing = `${way.address}/missing:1`;
  t.is(
    await failure(t, missing),
    `web.1: image ${missing} cannot be pulled: its registry has no such image; check the image's name and tag`,
  );
  t.regex(
    await failure(t, "missing:1"),
    /^web\.1: image missing:1 cannot be pulled: its registry cannot be reached .*$/,
  );
  const labels = { "com.tswarm.pull": "never" };
  t.regex(
    await failure(t, missing, { labels }),
    /^web\.1: image .* pull policy is never; run "docker load" on the node.*$/,
  );
});

slowTest("an image for another platform is reported as such", async (t) => {
  const [arm, mainframe] = ["arm64", "s390x"].map((architecture) => ({ os: "linux", architecture }));
  await registry.push("one", "1", [arm!]);
  await registry.push("two", "1", [arm!, mainframe!]);
  t.regex(await failure(t, `${way.address}/one:1`), /its image was built for linux\/arm64, and this node is linux\//);
  t.regex(await failure(t, `${way.address}/two:1`), /it is not available for this node's platform/);
});

slowTest("a registry that asks for a password gets the service's", async (t) => {
  const closed = await RegistryBed.start("password");
  const wayIn = await RegistryProxy.open(bed.namespace, closed.address);
  t.teardown(() => {
    wayIn.close();
    closed.stop();
  });
  const config = join(bed.folder, "login");
  mkdirSync(config);
  const auths = { [wayIn.address]: { auth: btoa(`${USER}:${PASSWORD}`) } };
  writeFileSync(join(config, "config.json"), JSON.stringify({ auths }));
  const image = await published(wayIn, config);
  t.regex(await failure(t, image), /registry access denied \(no basic auth credentials\); .*run "docker login", then/);
  const credentials = { username: USER, password: PASSWORD, serverAddress: wayIn.address };
  const auth = registryAuth({ ...credentials, identityToken: "", registryToken: "" });
  const expired = registryAuth({ ...credentials, password: "expired", identityToken: "", registryToken: "" });
  t.regex(
    await failure(t, image, { pullOptions: { registryAuth: expired } }),
    /registry access denied \(.*unauthorized.*\); .*run "docker login", then/i,
  );
  const controller = bed.agent().controller(bed.task({ image, pullOptions: { registryAuth: auth } }));
  await controller.prepare(never, () => {});
  await controller.remove();
});

slowTest("tasks that want the same image share one pull, and it ends when none wants it any more", async (t) => {
  const image = await published();
  const proxy = await EngineProxy.start(join(bed.folder, "counting.sock"), bed.engine.socket);
  t.teardown(() => proxy.stop());
  const executor = bed.agent((line) => t.log(line), { socketPath: proxy.socket });
  t.teardown(() => way.heal());
  const stalled = way.stallAfter(HALF_WAY);
  const reason = new Error("not wanted any more");
  const waits = [1, 2].map(() => {
    const over = new AbortController();
    const controller = executor.controller(bed.task({ image }));
    let done: Promise<unknown> | undefined;
    const isUnderWay = new Promise<void>((resolve) => {
      const progress = (activity: string, amount?: string) => {
        if (/^pulling .*: .* of .* [KM]iB$/.test(`${activity}: ${amount}`)) resolve();
      };
      done = controller.prepare(over.signal, progress).catch((error: unknown) => error);
    });
    return { over, isUnderWay, done };
  });
  await Promise.all([stalled, ...waits.map(({ isUnderWay }) => isUnderWay)]);
  for (const { over, done } of waits) {
    t.is(proxy.requests.filter((request) => request === "POST /images/create").length, 1);
    t.deepEqual(proxy.abandoned, []);
    over.abort(reason);
    t.is(await done, reason);
  }
  // Closing the request cancels the pull. The engine's log does not show it if the download of the image's configuration has stalled too.
  await until("the request for the pull is closed", () => proxy.abandoned.includes("POST /images/create"));
  way.heal();
  const later = executor.controller(bed.task({ image }));
  await later.prepare(never, () => {});
  await later.remove();
});

slowTest("a pull that stalls half-way fails after a while, though the engine may repeat its numbers", async (t) => {
  const image = await published();
  const request = { image, auth: "", policy: "missing" } as const;
  t.teardown(() => way.heal());
  void way.stallAfter(HALF_WAY);
  await t.throwsAsync(
    storeWith(t, 2000).ensure(request, never, () => {}),
    { message: `image ${image} cannot be pulled: no data received for 2 seconds` },
  );
  way.heal();
  await storeWith(t).ensure(request, never, () => {});
  // The local image is used when the pull fails.
  void way.stallAfter(0);
  t.is(await storeWith(t, 500).ensure({ ...request, policy: "always" }, never, () => {}), image);
});

/** Pulls an image while the engine's only download is stalled. @returns the reports of its progress */
async function pullBehindAnother(t: ExecutionContext): Promise<string> {
  const clock = new ManualClock();
  const store = new ImageStore(new EngineClient(bed.engine.socket), t.log, 60_000, undefined, clock.after.bind(clock));
  const other = await RegistryProxy.open(bed.namespace, registry.address);
  t.teardown(() => other.close());
  const first = await published(other);
  const image = await published();
  const stalled = other.stallAfter(HALF_WAY);
  const over = new AbortController();
  const ahead = storeWith(t).ensure({ image: first, auth: "", policy: "missing" }, over.signal, () => {});
  await stalled;
  const leave = () => over.abort(new Error("not wanted any more"));
  const told: string[] = [];
  const behind = store.ensure({ image, auth: "", policy: "missing" }, never, (activity, amount) => {
    told.push(amount ?? activity);
    if (amount !== "queued behind other pulls") return;
    clock.advance(61_000);
    leave();
  });
  await Promise.all([t.throwsAsync(ahead), behind.finally(leave)]);
  t.is(await behind, image);
  return told.join();
}

slowTest("a pull may wait behind the layers of another image for longer than a download may stall", async (t) => {
  const told = await pullBehindAnother(t);
  // The containerd image store has no queue.
  if (chosenEngine().store !== "classic") return;
  // On a busy machine, a pull occasionally passes without being reported as waiting, which shows nothing about the time limit.
  t.regex(/queued behind/.test(told) ? told : await pullBehindAnother(t), /queued behind/);
});

slowTest("while its registry hangs, an image that the node has by digest is used, also for its tag", async (t) => {
  const tag = `${way.address}/pinned:latest`;
  const one = `${tag}@${await push(tag, "v1")}`;
  const two = `${tag}@${await push(tag, "v2")}`;
  for (const [image, version] of [
    [one, "v1"],
    [two, "v2"],
    [one, "v1"],
  ] as const) {
    t.is(await versionRun(image), version);
  }
  await push(tag, "v3");
  t.teardown(() => way.heal());
  let isAsked = false;
  void way.stallAfter(0).then(() => {
    isAsked = true;
  });
  t.is(await versionRun(one, "always"), "v1");
  t.is(await versionRun(tag, "never"), "v2");
  t.false(isAsked);
  t.is(await versionRun(tag.replace(/:latest$/, ""), "missing", 500), "v2");
  bed.docker("rmi", two.replace(":latest", ""));
  t.is(await versionRun(tag, "missing", 500), "v1");
  way.heal();
  t.is(await versionRun(tag), "v3", "a registry that answers has the last word");
});

slowTest("an image that was pulled by its tag is found by its digest after the tag has moved on", async (t) => {
  const tag = `${way.address}/moved:latest`;
  const old = `${tag}@${await push(tag, "v1")}`;
  const next = `${way.address}/next:latest`;
  await push(next, "v2");
  await docker("pull", tag);
  await docker("pull", next);
  bed.docker("tag", next, tag);
  t.is(await versionRun(old, "never"), "v1");
});

slowTest("tswarm's Docker socket resolves a tag at a registry that only its engine reaches", async (t) => {
  const digest = await registry.push("company", "1", [{ os: "linux", architecture: "amd64" }]);
  const nobody = () => {
    throw new Error("images are no matter of the cluster");
  };
  const user = new ApiUser(swarmRoutes({ manager: nobody, node: nobody, engineSocket: bed.engine.socket }));
  const answer = await user.ask(`GET /distribution/${way.address}/company:1/json`);
  t.like(answer, { status: 200, body: { Descriptor: { digest } } });
});

slowTest("pulled images are removed from the high threshold on, and down to the low one", async (t) => {
  const disk = join(bed.folder, "disk");
  mkdirSync(disk);
  execFileSync("mount", ["-t", "tmpfs", "-o", `size=${100 * 65_536}`, "tswarm", disk]);
  t.teardown(() => void execFileSync("umount", [disk]));
  let percent = 0;
  const fill = (more: number) => {
    percent += more;
    writeFileSync(join(disk, "images"), Buffer.alloc(percent * 65_536));
  };
  /** The engine's own disk is the machine's, so a file on the small one stands for its images. */
  const engine = new (class extends EngineImages {
    override remove(image: EngineImage): Promise<boolean> {
      return super.remove(image).finally(() => fill(-6));
    }
  })(new EngineClient(bed.engine.socket));
  const pauses = new EventEmitter();
  const pause = async () => {
    pauses.emit("begun");
    await once(pauses, "over");
  };
  const images = new NodeImages({
    stateDir: bed.folder,
    store: storeWith(t),
    engine,
    clock: { ...systemClock, pause },
    log: t.log,
    thresholds: DEFAULT_IMAGE_THRESHOLDS,
    info: () => ({ ServerVersion: "", DockerRootDir: disk }),
    tasks: () => [],
    listNamed: async () => [],
  });
  images.start();
  t.teardown(() => images.stop());
  const pulled = [await published(), await published(), await published()];
  for (const image of pulled) await images.ensure({ image, auth: "", policy: "missing" }, never, () => {});
  const keptAfter = async (morePercent: number) => {
    fill(morePercent);
    pauses.emit("over");
    await once(pauses, "begun");
    const names = (await engine.list()).flatMap((image) => image.names);
    return pulled.filter((image) => names.includes(image));
  };
  t.deepEqual(await keptAfter(84), pulled);
  t.deepEqual(await keptAfter(6), pulled.slice(2));
});

slowTest("an image is never removed by force, so a container that was created meanwhile keeps it", async (t) => {
  await bed.engine.load(makeImage({ tags: ["held:1"], config: { Cmd: ["held"] } }));
  const engine = new EngineImages(new EngineClient(bed.engine.socket));
  const image = await engine.find("held:1");
  bed.docker("create", "held:1");
  await t.throwsAsync(engine.remove(image!), { message: /conflict/ });
  t.deepEqual(await engine.find("held:1"), image);
});

slowTest("a full disk is reported as such", async (t) => {
  const image = await published();
  const folder = chosenEngine().store === "classic" ? "tmp" : "containerd/daemon/io.containerd.content.v1.content";
  const downloads = join(bed.folder, "engine/data", folder);
  const onHost = (...command: string[]) => {
    const [program, ...args] = bed.engine.hostCommand(command);
    execFileSync(program!, args);
  };
  onHost("mount", "-t", "tmpfs", "-o", "size=64k", "tswarm", downloads);
  onHost("mkdir", join(downloads, "ingest"));
  try {
    t.regex(
      await failure(t, image),
      /cannot be pulled: no space left on device; .*on the node run "docker image prune --all"/,
    );
  } finally {
    onHost("umount", downloads);
  }
});
