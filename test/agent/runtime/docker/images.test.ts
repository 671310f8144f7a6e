/** Tests pulling images from a registry, also when that fails. */
import { execFile, execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import test, { type ExecutionContext } from "ava";
import { makeImage } from "../../../../scripts/fabric/image.js";
import { until } from "../../../../scripts/fabric/poll.js";
import { TaskError } from "../../../../src/agent/runtime/contract.js";
import { EngineClient } from "../../../../src/agent/runtime/docker/engine-client.js";
import { ImageStore } from "../../../../src/agent/runtime/docker/image-store.js";
import { registryAuth } from "../../../../src/client/image/credentials.js";
import { PASSWORD, RegistryBed, USER } from "../../../client/image/registry-bed.js";
import { EngineBed } from "../engine-bed.js";
import { EngineProxy } from "./engine-proxy.js";
import { RegistryProxy } from "./registry-proxy.js";

let bed: EngineBed;
let registry: RegistryBed;
let way: RegistryProxy;
test.before(async (t) => {
  t.timeout(300_000);
  bed = await EngineBed.start();
  registry = await RegistryBed.start();
  way = await RegistryProxy.open(bed.namespace, registry.address);
});
test.after.always(async () => {
  way?.close();
  registry?.stop();
  await bed?.remove();
});

const never = new AbortController().signal;
const MEBIBYTE = 1024 * 1024;

function check(title: string, body: (t: ExecutionContext) => Promise<void>): void {
  test.serial(title, async (t) => {
    t.timeout(300_000);
    await body(t);
  });
}

/** Pushes a new image with a layer that the engine does not have. @returns its name */
async function published(to = way, config = bed.folder): Promise<string> {
  const image = `${to.address}/${randomBytes(4).toString("hex")}:1`;
  await bed.engine.load(makeImage({ tags: [image], files: { "/data": randomBytes(MEBIBYTE).toString("latin1") } }));
  // The push must be asynchronous, because the registry proxy runs in this process.
  const docker = ["--host", `unix://${bed.engine.socket}`, "--config", config];
  await promisify(execFile)("docker", [...docker, "push", "--quiet", image]);
  bed.docker("rmi", image);
  return image;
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

check("an image that is not there is named, with what to do, in one line", async (t) => {
  const missing = `${way.address}/missing:1`;
  t.is(
    await failure(t, missing),
    `web.1: image ${missing} cannot be pulled: its registry has no such image: check its name and tag`,
  );
  t.regex(
    await failure(t, "missing:1"),
    /^web\.1: image missing:1 cannot be pulled: its registry cannot be reached .*$/,
  );
  const labels = { "com.tswarm.pull": "never" };
  t.regex(await failure(t, missing, { labels }), /^web\.1: image .* is never pulled: "docker load" it there.*$/);
});

check("an image for another platform is reported as such", async (t) => {
  const [arm, mainframe] = ["arm64", "s390x"].map((architecture) => ({ os: "linux", architecture }));
  await registry.push("one", "1", [arm!]);
  await registry.push("two", "1", [arm!, mainframe!]);
  t.regex(await failure(t, `${way.address}/one:1`), /its image was built for linux\/arm64, and this node is linux\//);
  t.regex(
    await failure(t, `${way.address}/two:1`),
    /it was built for other platforms, and not for this node's, linux\//,
  );
});

check("a registry that asks for a password gets the service's", async (t) => {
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
  t.regex(await failure(t, image), /the registry refuses: no basic auth credentials: "docker login", then/);
  const credentials = { username: USER, password: PASSWORD, serverAddress: wayIn.address };
  const auth = registryAuth({ ...credentials, identityToken: "", registryToken: "" });
  const controller = bed.agent().controller(bed.task({ image, pullOptions: { registryAuth: auth } }));
  await controller.prepare(never, () => {});
  await controller.remove();
});

check("tasks that want the same image share one pull, and it ends when none wants it any more", async (t) => {
  const image = await published();
  const proxy = await EngineProxy.start(join(bed.folder, "counting.sock"), bed.engine.socket);
  t.teardown(() => proxy.stop());
  const executor = bed.agent((line) => t.log(line), { socketPath: proxy.socket });
  t.teardown(() => way.heal());
  const stalled = way.stallAfter(MEBIBYTE / 2);
  const reason = new Error("not wanted any more");
  const waits = [1, 2].map(() => {
    const over = new AbortController();
    const controller = executor.controller(bed.task({ image }));
    let done: Promise<unknown> | undefined;
    const isUnderWay = new Promise<void>((resolve) => {
      const progress = (text: string) => {
        if (/^pulling .*: .* of .* [KM]iB$/.test(text)) resolve();
      };
      done = controller.prepare(over.signal, progress).catch((error: unknown) => error);
    });
    return { over, isUnderWay, done };
  });
  await Promise.all([stalled, ...waits.map(({ isUnderWay }) => isUnderWay)]);
  for (const { over, done } of waits) {
    t.is(proxy.requests.filter((request) => request === "POST /images/create").length, 1);
    over.abort(reason);
    t.is(await done, reason);
  }
  // The engine abandons the pull too.
  await until("the engine cancels the pull", () =>
    /Not continuing with pull .* context canceled/.test(readFileSync(bed.engine.logFile, "utf8")),
  );
  way.heal();
  const later = executor.controller(bed.task({ image }));
  await later.prepare(never, () => {});
  await later.remove();
});

check("a pull that stalls half-way fails after a while", async (t) => {
  const image = await published();
  const store = new ImageStore(new EngineClient(bed.engine.socket), (line) => t.log(line), 2000);
  t.teardown(() => way.heal());
  void way.stallAfter(MEBIBYTE / 2);
  await t.throwsAsync(
    store.ensure({ image, auth: "", policy: "missing" }, never, () => {}),
    {
      message: `image ${image} cannot be pulled: nothing came for 2 seconds`,
    },
  );
  way.heal();
  await store.ensure({ image, auth: "", policy: "missing" }, never, () => {});
  // The local image is used when the pull fails.
  void way.stallAfter(0);
  await store.ensure({ image, auth: "", policy: "always" }, never, () => {});
});

check("a full disk is reported as such", async (t) => {
  const image = await published();
  const downloads = join(bed.folder, "engine/data/tmp");
  const onHost = (...command: string[]) => {
    const [program, ...args] = bed.engine.hostCommand(command);
    execFileSync(program!, args);
  };
  onHost("mount", "-t", "tmpfs", "-o", "size=64k", "tswarm", downloads);
  try {
    t.regex(
      await failure(t, image),
      /cannot be pulled: no space left on device: "docker image prune --all" on the node/,
    );
  } finally {
    onHost("umount", downloads);
  }
});
