/** Tests that a node follows the settings of its engine, and says that it runs containers only when a real one has run. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { EngineSettings } from "../../../../scripts/fabric/engine.js";
import { chosenEngine } from "../../../../scripts/fabric/engine-choice.js";
import { until } from "../../../../scripts/fabric/poll.js";
import { installRuntime, runtimePath } from "../../../../src/agent/engine/oci-runtime.js";
import { type Payloads, type TaskController, TaskError } from "../../../../src/agent/runtime/contract.js";
import type { DockerExecutor, DockerExecutorOptions } from "../../../../src/agent/runtime/docker/docker-executor.js";
import { ENGINE_UNPROVEN } from "../../../../src/model/labels/node-labels.js";
import { skipWithout } from "../../../skip-without.js";
import { type EngineBed, IMAGE, withEngineBed } from "../engine-bed.js";
import { EngineProxy } from "./engine-proxy.js";

const HAS_CDI = chosenEngine().release !== "bookworm";
const PAYLOADS: Payloads = { secret: () => Buffer.from("hush"), config: () => undefined, isComplete: () => true };
const secretAt = (name: string) => ({
  secrets: [
    { secretId: "s", secretName: "s", target: { $case: "file", value: { name, uid: "33", gid: "44", mode: 0o400 } } },
  ] as const satisfies unknown[],
});

let bed: EngineBed;
/** The settings that the engine reads only when it starts. */
const FIXED = HAS_CDI ? { features: { cdi: true }, "cdi-spec-dirs": ["/etc/docker/cdi"] } : {};
withEngineBed((started) => (bed = started), FIXED);

function check(title: string, body: (t: ExecutionContext) => Promise<void>): void {
  test.serial(title, async (t) => {
    t.timeout(300_000);
    rmSync(join(bed.folder, "run/proven-engine"), { force: true });
    await body(t);
  });
}

function agent(t: ExecutionContext, options: Partial<DockerExecutorOptions> = {}): DockerExecutor {
  const executor = bed.agent((line) => t.log(line), { needsProof: true, ...options });
  t.teardown(() => executor.stop());
  return executor;
}

function writeSettings({ runtimes = {}, ...settings }: EngineSettings): void {
  const all = { tswarm: { path: runtimePath(bed.folder) }, ...(runtimes as object) };
  const { features } = JSON.parse(readFileSync(bed.engine.configFile, "utf8")) as EngineSettings;
  writeFileSync(
    bed.engine.configFile,
    JSON.stringify({ ...FIXED, features, "default-runtime": "runc", ...settings, runtimes: all }),
  );
}

async function reload(settings: EngineSettings): Promise<void> {
  const describe = () => bed.docker("info", "--format", "{{.DefaultRuntime}} {{(index .Runtimes `tswarm`).Path}}");
  const path =
    (settings.runtimes as { tswarm?: { path: string } } | undefined)?.tswarm?.path ?? runtimePath(bed.folder);
  writeSettings(settings);
  bed.engine.reload();
  await until("the engine has reloaded", () => describe() === `${settings["default-runtime"] ?? "runc"} ${path}`);
}

async function untilProblem(executor: DockerExecutor, wanted: RegExp | undefined): Promise<void> {
  await until(`the node's problem is ${wanted}`, () => {
    const { problem } = executor.describe();
    return wanted ? wanted.test(problem ?? "") : problem === undefined;
  });
}

/** Writes a runtime that runs some commands before runc. */
function runtime(name: string, commands: string): string {
  const path = join(bed.folder, name);
  writeFileSync(path, `#!/bin/sh\n${commands}\nexec runc "$@"\n`, { mode: 0o700 });
  return path;
}

async function begin(executor: DockerExecutor, fields: Parameters<EngineBed["task"]>[0] = {}) {
  const controller: TaskController = executor.controller(bed.task(fields), PAYLOADS);
  return { controller, id: (await bed.launch(controller)).containerId! };
}

async function proxied(t: ExecutionContext): Promise<EngineProxy> {
  const proxy = await EngineProxy.start(join(bed.folder, "proxy.sock"), bed.engine.socket);
  t.teardown(() => proxy.stop());
  return proxy;
}

