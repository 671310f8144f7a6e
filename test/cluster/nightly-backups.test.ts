/** Creates a cluster's first target, with a real node that measures its volumes. test/manager/backups has the nights. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { withCluster } from "./with-cluster.js";

test("the first target covers the state and the pinned volumes, and says how large they are", async (t) => {
  await withCluster(t, "nb", { hosts: ["host1"], timeoutMs: 180_000 }, async (cluster) => {
    const tsctl = (line: string, ...rest: string[]) => cluster.control([...line.split(" "), ...rest]);
    const [share, key] = ["share", "key"].map((name) => join(cluster.directory, name)) as [string, string];
    mkdirSync(share);
    writeFileSync(key, "0123456789abcdef".repeat(4));
    tsctl("secret create key", key);
    const mounts =
      "--mount source=data,target=/mnt --mount source=cache,target=/srv,volume-label=tswarm.backup.schedule=off";
    tsctl(`service create --name db --update-monitor 100ms ${mounts} -- sleep 1000`);
    writeFileSync(
      join(tsctl("volume inspect --format {{.Mountpoint}} data").trim(), "rows"),
      Buffer.alloc(3 << 20, "row"),
    );
    const backups = () => JSON.parse(tsctl("volume inspect --format json data"))[0].backup;

    const { stderr } = cluster.outcome([
      ..."backup-target create main --password-secret key --repository".split(" "),
      share,
    ]);
    t.regex(
      stderr,
      /state is backed up at "30 3 \* \* \*".*\n.*: 1 volume with 3(\.\d+)? MiB\n {2}data: 3(\.\d+)? MiB\n/,
    );
    t.like(backups(), { target: "main", schedule: "0 3 * * *" });
    t.like(JSON.parse(tsctl("backup-target ls --format json")), [{ nightly: true, volumes: ["data"] }]);
    t.notRegex(cluster.outcome(["why"]).stdout, /backup/);
  });
});
