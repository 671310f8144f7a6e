/** Tests PostgreSQL on a pinned bind mount, on real nodes with engines and the real restic. Each host has a file system of its own at the same path. */
import { randomBytes } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { CommitRecord, DATABASE_CLIENT } from "../../scripts/database/commit-record.js";
import { Postgres } from "../../scripts/database/postgres.js";
import { witnessImage } from "../../scripts/database/witness.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { directoryVolumeName } from "../../src/model/volumes/volume-directories.js";
import { running, STEADY_LEADER, tasks, withCluster } from "../cluster/with-cluster.js";

const HOSTS = ["host1", "host2"];

test("a database on a bind mount stays with its data, and is backed up and restored", async (t) => {
  const setting = { hosts: HOSTS, clients: [DATABASE_CLIENT], engines: {}, daemonArguments: STEADY_LEADER };
  await withCluster(t, "hd", setting, async (cluster) => {
    const attempt = (line: string, ...more: string[]) => cluster.outcomeMeanwhile([...line.split(" "), ...more]);
    const tsctl = async (line: string, ...more: string[]) => {
      const { status, stdout, stderr } = await attempt(line, ...more);
      if (status !== 0) throw new Error(`tsctl ${line}: ${stderr}`);
      return stdout + stderr;
    };
    const refusal = async (line: string, ...more: string[]) => {
      const { status, stderr } = await attempt(line, ...more);
      t.not(status, 0, line);
      return oneLine(stderr);
    };
    const [disk, key, repository] = ["srv", "key", "backups"].map((name) => join(cluster.directory, name)) as [
      string,
      string,
      string,
    ];
    const shell = (host: string, text: string) => cluster.run(host, ["sh", "-ec", `cd ${disk}; ${text}`]).trim();
    const waits = (service: string, text: string) =>
      cluster.until(`${service} says "${text}"`, () =>
        tasks(cluster, service).some(({ error }) => error.includes(text)),
      );
    for (const folder of [disk, repository]) mkdirSync(folder);
    for (const host of HOSTS) cluster.run(host, ["mount", "-t", "tmpfs", "-o", "mode=755", "srv", disk]);
    writeFileSync(key, randomBytes(32).toString("hex"));
    await tsctl("secret create key", key);
    await tsctl("backup-target create nas --no-nightly --password-secret key --repository", repository);
    await cluster.engines.load(witnessImage());

    const path = join(disk, "app/db");
    const name = directoryVolumeName(path);
    const source = `type=bind,source=${path}`;
    const database = new Postgres(cluster.directory, { name: "db", runtime: "container", port: 5432, source });
    const { witness } = database;
    const label = `tswarm.volume.pin=${witness.dataFolder}`;
    for (const host of HOSTS) shell(host, "mkdir -p app/db");
    await tsctl("node update --availability pause host1");
    await cluster.controlMeanwhile(database.createArguments(1));
    await tsctl("node update --availability active host1");
    const record = new CommitRecord(cluster, database.port);
    t.teardown(() => record.stop());
    await record.untilCommits();

    const schedule = "tswarm.backup.schedule=0 3 1 1 *";
    t.regex(await refusal("service update db --label-add", schedule), /no volume of its own.*tswarm\.volume\.pin=/);
    const [before] = running(cluster, "db");
    t.regex(await tsctl("service update db --label-add", label, "--label-add", schedule), /do not cover.*\/record/);
    await cluster.until("it is listed", async () =>
      new RegExp(`${name} .*host2.*pinned`).test(await tsctl("volume ls")),
    );
    t.deepEqual([running(cluster, "db")[0]?.id, witness.starts.length], [before!.id, 1]);

    shell("host2", "echo outside >secret; ln -s ../../secret app/db/link");
    const saved = [...record.commits];
    await tsctl("volume backup", name);
    await record.untilCommits();
    await tsctl("node update --availability drain host2");
    await waits("db", "which is drained");
    t.regex(await refusal(`volume move ${name} --to host1`), /cannot be moved.*backup restore \S+ --to host1/);
    await tsctl("node update --availability active host2");
    await record.untilCommits();
    await tsctl("service update db --update-order start-first --env-add RELEASE=2");
    t.deepEqual(await record.lost(), []);

    shell("host2", "touch app/db/unsaved");
    t.regex(await tsctl(`volume restore ${name} --force`), /to remove it: delete \S+db\.before-restore-\d+ on host2/);
    await record.untilCommits();
    t.deepEqual(await record.lost(saved), []);
    t.regex(
      shell("host2", "ls app/*/unsaved; readlink app/db/link"),
      /^app\/db\.before-restore-\d+\/unsaved\n\.\.\/\.\.\/secret$/,
    );
    await tsctl(`volume restore ${name} --as plain`);
    await tsctl(`volume restore ${name} --as ${name}2`);
    t.is(shell("host2", "cat app/db2/cluster/PG_VERSION"), "15");
    t.regex(await tsctl(`volume rm ${name}2`), /the files stay/);
    t.is(shell("host2", "cat app/db2/cluster/PG_VERSION"), "15");

    await tsctl("service scale db=0");
    await cluster.until("it has stopped", () => database.servers.length === 0);
    shell("host2", "mv app/db app/lost; mkdir app/db");
    await tsctl("service scale --detach db=1");
    await waits("db", "is a new, empty directory");
    shell("host1", "rm -r app");
    await tsctl(`volume restore ${name} --to host1 --force`);
    await record.untilCommits();
    t.deepEqual([database.host, await record.lost(saved)], ["host1", []]);

    // Nothing but the repository is left: no service, no pin and no directory.
    await tsctl("service rm db");
    await cluster.until("it is removed", async () => (await attempt(`volume rm ${name}`)).status === 0);
    shell("host1", "rm -r app");
    shell("host2", "rm -r app");
    await tsctl(`volume restore ${name} --to host2`);
    await cluster.controlMeanwhile(database.createArguments(3, "--label", label));
    await record.untilCommits();
    t.deepEqual([database.host, await record.lost(saved)], ["host2", []]);
    t.deepEqual(
      witness.starts.slice(1).filter(({ isEmpty, overlaps }) => isEmpty || overlaps),
      [],
    );

    // A process on a volume with o=bind, which only one node has, and which is a disk of its own there.
    shell("host2", "mkdir files; mount -t tmpfs files files; ln -s files link");
    const files = directoryVolumeName(join(disk, "files"));
    const create = (folder: string) =>
      `service create --name files --label tswarm.volume.pin=/mnt --mount source=files,target=/mnt,volume-opt=type=none,volume-opt=o=bind,volume-opt=device=${join(disk, folder)} -- sleep 1000000`;
    t.regex(await refusal(create("link")), /on node host2, \S+ is a link to/);
    await tsctl(create("files"));
    t.is(running(cluster, "files")[0]?.node, "host2");
    shell("host2", "echo saved >files/note");
    await tsctl("volume backup", files);
    t.regex(await refusal(`volume restore ${files} --force`), /is a mount point.*--as \S+--restored/);
    await tsctl(`volume restore ${files} --as ${files}--restored`);
    t.is(shell("host2", "cat files/restored/note"), "saved");
    await tsctl(`volume restore ${files} --to host1 --force`);
    await cluster.until("it runs on host1", () => running(cluster, "files")[0]?.node === "host1");
    t.deepEqual(
      HOSTS.map((host) => shell(host, "cat files/note")),
      ["saved", "saved"],
    );
  });
});
