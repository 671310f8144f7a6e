/** What a user of a real cluster sees after a killed task, a restore that fails on damage, and a deleted repository. Needs root. */
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { oneLine } from "../../src/model/text/message-parts.js";
import { withCluster } from "../cluster/with-cluster.js";

const STUBBORN = "trap '' TERM; [ -e /srv/rows ] || head -c 1M /dev/urandom >/srv/rows; while :; do sleep 1; done";

test("kills and damage are remembered, and a deleted repository is created again only on a command", async (t) => {
  await withCluster(t, "rf", { hosts: ["host1"], timeoutMs: 120_000 }, async (cluster) => {
    const tsctl = (line: string, ...more: string[]) => cluster.control([...line.split(" "), ...more]);
    const said = (line: string, status: number): string => {
      const outcome = cluster.outcome(line.split(" "));
      t.is(outcome.status, status, outcome.stderr);
      return outcome.stdout + oneLine(outcome.stderr);
    };
    const state = () => JSON.parse(tsctl("backup ls --format json")).at(-1).state as string;
    const key = join(cluster.directory, "key");
    const share = join(cluster.directory, "share");
    writeFileSync(key, "0123456789abcdef".repeat(4));
    mkdirSync(share);
    tsctl("secret create key", key);
    tsctl("backup-target create main --no-nightly --password-secret key --repository", share);
    const stop = "--stop-grace-period 1s --label tswarm.backup.stop=true";
    tsctl(`service create --name db ${stop} --mount source=db,target=/srv -- sh -c`, STUBBORN);

    t.regex(said("backup create db", 0), /warning: task \S+ did not stop by itself and was killed/);
    t.regex(said("backup ls db", 0), /a task was killed, so the data is as after a crash: \w{8}/);

    const packs = readdirSync(join(share, "volume-db/data"), { recursive: true }) as string[];
    const [pack] = packs
      .map((name) => join(share, "volume-db/data", name))
      .sort((a, b) => statSync(b).size - statSync(a).size);
    const content = readFileSync(pack!);
    writeFileSync(pack!, Buffer.from(content).fill(content[1000]! ^ 1, 1000, 1001));
    t.regex(said("backup restore --force db", 1), /as after a crash.*cannot be restored/s);
    t.is(state(), "damaged");
    t.regex(said("backup restore --force db", 2), /is damaged/);

    rmSync(join(share, "volume-db"), { recursive: true });
    t.regex(said("backup create db", 1), /"tsctl backup create --new-repository db"/);
    said("backup create --new-repository db", 0);
    t.is(state(), "ok");

    for (const name of readdirSync(share)) rmSync(join(share, name), { recursive: true });
    t.regex(said("backup create --cluster", 1), /"tsctl backup create --new-repository --cluster"/);
    said("backup create --new-repository --cluster", 0);
    t.regex(said("backup create db", 1), /"tsctl backup create --new-repository db"/);
  });
});
