/** Tests a node on a host that is set up otherwise than the package expects, as its administrator sees it. */
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import type { EngineSettings } from "../../scripts/fabric/engine.js";
import { chosenEngine } from "../../scripts/fabric/engine-choice.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { BUILD, DAEMON } from "../../scripts/fabric/programs.js";
import { release } from "./registry-bed.js";

const HOST = "host1";
const CONTROL = join(BUILD, "src/cli/main.js");
const IMAGE = makeImage({ tags: ["web:1"], ...release("one") });
const WEB = ["service", "create", "--pull", "never", "--image", "web:1", "--publish", "8080:80"];

let cluster: Cluster;
test.before(async () => {
  cluster = await Cluster.start({ tag: `hs${process.pid % 10_000}`, hosts: [HOST], clients: ["client"], engines: {} });
  await cluster.engines.load(IMAGE);
});
test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster.logs());
});
test.after.always(() => cluster?.remove());

const onHost = (script: string) => cluster.run(HOST, ["sh", "-euc", script]);
/** Returns doctor's verbose report, with its wrapped lines joined. */
const doctor = () =>
  cluster
    .run(HOST, ["sh", "-c", '"$@" --verbose || :', "", process.execPath, CONTROL, "-s", cluster.socket, "doctor"])
    .replaceAll(/\n +/g, " ");

async function untilServed(): Promise<void> {
  const get = ["sh", "-c", `curl -s -m 2 http://${cluster.host(HOST).address}:8080/ || :`];
  await cluster.until("the published port answers", () => cluster.run("client", get) === "one\n");
}

function setUpEngine(stateDir: string): void {
  cluster.run(HOST, [DAEMON, "engine-setup", "--state-dir", stateDir, ...cluster.engines.setupFlags(HOST)!]);
}

test.serial("a runtime of another state folder is named by node ls, doctor and the task that waits", async (t) => {
  const cause = /runtime tswarm is .*other\/runtime\/tswarm, which belongs to another state directory/;
  t.regex(cluster.control(["node", "ls"]), /docker \d/);
  setUpEngine(join(cluster.directory, "other"));
  await cluster.until("node ls has the cause", () => cause.test(cluster.outcome(["node", "ls"]).stderr));
  t.regex(cluster.outcome(["node", "ls"]).stdout, / no\n$/);
  t.regex(doctor(), cause);
  cluster.control([...WEB, "--name", "web", "--detach"]);
  await cluster.until("the task has it", () => cause.test(cluster.control(["service", "ps", "web", "--no-trunc"])));
  setUpEngine(cluster.stateDir(HOST));
  await untilServed();
  t.regex(doctor(), /tasks +pass +tswarmd starts containers here/);
});

test.serial("the runtime comes back after daemon.json was rewritten, and why says what delays that", async (t) => {
  const engine = cluster.engines.of(HOST);
  const read = () => JSON.parse(readFileSync(engine.configFile, "utf8")) as EngineSettings;
  const { runtimes, ...settings } = read();
  const rewritten = { ...settings, labels: ["by=tool"] };
  writeFileSync(engine.configFile, JSON.stringify(rewritten));
  // The file is replaced through this name, so it cannot be written for now.
  const obstacle = `${engine.configFile}.new`;
  mkdirSync(obstacle);
  await engine.restart();
  const why = () => cluster.outcome(["why"]).stdout.replaceAll(/\s+/g, " ");
  await cluster.until("why names the file", () => /cannot be registered again: .*daemon\.json\.new/.test(why()));
  t.deepEqual(read(), rewritten);
  rmdirSync(obstacle);
  await untilServed();
  t.deepEqual(read(), { ...rewritten, runtimes });
});

test.serial("doctor reports a host that an earlier release left routing, and its command ends that", async (t) => {
  onHost("iptables -P FORWARD ACCEPT");
  const [, command] = /WARN +forwarding: .* Fix: to stop that, run "(sysctl [^"]*)"/.exec(doctor()) ?? [];
  onHost(command!);
  await cluster.until("the policy is DROP", () => onHost("iptables -S FORWARD").startsWith("-P FORWARD DROP"));
  await untilServed();
  t.regex(doctor(), /^forwarding +pass/m);
});

