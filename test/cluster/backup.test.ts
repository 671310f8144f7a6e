/** Tests restoring a lost cluster from a backup that was taken while it ran. */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { DAEMON } from "../../scripts/fabric/programs.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { answersAt, running, webServer, withCluster } from "./with-cluster.js";

/** It is long enough not to occur in encrypted bytes by chance. */
const SECRET = "the secret that is kept";
/** Under systemd these files start the manager, with the addresses of its former host. */
const UNIT_FILES = ["manager/enabled", "manager/flags"];

test("a lost cluster comes back from its backup, with its services, secrets and nodes", async (t) => {
  const directory = temporaryDirectory(t);
  const setting = { hosts: ["host1", "host2"], clients: ["client"], daemonArguments: ["--engine-socket", "off"] };
  await withCluster(t, "bk", setting, async (cluster) => {
    const secret = join(directory, "secret");
    writeFileSync(secret, SECRET);
    cluster.control(["secret", "create", "password", secret]);
    const create = ["service", "create", "--name", "web", "--replicas", "2", "--publish", "8080:80"];
    cluster.control([...create, "--secret", "password", ...webServer()]);

    const stateDir = cluster.stateDir("host1");
    for (const name of UNIT_FILES) writeFileSync(join(stateDir, name), "");
    const file = join(directory, "backup");
    const key = join(directory, "key");
    t.regex(cluster.control(["backup", "--key-file", key, file]), /^Backup of host1 written to .*\n$/);
    t.deepEqual(
      [file, key].map((path) => (statSync(path).mode & 0o777).toString(8)),
      ["600", "600"],
    );
    t.false(readFileSync(file).includes(SECRET));
    const again = cluster.control(["backup", join(directory, "other")]);
    t.regex(again, /need this key to restore.*\n\n {4}SWMKEY-1-\S{43}\n$/s);

    // The cluster's only manager is lost, including its disk.
    const nodeId = cluster.nodeId("host1");
    const restore = (backup: string, keyFile = key) => {
      const command = [DAEMON, "restore", "-d", stateDir, "--key-file", keyFile, backup];
      const [program, ...args] = cluster.engines.command(cluster.host("host1"), command);
      const { status, stderr } = spawnSync(program!, args, { encoding: "utf8" });
      return { status, stderr };
    };
    t.regex(restore(file).stderr, /another tswarmd .* is using the state directory.*to stop that tswarmd/);
    // A manager that has only lost its daemon shuts down in its own time, and writes to its folder meanwhile.
    cluster.killManager("host1");
    await cluster.stopDaemon("host1", "SIGKILL");
    t.regex(restore(file).stderr, /already belongs to a node of a cluster; .*tswarmd leave --force/);
    cluster.leave("host1");
    rmSync(stateDir, { recursive: true, force: true });

    // Restoring from an invalid or truncated backup leaves no state behind.
    writeFileSync(join(directory, "short"), readFileSync(file));
    truncateSync(join(directory, "short"), statSync(file).size - 1);
    t.regex(restore(join(directory, "short")).stderr, /cannot be restored: it is truncated/);
    t.regex(restore(secret).stderr, /cannot be restored: it is not a backup/);
    t.regex(restore(join(directory, "other")).stderr, /cannot be restored: the key is wrong/);
    t.false(existsSync(join(stateDir, "membership.json")));

    t.deepEqual(restore(file), { status: 0, stderr: "" });
    for (const name of UNIT_FILES) t.false(existsSync(join(stateDir, name)), name);
    await cluster.startDaemon("host1", "--force-new-cluster");
    await cluster.until("both tasks run", () => running(cluster, "web").length === 2, 60_000);
    t.is(cluster.nodeId("host1"), nodeId);
    await cluster.until("the port answers for both", () => {
      const answers = answersAt(cluster, cluster.host("host1").address);
      return answers.length === 2 && answers.every((name, at) => name.startsWith(`web.${at + 1}`));
    });
    cluster.control(["service", "scale", "web=3"]);
  });
});
