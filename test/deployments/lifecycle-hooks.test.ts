/** Hooks of containers, from a Compose file to what tsctl shows. */

import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { running, STEADY_LEADER } from "../cluster/with-cluster.js";

let cluster: Cluster;
let folder: string;
const tsctl = (line: string, ...more: readonly string[]) => cluster.control([...line.split(" "), ...more]);
const flat = (line: string) => tsctl(line).replace(/\s+/g, " ");
const log = () => readFileSync(join(folder, "log"), "utf8").trim().split("\n");
const inShell = (line: string) => ["sh", "-c", line.replaceAll("$", "$$$$")];

function deploy(keys: object, ...flags: readonly string[]) {
  const file = join(cluster.directory, "compose.json");
  const command = inShell("trap 'echo signal >>/out/log; exit 0' TERM; while :; do sleep 0.1; done");
  const db = { image: "db:1", pull_policy: "never", command, volumes: [`${folder}:/out`], ...keys };
  const services = { db: { deploy: { update_config: { monitor: "100ms" } }, ...db } };
  // The tests look at what a failed hook leaves.
  writeFileSync(file, JSON.stringify({ services, "x-tswarm-rollback": false }));
  return cluster.outcomeMeanwhile(["stack", "deploy", "-c", file, ...flags, "shop"]);
}

test.before(async (t) => {
  t.timeout(600_000);
  const daemonArguments = [...STEADY_LEADER, "--allow", "privileged"];
  cluster = await Cluster.start({ hosts: ["host1"], engines: {}, daemonArguments, tag: `lh${process.pid % 10000}` });
  await cluster.engines.load(makeImage({ tags: ["db:1"] }));
  folder = join(cluster.directory, "out");
  mkdirSync(folder);
  writeFileSync(join(folder, "log"), "");
});
test.after.always(() => cluster?.remove());

test.serial("an existing service gains hooks with the flag, and a failed pre_stop is reported", async (t) => {
  const hooks = {
    post_start: [
      { command: "chmod 666 /out/log" },
      { command: inShell("echo $(id -u) $PWD $A >>log"), user: "1234", working_dir: "/out", environment: { A: "b" } },
    ],
    pre_stop: [{ command: inShell("echo pre_stop >>/out/log") }, { command: inShell("echo no replica; exit 3") }],
  };
  t.like(await deploy({}), { status: 0 });
  const [first] = running(cluster, "shop_db");
  t.regex(oneLine((await deploy(hooks)).stderr), /keeps running without pre_stop, .*--apply-ignored-keys/);
  t.is(running(cluster, "shop_db")[0]!.id, first!.id);
  t.like(await deploy(hooks, "--apply-ignored-keys"), { status: 0 });
  t.deepEqual(log(), ["signal", "1234 /out b"]);
  t.regex(flat("service inspect --pretty shop_db"), /Before the stop:? sh -c 'echo pre_stop/);
  tsctl("service update --force shop_db");
  t.deepEqual(log().slice(2), ["pre_stop", "signal", "1234 /out b"]);
  t.regex(flat("service ps --no-trunc shop_db"), /pre_stop hook 2 exited with status 3: no replica/);
  t.regex(flat("why"), /pre_stop hook 2 exited with status 3\. Output: no replica/);
  await cluster.until("the daemon has logged it", () =>
    /tswarmd: .*pre_stop hook 2 exited with status 3$/m.test(cluster.logs()),
  );
});

test.serial("a privileged hook has more capabilities than its container, and needs the flag", async (t) => {
  const command = inShell("grep CapEff /proc/self/status >>/out/log");
  const hooks = { post_start: [{ command }, { command, privileged: true }] };
  t.regex((await deploy(hooks)).stderr, /privileged: true for a hook.*--allow-privileges/s);
  const { status, stderr } = await deploy(hooks, "--allow-privileges");
  // On a machine that lacks a capability itself, runc refuses a command that asks for all of them.
  if (/post_start hook 2 .*unable to apply caps/.test(stderr)) return;
  t.is(status, 0, stderr);
  const [plain, privileged] = log()
    .slice(-2)
    .map((line) => BigInt(`0x${line.split("\t")[1]}`));
  t.true(privileged! > plain!);
});

test.serial(
  "a post_start that cannot run fails the deployment, and a label that cannot be read is refused",
  async (t) => {
    t.not((await deploy({ post_start: [{ command: "absent" }] })).status, 0);
    t.regex(flat("service ps --no-trunc shop_db"), /post_start hook 1 exited with status 12[67]: .*absent/);
    const cause =
      /post_start hook 1 exited with status 12[67]\. Correct the program or its settings [^.]*\. Output: .*absent/;
    await cluster.until("why names the hook", async () =>
      cause.test((await cluster.outcomeMeanwhile(["why"])).stdout.replace(/\s+/g, " ")),
    );
    const update = ["service", "update", "--container-label-add", "com.tswarm.pre-stop=[{", "shop_db"];
    t.regex((await cluster.outcomeMeanwhile(update)).stderr, /label com.tswarm.pre-stop: the value is not a JSON list/);
  },
);

test.serial("a failed handover fails the deployment and keeps the task, and the same file then succeeds", async (t) => {
  const keys = (VERSION: string) => ({
    environment: { VERSION },
    pre_stop: [{ command: inShell("test -e /out/standby || sleep 611") }],
    stop_grace_period: "5s",
    deploy: { update_config: { monitor: "100ms" }, labels: { "tswarm.update.on-pre-stop-failure": "pause" } },
  });
  tsctl("service rm shop_db");
  t.like(await deploy(keys("1")), { status: 0 });
  const ids = () => running(cluster, "shop_db").map(({ id }) => id);
  const before = ids();
  const { status, stderr } = await deploy(keys("2"));
  t.not(status, 0);
  const cause = /shop_db.1 has not handed over, and keeps running: pre_stop hook 1 took longer than 5s/;
  t.regex(stderr.replace(/\s+/g, " "), cause);
  t.regex(flat("why"), cause);
  t.deepEqual(ids(), before);
  await cluster.until("the hook was killed", () => !tsctl("exec shop_db.1 -- ps").includes("sleep 611"));
  writeFileSync(join(folder, "standby"), "");
  t.like(await deploy(keys("2")), { status: 0 });
  t.notDeepEqual(ids(), before);
  rmSync(join(folder, "standby"));
  tsctl("service rollback shop_db");
  t.regex(tsctl("exec shop_db.1 -- env"), /^VERSION=1$/m);
});
