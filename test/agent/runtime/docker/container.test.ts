/** Tests containers that users change by hand, and containers that end by themselves. */
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import { sandboxesFolder } from "../../../../src/agent/engine/container-files.js";
import type { TaskController } from "../../../../src/agent/runtime/contract.js";
import { systemClock } from "../../../../src/async/clock.js";
import { SECRET_ENV_LABEL } from "../../../../src/model/secrets/secret-variables.js";
import { contentsOf, everythingIn } from "../../../security/secrets-search.js";
import { temporaryDirectory } from "../../../temporary-directory.js";
import { type EngineBed, IMAGE, never, untilTrapped, withEngineBed } from "../engine-bed.js";
import { EngineProxy } from "./engine-proxy.js";

let bed: EngineBed;
withEngineBed((started) => (bed = started));

const ONCE = /this container belongs to a task and can only be started once, by tswarm/;
const OBEDIENT = ["sh", "-c", "trap 'exit 0' TERM; while :; do sleep 0.1; done"];

interface Running {
  readonly controller: TaskController;
  readonly id: string;
}

function check(title: string, body: (t: ExecutionContext) => Promise<void>): void {
  test.serial(title, async (t) => {
    t.timeout(300_000);
    await body(t);
    t.is(bed.docker("ps", "--all", "--quiet"), "");
    t.deepEqual(readdirSync(join(bed.folder, "run/containers")), []);
    t.deepEqual(readdirSync(sandboxesFolder(join(bed.folder, "run"))), []);
  });
}

async function begin(fields: Parameters<EngineBed["task"]>[0] = { args: OBEDIENT }, limits = {}): Promise<Running> {
  const controller = bed.agent().controller(bed.task(fields, { spec: { resources: { limits } } }));
  const { containerId, pid } = await bed.launch(controller);
  if (fields.args === OBEDIENT) await untilTrapped(pid);
  return { controller, id: containerId! };
}

check("a terminal may change its size after its command has ended", async (t) => {
  const { controller } = await begin();
  const terminal = { rows: 24, columns: 80 };
  const session = await controller.exec!({ command: ["true"], env: [], dir: "", user: "", stdin: false, terminal });
  await Promise.all([text(session.stdout), session.exit]);
  await t.notThrowsAsync(session.resize(terminal));
  await controller.shutdown();
  await controller.remove();
});

check("a container that is stopped, killed or restarted by hand has failed, and does not run on", async (t) => {
  const message = "somebody stopped its container";
  for (const [command, code] of [["stop", 143] as const, ["kill", 137] as const, ["restart", 143] as const]) {
    const { controller, id } = await begin();
    const ended = controller.wait();
    if (command === "restart") t.throws(() => bed.docker(command, id), { message: ONCE });
    else bed.docker(command, id);
    t.deepEqual(await ended, { code, message, reason: "outside" }, command);
    t.false(await controller.isRunning(), command);
    await controller.remove();
  }
});

check("a container that is removed by hand has failed; nothing of its task stays", async (t) => {
  const { controller, id } = await begin();
  const ended = controller.wait().then(
    ({ message }) => message!,
    (error: Error) => error.message,
  );
  bed.docker("rm", "--force", id);
  t.regex(await ended, /^web\.1: its container is gone: somebody removed it$|^somebody stopped its container$/);
  t.false(await controller.isRunning());
  await controller.shutdown();
  await controller.remove();
});

check("a container that is paused by hand runs on, and can be stopped", async (t) => {
  const { controller, id } = await begin();
  const ended = controller.wait();
  for (const command of ["pause", "unpause", "pause"]) {
    bed.docker(command, id);
    await until(`the ${command} is noticed`, () => controller.isFrozen === (command === "pause"));
  }
  t.true(await controller.isRunning());
  await controller.shutdown();
  t.deepEqual(await ended, { code: 0 });
  await controller.remove();
});

check("a container whose task has ended is started by nobody else", async (t) => {
  const { controller, id } = await begin({ args: ["true"] });
  t.deepEqual(await controller.wait(), { code: 0 });
  t.throws(() => bed.docker("start", id), { message: ONCE });
  t.false(await controller.isRunning());
  await controller.remove();
});

check("a name that somebody has taken does not keep a task from running", async (t) => {
  const task = bed.task();
  bed.docker("create", "--name", `web.1.${task.id}`, "bed:1");
  const controller = bed.agent().controller(task);
  await bed.launch(controller);
  t.regex(bed.docker("ps", "--format", "{{.Names}}"), new RegExp(`^web\\.1\\.${task.id}-${bed.nodeId.slice(0, 8)}$`));
  await controller.terminate();
  await controller.remove();
  t.is(bed.docker("ps", "--all", "--format", "{{.Names}}"), `web.1.${task.id}`);
  bed.docker("rm", `web.1.${task.id}`);
});