function leftovers(): readonly string[] {
  const images = bed.docker("images", "--all", "--format", "{{.Repository}}:{{.Tag}}").split("\n");
  const containers = bed.docker("ps", "--all", "--format", "{{.Names}}").split("\n");
  const files = readdirSync(join(bed.folder, "run/containers"));
  return [...images, ...containers, ...files].filter((name) => name !== IMAGE && name !== "");
}

check("a node claims containers once one has run, and leaves nothing of it, even after a kill", async (t) => {
  const proxy = await proxied(t);
  proxy.trouble = (request) => (request.endsWith("/start") ? "silence" : undefined);
  const killed = agent(t, { socketPath: proxy.socket });
  await until("the start is asked for", () => proxy.requests.some((request) => request.endsWith("/start")));
  t.is(killed.describe().problem, ENGINE_UNPROVEN);
  t.deepEqual(await killed.list(), [], "the container is no task's");
  proxy.stop();
  await killed.stop();
  t.is(leftovers().length, 3);

  const second = await proxied(t);
  await untilProblem(agent(t, { socketPath: second.socket }), undefined);
  t.deepEqual(leftovers(), []);

  second.requests.length = 0;
  await untilProblem(agent(t, { socketPath: second.socket }), undefined);
  t.deepEqual(
    second.requests.filter((request) => !request.startsWith("GET")),
    [],
    "a restart needs no new proof",
  );
});

check("a node that has containers keeps its claim while a slow engine is tested", async (t) => {
  const { controller } = await begin(agent(t, { needsProof: false }));
  const proxy = await proxied(t);
  proxy.trouble = (request) => (request === "POST /images/create" ? "silence" : undefined);
  const upgraded = agent(t, { socketPath: proxy.socket });
  await until("the image is asked for", () => proxy.requests.includes("POST /images/create"));
  t.is(upgraded.describe().problem, undefined);
  proxy.stop();
  await upgraded.stop();
  await controller.remove();
});

check("the node names the cause while containers cannot run, and its tasks run on", async (t) => {
  const executor = agent(t);
  await untilProblem(executor, undefined);
  const { controller } = await begin(executor);

  const other = join(bed.folder, "other");
  installRuntime(other);
  await reload({ runtimes: { tswarm: { path: runtimePath(other) } } });
  await untilProblem(
    executor,
    /other\/runtime\/tswarm, which belongs to another state directory; on the node, run "tswarmd engine-setup/,
  );
  const refused = await t.throwsAsync(begin(executor), { instanceOf: TaskError, message: /another state directory/ });
  t.false(refused.fatal);

  const refuse = `case "$*" in *" create "*) echo '{"level":"error","msg":"no time namespace"}' >>"$4"; exit 1; esac`;
  await reload({ "default-runtime": "old", runtimes: { old: { path: runtime("old", refuse) } } });
  await untilProblem(
    executor,
    /^a test container failed to start: no time namespace; check that .*old works and is new/,
  );

  const forget = `case "$*" in *" create "*) sed -i 's|\\("type":"network"\\),"path":"[^"]*"|\\1|' "\${4%/*}/config.json"; esac`;
  await reload({ "default-runtime": "deaf", runtimes: { deaf: { path: runtime("deaf", forget) } } });
  await untilProblem(executor, /did not get the network that tswarm had prepared/);

  // As gVisor does with its own network stack.
  const take = `case "$*" in *" start "*) nsenter --net --target "$(cat "\${4%/*}/init.pid")" ip address flush eth0; esac`;
  await reload({ "default-runtime": "stack", runtimes: { stack: { path: runtime("stack", take) } } });
  await untilProblem(executor, /has a network stack of its own/);

  await reload({});
  await untilProblem(executor, undefined);
  t.true(await controller.isRunning());
  await controller.remove();
  t.deepEqual(leftovers(), []);
});

check("containers get the default runtime with its arguments, and keep the one that created them", async (t) => {
  const executor = agent(t, { needsProof: false });
  const calls = join(bed.folder, "calls");
  const callsFor = (id: string) =>
    readFileSync(calls, "utf8")
      .split("\n")
      .filter((line) => line.includes(id));
  const next = join(bed.folder, "runtime/next");
  const follow = async (settings: EngineSettings, isGpu: boolean) => {
    await reload(settings);
    await until(
      "the node follows",
      () => (existsSync(next) && readFileSync(next, "utf8").includes("--cards")) === isGpu,
    );
  };
  const gpu = { path: runtime("gpu", `echo "$*" >>${calls}; shift 2`), runtimeArgs: ["--cards", "all"] };
  const earlier = await begin(executor);
  await follow({ "default-runtime": "gpu", runtimes: { gpu } }, true);
  const during = await begin(executor);
  t.regex(callsFor(during.id)[0]!, /^--cards all --root .* create /);
  bed.docker("exec", earlier.id, "true");
  await follow({ "default-runtime": "tswarm" }, false);
  const later = await begin(executor);
  for (const { controller } of [earlier, during, later]) await controller.remove();
  t.regex(callsFor(during.id).join("\n"), / delete /);
  t.deepEqual([...callsFor(earlier.id), ...callsFor(later.id)], []);
  await reload({});
});