(chosenEngine().store === "classic" ? test.serial : test.serial.skip)(
  "with userns-remap a task has its network, and its secrets have the owners that the service names",
  async (t) => {
    cluster.control(["service", "rm", "web"]);
    const engine = cluster.engines.of(HOST);
    const file = (name: string, text: string) => {
      writeFileSync(join(cluster.directory, name), text);
      return join(cluster.directory, name);
    };
    onHost(`mount --bind ${file("subuid", "daemon:200000:65536\n")} /etc/subuid`);
    onHost(`mount --bind ${file("subgid", "daemon:300000:65536\n")} /etc/subgid; chmod o+x ${cluster.directory}`);
    const settings = JSON.parse(readFileSync(engine.configFile, "utf8")) as EngineSettings;
    writeFileSync(engine.configFile, JSON.stringify({ ...settings, "userns-remap": "daemon" }));
    await engine.restart();
    await engine.load(IMAGE);
    await cluster.until("the node runs containers again", () =>
      /docker \d/.test(cluster.outcome(["node", "ls"]).stdout),
    );
    cluster.control(["secret", "create", "key", file("key", "hush")]);
    cluster.control(["config", "create", "conf", file("conf", "loud")]);
    const payloads = ["--secret", "source=key,uid=33,gid=44,mode=0400", "--config", "source=conf,target=/a/b/conf"];
    await cluster.controlMeanwhile([...WEB, "--name", "mapped", ...payloads]);
    await untilServed();
    const inTask = (...command: string[]) => cluster.controlMeanwhile(["exec", "mapped.1", ...command]);
    t.regex(await inTask("cat", "/proc/self/uid_map"), /^ *0 +200000 /);
    const paths = ["/run/secrets/key", "/a/b/conf", "/run/secrets", "/a/b", "/etc/hosts", "/etc/resolv.conf"];
    t.is(await inTask("stat", "-c", "%u:%g", ...paths), `33:44\n${"0:0\n".repeat(5)}`);
    t.is(await inTask("cat", ...paths.slice(0, 2)), "hushloud");
  },
);

test.serial("with --no-host-access the node stops, rejects and is spared tasks that reach its host", async (t) => {
  const create = (name: string, ...flags: readonly string[]) =>
    cluster.outcome(["service", "create", "--name", name, "--restart-delay", "100ms", ...flags]);
  const image = ["--pull", "never", "--image", "web:1"];
  const bind = ["--opt", "type=none", "--opt", "o=bind", "--opt", `device=${cluster.directory}`];
  cluster.control(["volume", "create", ...bind, "bound"]);
  const refused = {
    process: [["--", "sleep", "1000"], "processes"],
    bind: [[...image, "--mount", `type=bind,src=${cluster.directory},dst=/host`], "bind mounts"],
    volume: [
      [...image, "--mount", "src=bound,dst=/host"],
      "volume driver options, which the existing volume bound has",
    ],
  } as const;
  for (const [name, [flags]] of Object.entries(refused)) t.like(create(name, ...flags), { status: 0 }, name);
  t.like(create("plain", ...image, "--mount", "src=plain,dst=/data"), { status: 0 });
  const plain = cluster.control(["service", "ps", "--quiet", "plain"]);

  await cluster.stopDaemon(HOST);
  await cluster.startDaemon(HOST, "--no-host-access");
  await cluster.untilReady();
  for (const [name, [, what]] of Object.entries(refused)) {
    const tasks = () => cluster.control(["service", "ps", name, "--no-trunc"]);
    await cluster.until(`${name} is stopped`, () => tasks().includes(`this node does not allow ${what}: `));
    t.is(cluster.runningTasks(name), 0);
  }
  // A supervisor outlives its task by a moment.
  await cluster.until("no process of a task is left", () => cluster.taskProcesses(HOST).length === 0);
  t.is(cluster.control(["service", "ps", "--quiet", "plain"]), plain);
  t.is(cluster.control(["exec", "plain", "--", "cat", "/www/index.html"]).trim(), "one");

  t.like(create("new", ...image, "--mount", "src=new,dst=/data"), { status: 0 });
  t.regex(create("admin", ...image, "--cap-add", "SYS_ADMIN").stderr, /no node allows the capability CAP_SYS_ADMIN/);
  t.regex(cluster.outcome(["volume", "create", ...bind, "other"]).stderr, /does not allow volume driver options/);
  t.regex(cluster.control(["node", "inspect", HOST]), /Host access: +disabled/);
  t.regex(doctor(), /NOTE +host access: disabled/);
});
