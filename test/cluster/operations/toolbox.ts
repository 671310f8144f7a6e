/** `tsctl exec --image` on real hosts. */

import { execFileSync, spawn, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { ExecutionContext } from "ava";
import { makeImage } from "../../../scripts/fabric/image.js";
import { REGISTRY_USER, Registry } from "../../../scripts/fabric/registry.js";
import { oneLine } from "../../../src/model/text/message-parts.js";
import { cluster, eventually, part, tsctl } from "./shared-cluster.js";

const TSCTL = resolve(import.meta.dirname, "../../../src/cli/tsctl.cjs");
const DEFAULT_CAPABILITIES = "00000000a80425fb";
const CAPABILITIES = "awk '/^CapEff/ { print $2 }' /proc/self/status";
const SAME_NETWORK = '[ "$(readlink /proc/1/ns/net)" = "$(readlink /proc/self/ns/net)" ] && echo same';

function words(line: string, script?: string): readonly string[] {
  const command = script === undefined ? [] : ["sh", "-c", script];
  return [TSCTL, "-s", cluster.socket, "exec", ...line.split(" "), ...command];
}

function exec(line: string, script?: string, input = "") {
  const env = { ...process.env, DOCKER_CONFIG: cluster.directory };
  const options = { input, env, encoding: "utf8", timeout: 120_000 } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, words(line, script), options);
  return { status, stdout, stderr };
}

const toolbox = (line: string, script?: string, input?: string) => exec(`--image box:1 ${line}`, script, input);

/** Starts a toolbox whose shell waits for a child. */
async function begin(t: ExecutionContext, target: string) {
  const child = spawn(process.execPath, words(`--image box:1 ${target}`, "echo up; sleep 987653; true"));
  t.teardown(() => void child.kill("SIGKILL"));
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (data) => (output += data));
  const ended = new Promise<number | null>((done) => child.on("close", done));
  await cluster.until("the toolbox runs", () => output.includes("up"));
  return { child, ended, output: () => output };
}

function untilRemoved(): Promise<void> {
  const list = ["--host", `unix://${cluster.engines.of("host2").socket}`, "ps", "--all"];
  const isIn = (text: string) => text.includes(".toolbox.");
  return cluster.until(
    "nothing is left of the toolbox",
    () => !isIn(execFileSync("docker", list, { encoding: "utf8" })) && !isIn(tsctl("task ls")),
  );
}

const { test, soakTest } = part("toolbox", async () => {
  const config = { Entrypoint: ["echo", "own"], Cmd: ["command"] };
  await cluster.engines.load(makeImage({ tags: ["box:1"], config }));
  const common = {
    image: "plain:1",
    pull_policy: "never",
    stop_grace_period: "0s",
    deploy: { placement: { constraints: ["node.hostname==host2"] } },
  };
  const web = {
    ...common,
    command: ["sh", "-c", "rm /bin/sh; exec httpd -f -p 127.0.0.1:80 -h /www"],
    environment: { COLOUR: "red" },
    secrets: ["token"],
  };
  // It has the name of a program that orphans harm, and leaves them visible as zombies. It never becomes healthy.
  const db = {
    ...common,
    command: ["sh", "-c", "cp /bin/busybox /postgres; exec -a sleep /postgres 1000000"],
    cap_drop: ["ALL"],
    healthcheck: { test: "false", interval: "1h", start_period: "1h" },
  };
  const idle = { ...common, command: ["sleep", "1000000"] };
  const side = { ...idle, network_mode: "service:web", deploy: {} };
  const outer = { ...idle, network_mode: "host", cap_drop: ["ALL"] };
  const file = join(cluster.directory, "compose.json");
  const token = join(cluster.directory, "token");
  writeFileSync(token, "s3cret");
  writeFileSync(file, JSON.stringify({ services: { web, db, side, outer }, secrets: { token: { file: token } } }));
  tsctl("stack deploy --detach --resolve-image never box -c", file);
  await eventually("the tasks run", () => ["box_side", "box_outer"].every((name) => cluster.runningTasks(name) === 1));
  await eventually("db has started", () => exec("box_db true").status === 0);
});