check("a task that exceeds its memory limit is reported as out of memory", async (t) => {
  // dd writes to its whole buffer, so the memory is really allocated.
  const args = ["dd", "if=/dev/zero", "of=/dev/null", "bs=256M"];
  const { controller } = await begin({ args }, { memoryBytes: 32 * 1024 * 1024 });
  const { message, reason, ...exit } = await controller.wait();
  t.deepEqual(exit, { code: 137, signal: "SIGKILL" });
  // With the systemd cgroup driver, containerd may miss the event.
  t.regex(reason ?? "", /^(probably-)?out-of-memory$/);
  t.regex(message ?? "", /^(out of memory: killed|killed, probably out of memory) at 32 MiB$/);
  await controller.remove();
});

check("a command in a container that ends is killed with it", async (t) => {
  const { controller } = await begin();
  const command = ["sh", "-c", "echo begun; sleep 1000000"];
  const session = await controller.exec!({ command, env: [], dir: "", user: "", stdin: true });
  for await (const part of session.stdout) {
    t.is(String(part), "begun\n");
    break;
  }
  await controller.terminate();
  t.is(await session.exit, 137);
  await new Promise<void>((resolve) => session.stdin.write("to nobody", () => resolve()));
  await t.throwsAsync(async () => controller.exec!({ command, env: [], dir: "", user: "", stdin: true }), {
    message: "web.1: its container is not running",
  });
  await controller.remove();
});

check("a container's log is limited to 8 MiB, unless the service sets a limit", async (t) => {
  // The lines are long, because the engine takes its time for each.
  const args = ["sh", "-c", 'yes "$(printf %9999s)" | head -n 1500; echo last'];
  const logBytes = async (logDriver?: { name: string; options: Record<string, string> }) => {
    const controller = bed.agent().controller(bed.task({ args }, { spec: { logDriver } }));
    const { containerId } = await bed.launch(controller);
    await controller.wait();
    t.is(bed.docker("logs", "--tail", "1", containerId!), "last");
    const folder = dirname(bed.docker("inspect", "--format", "{{.LogPath}}", containerId!));
    const logs = readdirSync(folder).filter((name) => name.includes("-json.log"));
    const bytes = logs.reduce((sum, name) => sum + statSync(join(folder, name)).size, 0);
    await controller.remove();
    return bytes;
  };
  const limited = await logBytes();
  t.true(limited > 4 << 20 && limited < (8 << 20) + 30_000, `${limited} bytes`);
  t.true((await logBytes({ name: "json-file", options: { "max-size": "1g" } })) > 15_000_000);
});

check("the life of a container takes nine requests, and no sandbox of the engine", async (t) => {
  const proxy = await EngineProxy.start(join(bed.folder, "count.sock"), bed.engine.socket);
  t.teardown(() => proxy.stop());
  const executor = bed.agent(undefined, { socketPath: proxy.socket, engineTimeoutMs: 300_000 });
  await until("the engine is watched", () => proxy.requests.includes("GET /containers/json"));
  const logDriver = { name: "none" };
  const controller = executor.controller(bed.task({ stopSignal: "SIGKILL" }, { logDriver }));
  proxy.requests.length = 0;
  const { containerId: id } = await bed.launch(controller);
  t.is(bed.docker("inspect", "--format", "{{.NetworkSettings.SandboxID}}", id!), "");
  t.is(controller.health({ clock: systemClock, phase: "starting" }), undefined);
  const ended = controller.wait();
  await controller.anonymousVolumes();
  await controller.shutdown();
  await ended;
  await controller.remove();
  // The event of the start causes one more inspection if it arrives late.
  t.true(proxy.requests.length <= 10, proxy.requests.join("\n"));
});

check("a container has its hostname in /etc/hostname, unless its service mounts another file there", async (t) => {
  const source = join(bed.folder, "hostname");
  writeFileSync(source, "mounted\n");
  for (const [fields, expected] of [
    [{}, undefined],
    [{ hostname: "db-1", readOnly: true }, "db-1"],
    [{ mounts: [{ source, target: "/etc/hostname" }] }, "mounted"],
  ] as const) {
    const { controller, id } = await begin({ ...fields, stopSignal: "SIGKILL" } as Parameters<typeof begin>[0]);
    t.is(bed.docker("exec", id, "cat", "/etc/hostname"), expected ?? id.slice(0, 12));
    await controller.remove();
  }
});

