/** Tests `tsctl backup restore` on real nodes, with the real restic and a repository in a folder. */

import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { oneLine } from "../../src/model/text/message-parts.js";
import { heartbeatSeconds, running, tasks, withCluster } from "../cluster/with-cluster.js";

test("a volume is restored in place, beside itself, on another node, and after its node is lost", async (t) => {
  await withCluster(t, "vr", { hosts: ["host1", "host2"] }, async (cluster) => {
    const tsctl = (line: string, ...more: string[]) => cluster.control([...line.split(" "), ...more]);
    const restore = (flags: string) => cluster.outcome(`volume restore ${flags}`.split(" "));
    const folder = (host: string, name = "data") => join(cluster.stateDir(host), "volumes", name, "_data");
    const rows = (host: string, name?: string) => readFileSync(join(folder(host, name), "rows"), "utf8");
    const write = (host: string, text: string) => writeFileSync(join(folder(host), "rows"), text);
    const runsOn = (host: string) =>
      cluster.until(`db runs on ${host}`, () => running(cluster, "db")[0]?.node === host);

    const key = join(cluster.directory, "key");
    const repository = join(cluster.directory, "backups");
    writeFileSync(key, randomBytes(32).toString("hex"));
    mkdirSync(repository);
    tsctl(`update --dispatcher-heartbeat ${heartbeatSeconds()}s`);
    tsctl("secret create key", key);
    tsctl("backup-target create nas --no-nightly --password-secret key --repository", repository);
    tsctl("volume create --node host1 data");
    write("host1", "first");
    cluster.run("host1", ["chown", "70:70", folder("host1")]);
    cluster.run("host1", ["chmod", "700", folder("host1")]);
    tsctl("service create --name db --mount source=data,target=/mnt -- sleep 1000000");
    t.like(restore("data"), { status: 1, stderr: "tsctl: target nas has no backup of volume data\n" });
    const first = tsctl("volume backup data").trim();
    write("host1", "second");
    tsctl("volume backup data");
    write("host1", "unsaved");

    const unconfirmed = restore("data");
    t.is(unconfirmed.status, 2);
    t.regex(oneLine(unconfirmed.stderr), /replaces volume data on node host1.*\n.*nothing was changed, .* add --force/);
    const inPlace = restore("data --force");
    t.like(inPlace, { status: 0, stdout: "data\n" }, inPlace.stderr);
    const kept = /host1 keeps the previous data as (\S+)/.exec(inPlace.stderr)?.[1];
    t.deepEqual([rows("host1"), rows("host1", kept)], ["second", "unsaved"]);
    t.like(statSync(folder("host1")), { uid: 70, gid: 70, mode: 0o40700 });
    await runsOn("host1");

    t.is(restore(`data --backup ${first} --as earlier`).status, 0);
    t.deepEqual([rows("host1", "earlier"), rows("host1")], ["first", "second"]);

    const [moved] = JSON.parse(tsctl("volume restore data --to host2 --force --format json"));
    await runsOn("host2");
    t.deepEqual([rows("host2"), rows("host1", moved.oldCopies[0].name)], ["second", "second"]);

    await cluster.powerOff("host2");
    await cluster.until("host2 is down", () => /host2 +Down/i.test(tsctl("node ls")));
    t.regex(oneLine(restore("data").stderr), /make sure that the host is off\n.*add --force/);
    tsctl("node rm --force host2");
    await cluster.until("the task names the remedy", () =>
      tasks(cluster, "db").some(({ error }) => error.includes('"tsctl backup restore data"')),
    );
    t.is(restore("data").status, 0);
    await runsOn("host1");
    t.is(rows("host1"), "second");
    t.regex(tsctl("events --since 1h --until 0s"), /volume data was restored on host1 from backup/);

    tsctl("service update db --label-add", "tswarm.backup.dump=echo dumped");
    tsctl("volume backup data");
    t.regex(restore("data --force").stderr, /is a dump, which cannot replace the files/);
    t.is(restore("data --as dumped").status, 0);
    t.deepEqual([readFileSync(join(folder("host1", "dumped"), "dump"), "utf8"), rows("host1")], ["dumped\n", "second"]);
    t.notRegex(tsctl("volume ls"), /incoming/);
  });
});