test("it has the network, names and processes of a task without a shell, and none of its settings", (t) => {
  t.not(exec("box_web", "true").status, 0);
  const script = `wget -qO- 127.0.0.1; echo; cat /proc/1/comm; nslookup -type=a tasks.web | grep -c '^Name'
    echo "[$COLOUR]" $(ls /run); cat /proc/1/root/run/secrets/token; echo; ${CAPABILITIES}; echo x >>/etc/hosts`;
  const { stdout, stderr } = toolbox("box_web", script);
  t.is(stdout, `hello\nhttpd\n1\n[]\ns3cret\n${DEFAULT_CAPABILITIES}\n`);
  t.regex(stderr, /^.*\/etc\/hosts: Read-only file system\n$/);
});

test("it takes the flags of exec, and runs the image's command by default", (t) => {
  t.deepEqual(toolbox("box_web"), { status: 0, stdout: "own command\n", stderr: "" });
  const script = "cat; echo $A $(id -un) $PWD >&2; exit 3";
  t.deepEqual(toolbox("-e A=b -u nobody -w /tmp box_web", script, "in"), {
    status: 3,
    stdout: "in",
    stderr: "b nobody /tmp\n",
  });
  t.is(toolbox("box_web nosuch").status, 127);
});

test("it joins a sidecar, and has no more capabilities than a task in the host's network", (t) => {
  t.is(toolbox("box_side", `cat /proc/1/comm; ${SAME_NETWORK}; wget -qO- 127.0.0.1`).stdout, "sleep\nsame\nhello");
  const script = `${SAME_NETWORK}; ${CAPABILITIES}; grep -c '^127.0.0.1.localhost' /etc/hosts`;
  t.is(toolbox("box_outer", script).stdout, "same\n0000000000000000\n1\n");
});

test("a private image is pulled with the user's credentials, and a missing one gets one line", async (t) => {
  // An engine needs no TLS for a registry on its loopback.
  const host = { ...cluster.host("host2"), address: "127.0.0.1" };
  const registry = await Registry.start(host, join(cluster.directory, "registry"), { password: "first secret" });
  t.teardown(() => registry.remove());
  await registry.push("tools:1", { files: { "/note": "private" } });
  const auths = { [registry.address]: { auth: btoa(`${REGISTRY_USER}:first secret`) } };
  writeFileSync(join(cluster.directory, "config.json"), JSON.stringify({ auths }));
  const missing = exec(`--with-registry-auth --image ${registry.image("tools:2")} box_web`);
  t.is(missing.status, 1);
  t.regex(
    oneLine(missing.stderr),
    /^(tsctl: pulling .*\n)?tsctl: cannot start a toolbox in box_web\.1: .*tools:2.*\n$/,
  );
  const pulled = exec(`--with-registry-auth --image ${registry.image("tools:1")} box_web cat /note`);
  t.like(pulled, { status: 0, stdout: "private" });
});

test("it goes with its client, and leaves no orphan to a task that is not healthy yet", async (t) => {
  (await begin(t, "box_db")).child.kill("SIGKILL");
  await untilRemoved();
  const interrupted = await begin(t, "box_db");
  interrupted.child.kill("SIGINT");
  t.true((await interrupted.ended)! > 128);
  t.is(exec("box_db ps -o comm").stdout, "COMMAND\npostgres\nps\n");
});

test("it is no replica and no problem, and ends with its task in an update", async (t) => {
  const { ended, output } = await begin(t, "box_web");
  t.is(cluster.runningTasks("box_web"), 1);
  t.like(cluster.outcome(["why", "box_web"]), { status: 0 });
  tsctl("service update --detach --force --no-resolve-image box_web");
  t.is(await ended, 137);
  t.regex(output(), /^up\n(tsctl: the toolbox was stopped: task box_web\.1 has ended\n)?$/);
  await untilRemoved();
  const events = tsctl("events --since 1h --until 0s --format json");
  t.regex(events, /toolbox box:1 opened in task box_web\.1 on host2/);
  t.notRegex(events + cluster.logs(), /987653/);
});

soakTest("it goes when the agent is killed, and its task stays", async (t) => {
  const { ended } = await begin(t, "box_db");
  await cluster.stopDaemon("host2", "SIGKILL");
  t.is(await ended, 1);
  await cluster.startDaemon("host2");
  await untilRemoved();
  await eventually("db has only its own process", () => exec("box_db ps -o comm").stdout === "COMMAND\npostgres\nps\n");
});