check("a container that is started by hand can share the network and the names of a task", async (t) => {
  const { controller, id } = await begin({ hostname: "db-1" });
  const look = ["sh", "-c", "readlink /proc/self/ns/net; cat /etc/hostname /etc/hosts /etc/resolv.conf"];
  t.is(bed.docker("run", "--rm", "--network", `container:${id}`, IMAGE, ...look), bed.docker("exec", id, ...look));
  await controller.remove();
});

check("sidecars share their owner's resolv.conf, and no later agent or sidecar resets it", async (t) => {
  const task = bed.task();
  const owner = bed.agent().controller(task);
  const id = (await bed.launch(owner)).containerId!;
  const write = (line: string) => bed.docker("exec", id, "sh", "-c", `echo ${line} >/etc/resolv.conf`);
  const read = (container: string) => bed.docker("exec", container, "cat", "/etc/resolv.conf");
  write("nameserver 127.0.0.1");

  const agent = bed.agent();
  const adopted = agent.controller(task);
  await adopted.start(bed.sandbox);
  const borrowed = { ...bed.sandbox, ownerResolvConf: adopted.resolvConfPath! };
  const sidecar = agent.controller(bed.task());
  await sidecar.prepare(never, () => {});
  bed.docker("container", "prune", "--force");
  await t.throwsAsync(sidecar.start(borrowed), { message: /is being created again/ });
  await sidecar.prepare(never, () => {});
  const sidecarId = (await sidecar.start(borrowed)).containerId!;
  t.is(read(sidecarId), "nameserver 127.0.0.1");
  write("nameserver 127.0.0.2");
  t.is(read(sidecarId), "nameserver 127.0.0.2");
  await sidecar.remove();
  t.is(readFileSync(borrowed.ownerResolvConf, "utf8"), "nameserver 127.0.0.2\n");
  await adopted.remove();
});

for (const network of ["its sandbox", "the host's network"]) {
  check(
    `a container in ${network} and its further commands get a variable from a secret, and the engine does not`,
    async (t) => {
      const mark = "correct-horse";
      const value = `${mark} "\\n\\1 & | $HOME 'é'\n"env":[`;
      const target = { $case: "file" as const, value: { name: "pw", mode: 0o400 } };
      const host = {
        spec: { annotations: { name: "host", labels: { "com.docker.swarm.predefined": "true" } } },
        driverState: { name: "host" },
      };
      const task = bed.task(
        {
          args: ["sh", "-c", 'echo "$PASSWORD" >/dev/shm/seen; exec sleep 1000', '"env":['],
          user: "nobody",
          labels: { [`${SECRET_ENV_LABEL}PASSWORD`]: "pw" },
          secrets: [{ secretId: "id", secretName: "shop_pw.2", target }],
        },
        { networks: network === "its sandbox" ? [] : [{ network: host }] },
      );
      const runDir = temporaryDirectory(t, "/dev/shm");
      const payloads = { secret: () => Buffer.from(`${value}\r\n`), config: () => undefined, isComplete: () => true };
      await bed
        .agent(undefined, { runDir })
        .controller(task, payloads)
        .prepare(never, () => {});
      // A restarted agent has no secrets until it reaches a manager.
      const controller = bed.agent(undefined, { runDir }).controller(task);
      const id = (await controller.start(bed.sandbox)).containerId!;
      const script = 'until [ -s /dev/shm/seen ]; do sleep 0.01; done; cat /dev/shm/seen; echo "$PASSWORD"';
      const session = await controller.exec({
        command: ["sh", "-c", script],
        env: [],
        dir: "",
        user: "",
        stdin: false,
      });
      t.is(await text(session.stdout), `${value}\n${value}\n`);
      t.is(bed.docker("exec", "--env", "PASSWORD=other", id, "sh", "-c", "echo $PASSWORD"), "other");
      t.is(
        bed.docker("inspect", "--format", "{{.HostConfig.NetworkMode}}", id),
        network === "its sandbox" ? "none" : "host",
      );
      t.false(bed.docker("inspect", id).includes(mark));
      const files = everythingIn(join(bed.folder, "engine")).filter(
        ({ kind, path }) => kind === "file" && !/\/(?:bin|netns)\//.test(path),
      );
      t.deepEqual(
        files.filter(({ path }) => contentsOf(path).includes(mark)),
        [],
      );
      await controller.terminate();
      t.throws(() => bed.docker("start", id), { message: ONCE });
      await controller.remove();
      t.deepEqual(readdirSync(runDir, { recursive: true }).sort(), ["containers", "sandboxes"]);
    },
  );
}
