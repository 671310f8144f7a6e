/** `tsctl run` on real hosts, for containers and processes. */

import { execFileSync, spawn, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { makeImage } from "../../../scripts/fabric/image.js";
import { withOneLine } from "../../one-line.js";
import { rounds } from "../../soak.js";
import { cluster, eventually, HOSTS, part, tsctl } from "./shared-cluster.js";

const TSCTL = resolve(import.meta.dirname, "../../../src/cli/tsctl.cjs");
const ENTRYPOINT = '#!/bin/sh\nexport ENTERED=yes\nexec "$@"\n';
const SERVE = "echo kept >/data/note; mkdir /www; echo web >/www/index.html; exec httpd -f -h /www";
const READ_ONLY = 'tsctl: /data (volume shop_data) is read-only; to write there, use "tsctl exec"\n';
/** The services that most tests run on. */
const RUNTIMES = ["shop_broken", "script"];

const words = (line: string, more: readonly string[]) => [TSCTL, "-s", cluster.socket, ...line.split(" "), ...more];

function run(line: string, script?: string, input: string | Buffer = "") {
  const args = words(`run ${line}`, script === undefined ? [] : ["--", "sh", "-c", script]);
  const options = { input, encoding: "utf8", timeout: 120_000, maxBuffer: 2 ** 26 } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, args, options);
  return { status, stdout, stderr };
}

/** Starts a program, and resolves when it has printed "up". */
async function begin(program: string, args: readonly string[]) {
  const child = spawn(program, args);
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (data) => (output += data));
  const ended = new Promise<number | null>((done) => child.on("close", done));
  await cluster.until("the command runs", () => output.includes("up"));
  return { child, ended, output: () => output };
}

const SLEEP = "echo up; exec sleep 987654";
const beginSleep = (service: string) => begin(process.execPath, words(`run ${service} -- sh -c`, [SLEEP]));

function untilRemoved(): Promise<void> {
  const containers = (host: string) =>
    execFileSync("docker", ["--host", `unix://${cluster.engines.of(host).socket}`, "ps", "--all"], {
      encoding: "utf8",
    });
  const sleeps = () => spawnSync("pgrep", ["-f", "^sleep 987654"]).status === 0;
  return cluster.until(
    "nothing is left of the task",
    () => !sleeps() && ![tsctl("task ls"), ...HOSTS.map(containers)].some((text) => text.includes(".run.")),
  );
}

const { test, soakTest } = part("run", async () => {
  await cluster.engines.load(
    makeImage({ tags: ["web:1"], files: { "/enter": ENTRYPOINT }, config: { Entrypoint: ["/enter"] } }),
  );
  const deploy = { placement: { constraints: ["node.hostname==host2"] } };
  const web = {
    image: "web:1",
    pull_policy: "never",
    command: ["sh", "-c", SERVE],
    stop_grace_period: "1s",
    deploy,
    environment: { COLOUR: "red" },
    secrets: ["token"],
    configs: ["motd"],
    volumes: ["data:/data"],
    labels: { "com.tswarm.secret-env.TOKEN": "token" },
    ports: [{ target: 80, published: 8080, mode: "host" }],
    healthcheck: { test: "test -e /www/index.html", interval: "1s", retries: 1, start_period: "60s" },
  };
  const broken = {
    image: "plain:1",
    pull_policy: "never",
    command: ["false"],
    deploy: { ...deploy, restart_policy: { delay: "1h" } },
  };
  const idle = { ...broken, volumes: ["unused:/data"], deploy: { replicas: 0 } };
  const noInit = { ...broken, init: false, deploy: { replicas: 0 } };
  const file = join(cluster.directory, "compose.json");
  const token = join(cluster.directory, "token");
  writeFileSync(token, "s3cret");
  const objects = {
    volumes: { data: {}, unused: {} },
    secrets: { token: { file: token } },
    configs: { motd: { content: "hi" } },
  };
  writeFileSync(file, JSON.stringify({ services: { web, broken, idle, noInit }, ...objects }));
  tsctl("stack deploy --detach --resolve-image never shop -c", file);
  tsctl(
    "service create --detach --name script --replicas 0 --network shop_default -e COLOUR=blue --constraint node.hostname==host2 -- false",
  );
  await eventually("web runs", () => cluster.runningTasks("shop_web") === 1);
});

test("a container has the service's settings and entrypoint, and cannot write to its volume", (t) => {
  const script = 'echo $ENTERED $COLOUR $TOKEN $(cat /run/secrets/token /motd /data/note) "{{x"; touch /data/new';
  t.deepEqual(withOneLine(run("shop_web", script)), {
    status: 1,
    stdout: "yes red s3cret s3crethikept {{x\n",
    stderr: `${READ_ONLY}touch: /data/new: Read-only file system\n`,
  });
});

soakTest("flags replace the service's settings, and a volume without data is empty", (t) => {
  const flags = "--entrypoint= -e TOKEN=other -e COLOUR=green -u nobody -w /tmp shop_web";
  t.is(run(flags, "echo $ENTERED $TOKEN $COLOUR $(id -un) $PWD").stdout, "other green nobody /tmp\n");
  t.like(run("shop_idle", "touch /data/new"), {
    status: 1,
    stderr: `tsctl: /data is empty and read-only: no node has data of volume shop_unused\ntouch: /data/new: Read-only file system\n`,
  });
});