check("a default runtime that is a shim is refused, also to containers of people", async (t) => {
  const proxy = await proxied(t);
  proxy.info = { DefaultRuntime: "io.containerd.kata.v2" };
  await untilProblem(agent(t, { socketPath: proxy.socket }), /io\.containerd\.kata\.v2 is a containerd shim/);
  const log = join(bed.folder, "log.json");
  t.like(
    t.throws(() => execFileSync(join(bed.folder, "runtime/next"), ["--log", log, "create", "id"])),
    { status: 1 },
  );
  t.regex(JSON.parse(readFileSync(log, "utf8")).msg, /is a containerd shim/);
});

check("Podman is named, and gets no container", async (t) => {
  const proxy = await proxied(t);
  proxy.info = { BuildahVersion: "1.28.2" };
  const executor = agent(t, { socketPath: proxy.socket });
  await untilProblem(executor, /^the engine is Podman/);
  await t.throwsAsync(begin(executor), { message: /Podman/ });
});

check("with SELinux the engine is told to label the files of a task", async (t) => {
  const proxy = await proxied(t);
  proxy.info = { SecurityOptions: ["name=seccomp,profile=builtin", "name=selinux"] };
  const executor = agent(t, { socketPath: proxy.socket, needsProof: false });
  const { controller, id } = await begin(executor, secretAt("key"));
  const modes = bed.docker("inspect", "--format", "{{range .Mounts}}{{.Destination}} {{.Mode}}\n{{end}}", id);
  const version = Number.parseInt(bed.docker("version", "--format", "{{.Server.Version}}"), 10);
  const hostname = version >= 28 ? ["/etc/hostname rw,Z"] : [];
  t.deepEqual(modes.split("\n").sort(), [
    ...hostname,
    "/etc/hosts rw,Z",
    "/etc/resolv.conf rw,Z",
    "/run/secrets/key ro,Z",
  ]);
  t.is(bed.docker("exec", id, "cat", "/run/secrets/key", "/etc/resolv.conf"), "hushnameserver 127.0.0.11");
  await controller.remove();
  const sidecar = await begin(executor, { labels: { "tswarm.network-of": "vpn" } });
  t.regex(bed.docker("inspect", "--format", "{{.HostConfig.Binds}}", sidecar.id), /:\/etc\/resolv.conf:rw,z/);
  await sidecar.controller.remove();
  await t.throwsAsync(begin(executor, secretAt("a:b")), { message: /secrets\/a:b: with SELinux.* has a colon/ });
});

check("a node offers CDI devices only if its engine has them", async (t) => {
  const executor = agent(t, { allowed: ["devices"], needsProof: false });
  await untilProblem(executor, undefined);
  t.is(
    executor.describe().plugins.some(({ name }) => name === "cdi-devices"),
    HAS_CDI,
  );
});

const withCdi = HAS_CDI ? check : skipWithout("an engine with CDI: see npm run engines");

withCdi("a task gets a CDI device", async (t) => {
  const executor = agent(t, { allowed: ["devices"], needsProof: false });
  await untilProblem(executor, undefined);
  const devices = [{ name: "a:1", containerEdits: { deviceNodes: [{ path: "/dev/card", hostPath: "/dev/zero" }] } }];
  const folder = join(bed.engine.configFile, "../cdi");
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, "card.json"), JSON.stringify({ cdiVersion: "0.6.0", kind: "example.com/card", devices }));
  await bed.engine.restart();
  const { controller, id } = await begin(executor, { labels: { "com.tswarm.devices": "example.com/card=a:1" } });
  t.is(bed.docker("exec", id, "stat", "-c", "%t:%T", "/dev/card"), "1:5");
  await controller.remove();
});
