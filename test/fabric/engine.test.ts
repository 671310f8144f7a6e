/** Tests what other tests expect of real engines on hosts of the fabric. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test from "ava";
import { Engine } from "../../scripts/fabric/engine.js";
import { controlGroupOf } from "../../scripts/fabric/engine-host.js";
import { HostFabric } from "../../scripts/fabric/host-fabric.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { until } from "../../scripts/fabric/poll.js";
import { processesOf, tracesOnMachine } from "../leaks/traces.js";

const IMAGE = makeImage({
  tags: ["greeter:1", "greeter:latest"],
  files: { "/bin/greet": "#!/bin/sh\necho hello from $WHO\n" },
  config: { Cmd: ["greet"], Env: ["WHO=tswarm"], StopSignal: "SIGKILL" },
});

test("an engine runs a container, finds it after a restart, and leaves nothing; the leak check would see it", async (t) => {
  t.timeout(300_000);
  const fabric = HostFabric.create({ tag: `e${process.pid % 10000}`, hosts: ["a"] });
  const folder = mkdtempSync(join(tmpdir(), "tswarm-engine-"));
  t.teardown(() => {
    fabric.remove();
    rmSync(folder, { recursive: true, force: true });
  });
  const { namespace } = fabric.host("a");
  const group = controlGroupOf(namespace);
  const engine = await Engine.start({ namespace, folder: join(folder, "a"), name: "a" });
  const docker = (...args: string[]) => run("docker", "--host", `unix://${engine.socket}`, ...args);
  try {
    await engine.load(IMAGE);
    t.is(docker("run", "--rm", "--user", "nobody", "greeter:1"), "hello from tswarm");
    t.is(docker("info", "--format", "{{.Name}}"), "a");

    docker("run", "--detach", "--name", "stays", "--publish", "8080:80", "greeter", "sleep", "1000000");
    writeFileSync(engine.configFile, '{"runtimes":{"other":{"path":"/usr/sbin/runc"}}}');
    engine.reload();
    await until(
      "the engine has the new runtime",
      () => docker("info", "--format", "{{json .Runtimes}}").includes("other"),
      { intervalMs: 50 },
    );

    const killed = engine.pid;
    await engine.kill();
    t.false(existsSync(`/proc/${killed}`));
    await engine.restart();
    t.is(docker("ps", "--all", "--format", "{{.Names}}"), "stays");

    seesWhatOthersMount(engine, namespace);

    docker("start", "stays");
    await engine.powerOff();
    t.deepEqual(processesNaming(folder), []);
    await engine.restart();
    t.is(docker("ps", "--format", "{{.Names}}"), "");
    docker("start", "stays");

    const traces = tracesOnMachine().join("\n");
    t.true(traces.includes(`folder ${folder}`));
    t.regex(traces, new RegExp(`^cgroup .*/${group}$`, "m"));
    const processes = processesNaming(folder).join("\n");
    for (const program of [/: dockerd /, /(?:: |\/bin\/)containerd /, /\/containerd-shim-runc-v2 /])
      t.regex(processes, program);
  } finally {
    await engine.remove();
  }
  t.false(tracesOnMachine().some((line) => line.startsWith("cgroup ") && line.endsWith(`/${group}`)));
  t.deepEqual(readdirSync(folder), []);
  t.deepEqual(processesNaming(folder), []);

  /** Checks that namespaces are visible machine-wide whoever creates them, and that the host's daemons share mounts that the machine does not see. */
  function seesWhatOthersMount(engine: Engine, namespace: string): void {
    const outside = `${namespace}-out`;
    const inside = `${namespace}-in`;
    const mounted = join(folder, "a/mounted");
    const onHost = (...command: string[]) => run(...(engine.hostCommand(command) as [string, ...string[]]));
    run("ip", "netns", "add", outside);
    onHost("ip", "netns", "add", inside);
    onHost("mkdir", mounted);
    onHost("mount", "-t", "tmpfs", "tswarm", mounted);
    const engines = readFileSync(`/proc/${engine.pid}/mountinfo`, "utf8");
    const machines = readFileSync("/proc/self/mountinfo", "utf8");
    for (const name of [outside, inside]) {
      t.true(engines.includes(` /run/netns/${name} `));
      t.true(machines.includes(` /run/netns/${name} `));
      run("ip", "netns", "del", name);
    }
    t.true(engines.includes(` ${mounted} `));
    t.false(machines.includes(` ${mounted} `));
  }
});

function run(program: string, ...args: readonly string[]): string {
  return execFileSync(program, args, { encoding: "utf8" }).trim();
}

/** Lists an engine's processes as the leak check sees them. Their command lines contain the engine's folder. */
function processesNaming(folder: string): readonly string[] {
  return processesOf("").filter((line) => line.includes(`${folder}/a/`));
}
