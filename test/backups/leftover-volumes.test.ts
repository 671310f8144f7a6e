/** Restores the state beside its running original, onto its own volumes, and onto leftovers. Needs root. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { DAEMON } from "../../scripts/fabric/programs.js";
import { running, withCluster } from "../cluster/with-cluster.js";

test("a restore notices its original, and starts no service on a leftover volume", async (t) => {
  await withCluster(t, "lo", { hosts: ["host1"], engines: {}, timeoutMs: 120_000 }, async (cluster) => {
    const tsctl = (line: string) => cluster.control(line.split(" "));
    const outcome = (line: string) => cluster.outcome(line.split(" "));
    const docker = (line: string) =>
      cluster
        .run("host1", ["docker", "--host", `unix://${cluster.engines.of("host1").socket}`, ...line.split(" ")])
        .trim();
    const path = (name: string) => join(cluster.directory, name);
    const rows = (name: string) => join(docker(`volume inspect --format {{.Mountpoint}} ${name}`), "rows");
    const onHost = (command: readonly string[], input = "") => {
      const [program, ...args] = cluster.engines.command(cluster.host("host1"), command);
      return spawnSync(program!, args, { encoding: "utf8", input, timeout: 120_000 });
    };
    const untilRuns = (name: string) => cluster.until(`${name} runs`, () => outcome(`exec ${name} true`).status === 0);
    writeFileSync(path("key"), "0123456789abcdef".repeat(4));
    mkdirSync(path("share"));
    tsctl(`secret create key ${path("key")}`);
    tsctl(`backup-target create main --no-nightly --password-secret key --repository ${path("share")}`);
    for (const name of ["kept", "adopted", "restored"]) {
      tsctl(`service create --name ${name} --mount source=${name},target=/mnt -- sleep 1000000`);
      writeFileSync(rows(name), "new");
    }
    tsctl("backup create restored");
    tsctl("backup create --cluster");
    tsctl(`backup --key-file ${path("file-key")} ${path("file")}`);

    const fromTarget = [DAEMON, "restore", "--repository", path("share"), "--key-file", path("key"), "-d"];
    const fromFile = [DAEMON, "restore", "--key-file", path("file-key"), path("file"), "-d"];
    for (const [at, restore] of [fromTarget, fromFile].entries()) {
      const warned = onHost([...restore, path(`warned${at}`)]);
      t.regex(warned.stderr, /^tswarmd: warning: a manager of the backed-up cluster still answers at [^\n]*\n$/);
      t.is(warned.status, 0);
      const asked = path(`asked${at}`);
      const answer = (text: string) => onHost(["script", "-qec", [...restore, asked].join(" "), "/dev/null"], text);
      const declined = answer("\n");
      t.regex(declined.stdout, /still answers.*Restore all the same\?.*nothing was changed/s);
      t.deepEqual([declined.status, readdirSync(asked)], [1, []]);
      t.is(answer("y\n").status, 0);
      t.true(existsSync(join(asked, "membership.json")));
    }
    t.like(onHost([...fromTarget, path("rehearsal"), "--rehearsal"]), { status: 0, stderr: "" });

    await cluster.stopDaemon("host1");
    cluster.leave("host1");
    for (const name of ["adopted", "restored"]) {
      docker(`volume rm ${name}`);
      docker(`volume create ${name}`);
      writeFileSync(rows(name), "stale");
    }
    t.like(onHost([...fromTarget, cluster.stateDir("host1")]), { status: 0, stderr: "" });
    await cluster.startDaemon("host1");
    await untilRuns("kept");
    const why = (name: string) => outcome(`why ${name}`).stdout.replace(/\s+/g, " ");
    for (const name of ["adopted", "restored"]) {
      await cluster.until(`why explains ${name}`, () => why(name).includes(`tsctl volume pin ${name} --node host1`));
      t.deepEqual(running(cluster, name), []);
    }
    t.regex(why("restored"), /tsctl backup restore restored/);
    t.regex(outcome("backup create restored").stderr, /may be a leftover/);
    tsctl("volume pin adopted --node host1");
    tsctl("backup restore --force restored");
    for (const [name, text] of Object.entries({ kept: "new", adopted: "stale", restored: "new" })) {
      await untilRuns(name);
      t.is(readFileSync(rows(name), "utf8"), text);
    }
  });
});
