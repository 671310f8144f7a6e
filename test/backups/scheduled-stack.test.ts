/** Backs up the two volumes of a stack on a schedule, with real nodes and restic, and kills the leader while the service is stopping. */
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { until } from "../../scripts/fabric/poll.js";
import { running, withCluster } from "../cluster/with-cluster.js";

const HOSTS = ["host1", "host2", "host3"];
const KEY = "0123456789abcdef0123456789abcdef";

/** The task writes one number to both volumes when it stops, which it does only once the test lets it. */
function composeFile(directory: string, schedule: string): string {
  const stop = `touch ${directory}/stopping; until [ -e ${directory}/go ]; do sleep 0.1; done; date +%N | tee /mnt/end >/srv/end; exit`;
  const volume = { labels: { "tswarm.backup.schedule": schedule, "tswarm.backup.stop": "true" } };
  const db = {
    "x-tswarm-process": true,
    command: ["sh", "-c", `trap '${stop}' TERM; while :; do sleep 0.1; done`],
    stop_grace_period: "5m",
    volumes: ["data:/mnt", "wal:/srv"],
  };
  const file = join(directory, "compose.json");
  writeFileSync(file, JSON.stringify({ services: { db }, volumes: { data: volume, wal: volume } }));
  return file;
}

test("a new leader finishes a scheduled backup of two volumes, which restic opens with the key alone", async (t) => {
  await withCluster(t, "bs", { hosts: HOSTS, managers: HOSTS }, async (cluster) => {
    const { directory } = cluster;
    const tsctl = (line: string, ...more: readonly string[]) => cluster.control([...line.split(" "), ...more]);
    const outcome = (line: string) => cluster.outcome(line.split(" "));
    const key = join(directory, "recovery.key");
    const folder = join(directory, "nas");
    writeFileSync(key, `${KEY}\r\n`);
    mkdirSync(folder);
    tsctl("secret create key", key);
    tsctl("backup-target create nas --no-nightly --password-secret key --repository", folder);
    t.regex(outcome("service create --name thief --secret key -- sleep 1").stderr, /only managers may have it/);
    t.regex(outcome("secret rm key").stderr, /in use by backup target nas/);

    const deploy = (schedule: string) => tsctl("stack deploy shop -c", composeFile(directory, schedule));
    deploy("off");
    const [first] = running(cluster, "shop_db");
    tsctl("stack deploy shop --detach -c", composeFile(directory, "@every 5s"));
    await until("the task is told to stop", () => existsSync(join(directory, "stopping")), { limitMs: 120_000 });
    t.regex(
      tsctl("events --since 1h --until 0s"),
      new RegExp(`${first!.id}.*it must stop briefly for a backup of its volume`),
    );
    tsctl("stack deploy shop --detach -c", composeFile(directory, "off"));

    t.true(cluster.killManager(await cluster.untilLeader()));
    writeFileSync(join(directory, "go"), "");
    const completed = () =>
      outcome("events --since 1h --until 0s --filter event=backup").stdout.match(/state.new=completed/g);
    await until("both backups are complete", () => completed()?.length === 2, { limitMs: 120_000 });
    await until("the service runs again", () => running(cluster, "shop_db").some(({ id }) => id !== first!.id), {
      limitMs: 120_000,
    });
    const [second] = running(cluster, "shop_db");
    deploy("@yearly");
    t.deepEqual(
      running(cluster, "shop_db").map(({ id }) => id),
      [second!.id],
    );

    const ends = ["shop_data", "shop_wal"].map((name) => {
      const digest = execFileSync("openssl", ["dgst", "-sha256", "-hmac", KEY], {
        input: `tswarm-backup-v1 volume ${name}`,
      });
      const env = { PATH: process.env.PATH, RESTIC_PASSWORD: digest.toString().trim().split(" ").at(-1) };
      const repository = ["--no-cache", "-r", join(folder, `volume-${name}`)];
      return execFileSync("restic", [...repository, "dump", "latest", "/volume/end"], { env }).toString();
    });
    t.regex(ends[0]!, /^\d+\n$/);
    t.is(ends[1], ends[0]);
  });
});
