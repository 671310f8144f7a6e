/** Backs up and restores the volume of a process with the real restic. test/backups has the longer cases. */
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { running, withCluster } from "./with-cluster.js";

test("a volume is backed up by schedule and by hand, its service outlives a failed backup, and it is restored", async (t) => {
  await withCluster(t, "vb", { hosts: ["host1"], timeoutMs: 180_000 }, async (cluster) => {
    const tsctl = (...args: string[]) => cluster.control(args);
    const [share, key, fault] = ["share", "key", "fault"].map((name) => join(cluster.directory, name)) as string[];
    mkdirSync(share!);
    writeFileSync(key!, "0123456789abcdef".repeat(4));
    tsctl("secret", "create", "key", key!);
    tsctl("backup-target", "create", "main", "--no-nightly", "--repository", share!, "--password-secret", "key");

    // The task writes its last row as it stops. While the file "fault" exists it also takes the repository away, which fails the final pass.
    const repository = join(share!, "volume-data");
    const onStop = `echo flushed >/mnt/last; [ ! -e ${fault} ] || mv ${repository} ${repository}.away; exit`;
    const script = `trap '${onStop}' TERM; echo dirty >/mnt/last; cp /mnt/row /mnt/seen; while :; do sleep 1000 & wait; done`;
    tsctl(
      ...["service", "create", "--name", "db", "--mount", "source=data,target=/mnt", "--update-monitor", "100ms"],
      ...["--label", "tswarm.backup.stop=true", "--", "sh", "-c", script],
    );
    const file = (name: string) => join(tsctl("volume", "inspect", "--format", "{{.Mountpoint}}", "data").trim(), name);
    const startsAgain = async (work: () => unknown) => {
      const isReady = () => running(cluster, "db").length > 0 && textOf(file("last")) === "dirty\n";
      await cluster.until("the task is ready to stop", isReady);
      const before = running(cluster, "db")[0]!.id;
      await work();
      await cluster.until("another task runs", () => running(cluster, "db").some(({ id }) => id !== before));
    };

    writeFileSync(file("row"), "scheduled");
    const state = (): unknown => JSON.parse(tsctl("volume", "inspect", "--format", "json", "data"))[0].backup?.state;
    await startsAgain(async () => {
      tsctl("service", "update", "-d", "--label-add", "tswarm.backup.schedule=* * * * * *", "db");
      await cluster.until("a backup has begun", () => state() !== "none");
      tsctl("service", "update", "-d", "--label-rm", "tswarm.backup.schedule", "db");
      await cluster.until("it has succeeded", () => state() === "ok");
    });

    writeFileSync(file("row"), "by hand");
    let id = "";
    await startsAgain(() => {
      id = tsctl("volume", "backup", "--quiet", "data").trim();
    });

    writeFileSync(file("row"), "lost");
    writeFileSync(fault!, "");
    const failure = { message: /failed: node host1: repository .* does not exist/ };
    await startsAgain(() => t.throws(() => tsctl("volume", "backup", "data"), failure));
    rmSync(fault!);
    renameSync(`${repository}.away`, repository);
    const [newest, ...earlier] = tsctl("volume", "backups", "--quiet", "data").trim().split("\n");
    t.is(newest, id);
    t.not(earlier.length, 0);

    tsctl("service", "scale", "db=0");
    tsctl("volume", "restore", "--force", "data");
    t.deepEqual([textOf(file("row")), textOf(file("last"))], ["by hand", "flushed\n"]);
    rmSync(file("seen"), { force: true });
    tsctl("service", "scale", "db=1");
    await cluster.until("the task reads the restored row", () => textOf(file("seen")) === "by hand");
  });
});

function textOf(path: string): string {
  return readFileSync(path, { encoding: "utf8", flag: "a+" });
}