soakTest("it reaches the service, and gets none of its requests", (t) => {
  const script = `mkdir /www; echo run >/www/index.html; httpd -h /www
    for i in $(seq 20); do wget -qO- web; sleep 0.1; done | uniq; nslookup -type=a tasks.web | grep -c '^Name'`;
  t.like(run("shop_web", script), { status: 0, stdout: "web\n1\n" });
  t.like(run("script", "echo $COLOUR; curl -s web"), { status: 0, stdout: "blue\nweb\n" });
});

for (const service of RUNTIMES) {
  test(`${service}: input, outputs and the exit status pass unchanged`, async (t) => {
    const input = "0123456789abcde\n".repeat(rounds(20_000, 200_000));
    const { status, stdout, stderr } = run(service, "cat; echo done >&2; exit 3", input);
    t.deepEqual([status, stdout === input, stderr], [3, true, "done\n"]);
    await untilRemoved();
  });

  soakTest(`${service}: a command that cannot start, or is killed, has the status that a shell gives it`, async (t) => {
    const statuses = [run(`${service} nosuch`), run(`${service} /etc/passwd`), run(service, "kill -TERM $$")];
    t.deepEqual(
      statuses.map(({ status }) => status),
      [127, 126, 143],
    );
    await untilRemoved();
  });

  soakTest(`${service}: it has a terminal, in which Ctrl-C ends any command`, async (t) => {
    const line = [process.execPath, ...words(`run ${service} -- sh -c`, [`'read x; stty size; ${SLEEP}'`])].join(" ");
    const child = spawn("script", ["-qec", `stty rows 31 columns 99; exec ${line}`, "/dev/null"]);
    let output = "";
    child.stdout.on("data", (data) => (output += data));
    const ended = new Promise((done) => child.on("close", done));
    child.stdin.write("\n");
    await cluster.until("the command runs", () => output.includes("up"));
    child.stdin.write("\x03");
    t.is(await ended, 130);
    t.regex(output, /31 99/);
  });

  soakTest(`${service}: it is removed when tsctl is killed, and when the agent is`, async (t) => {
    (await beginSleep(service)).child.kill("SIGKILL");
    await untilRemoved();
    const { ended, output } = await beginSleep(service);
    await cluster.stopDaemon("host2", "SIGKILL");
    t.is(await ended, 1);
    t.is(output(), "up\ntsctl: the command was aborted: node host2 disconnected during the request\n");
    await cluster.startDaemon("host2");
    await untilRemoved();
  });
}

soakTest("a reader that pauses loses no output of a container that has ended meanwhile", async (t) => {
  // The command ends once every buffer on the way is full, and leaves the number of bytes that it has written in its exit status.
  const script = `dd if=/dev/zero bs=4096 & written() { grep wchar /proc/$!/io; }
    while before=$(written); sleep 2; [ "$before" != "$(written)" ]; do :; done
    exit $(( \${before#* } / 4096 % 100 ))`;
  const child = spawn(process.execPath, words("run shop_broken -- sh -c", [script]), {
    stdio: ["ignore", "pipe", "ignore"],
  });
  const ended = new Promise((done) => child.on("close", done));
  t.teardown(() => void child.kill("SIGKILL"));
  await cluster.until("the task has ended", () => /\.run\..*(Complete|Failed)/.test(tsctl("task ls")), 15_000);
  let bytes = 0;
  child.stdout.on("data", (data: Buffer) => (bytes += data.length));
  const status = await ended;
  t.is((bytes / 4096) % 100, status as number);
});

soakTest("without an init, a command that cannot start has the same statuses", (t) => {
  const missing = run("shop_noInit nosuch");
  const plain = run("shop_noInit /etc/passwd");
  t.deepEqual([missing.status, plain.status], [127, 126]);
  t.regex(missing.stderr, /^tsctl: .*"nosuch": executable file not found.*\n$/);
});

soakTest("it is removed when tsctl falls silent, and when the leader ends", async (t) => {
  const silent = await beginSleep("script");
  t.teardown(() => void silent.child.kill("SIGKILL"));
  silent.child.kill("SIGSTOP");
  await untilRemoved();
  const { ended } = await beginSleep("shop_broken");
  cluster.killManager("host1");
  t.is(await ended, 1);
  await cluster.untilLeader();
  await untilRemoved();
});

test("the history names the run, and nothing keeps its arguments or blames the service", (t) => {
  const events = tsctl("events --since 1h --until 0s --format json");
  t.regex(events, /command run in the one-off task shop_web\.run on host2/);
  t.notRegex(events + cluster.logs(), /987654|ENTERED/);
  t.like(cluster.outcome(["why", "shop_web"]), { status: 0 });
});

soakTest("a drain stops it, and says so", async (t) => {
  const { ended, output } = await beginSleep("script");
  tsctl("node update --availability drain host2");
  t.teardown(() => void tsctl("node update --availability active host2"));
  t.is(await ended, 137);
  t.regex(output(), /^up\ntsctl: the task was stopped: .*drain.*\n$/);
  const { status, stderr } = run("script true");
  t.is(status, 1);
  t.regex(stderr, /^tsctl: cannot run a task of script: no suitable node .*\n$/);
});
