/** Runs "Backup and restore" of docs/cluster.md with autolock, on a host with another address, and with wrong input. Needs root. */
import { execFileSync, spawnSync } from "node:child_process";
import { lstatSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { DAEMON } from "../../scripts/fabric/programs.js";
import { withCluster } from "../cluster/with-cluster.js";
import { temporaryDirectory } from "../temporary-directory.js";

const TSCTL = join(import.meta.dirname, "../../src/cli/main.js");
const HOSTS = ["host1", "host2"];

test("a locked cluster of two managers comes back from a file, on another host", async (t) => {
  const directory = temporaryDirectory(t);
  const file = join(directory, "backup");
  const key = join(directory, "key");
  const pipe = join(directory, "pipe");
  await withCluster(t, "fr", { hosts: HOSTS, managers: HOSTS, timeoutMs: 120_000 }, async (cluster) => {
    const refuses = (message: RegExp, args: readonly string[], host = "host1") => {
      const { status, stderr } = cluster.outcome(args, host);
      t.regex(stderr, message);
      t.is(status, 1);
    };
    cluster.control(["service", "create", "--name", "idle", "--", "sleep", "1000000"]);
    cluster.control(["cluster", "update", "--autolock"]);
    const unlockKey = cluster.control(["unlock-key", "--quiet"]);
    cluster.control(["backup", "--key-file", key, file]);
    const keyText = readFileSync(key, "utf8");
    execFileSync("mkfifo", [pipe]);
    refuses(/is the key file/, ["backup", "--key-file", key, key]);
    for (const path of [directory, pipe]) refuses(/is not a regular file/, ["backup", path]);
    t.is(readFileSync(key, "utf8"), keyText);
    const latest = join(directory, "latest");
    symlinkSync(file, latest);
    cluster.control(["backup", "--key-file", key, latest]);
    t.true(lstatSync(latest).isFile(), "a link is replaced, as in the releases");

    const nodeId = cluster.nodeId("host1");
    await Promise.all(HOSTS.map((host) => cluster.stopDaemon(host)));
    for (const host of HOSTS) cluster.leave(host);
    const stateDir = cluster.stateDir("host2");
    rmSync(stateDir, { recursive: true });
    const restore = (flags: readonly string[], input = "") => {
      const command = [DAEMON, "restore", "-d", stateDir, ...flags, file];
      const [program, ...args] = cluster.engines.command(cluster.host("host2"), command);
      return spawnSync(program!, args, { encoding: "utf8", input });
    };
    t.regex(restore([], "password").stderr, /not a valid backup key/);
    t.regex(restore(["--key-file", keyText.trim()]).stderr, /--key-file: cannot read the file \(ENOENT\)\n$/);
    t.regex(restore([], keyText).stdout, /start tswarmd\n +tsctl unlock\n +tsctl init --force-new-cluster\n/);

    await cluster.startWaiting("host2");
    await cluster.until("the manager is locked", () => /locked/.test(cluster.outcome(["node", "ls"], "host2").stderr));
    const init = ["init", "--force-new-cluster", "--advertise-addr", cluster.host("host2").address];
    refuses(/this manager is locked\b.*tsctl unlock/s, init, "host2");
    execFileSync(process.execPath, [TSCTL, "-s", cluster.socketOf("host2"), "unlock"], { input: unlockKey });
    t.regex(cluster.control([...init, "--task-history-limit", "7"], "host2"), /is now a manager/);
    t.regex(cluster.control(["info"], "host2"), /Retention Limit: +7\n/);
    t.is(cluster.nodeId("host2"), nodeId);
    t.is(cluster.control(["unlock-key", "--quiet"], "host2"), unlockKey);
    cluster.control(["service", "scale", "idle=2"], "host2");
  });
});
