/** Uses the commands and views of backups as a new user does, on a real node with restic. */

import { randomBytes } from "node:crypto";
import { mkdirSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { oneLine } from "../../src/model/text/message-parts.js";
import { withCluster } from "../cluster/with-cluster.js";
import { grafanaQueries } from "../daemon/metrics/shipped-files.js";
import { openSection } from "../dashboard/browser/browser.js";
import { openDashboard } from "../monitoring/open-dashboard.js";
import { METRICS_PORT, Prometheus } from "../monitoring/prometheus.js";

const METRICS = `0.0.0.0:${METRICS_PORT}`;

test("a backup that succeeds, and one that fails, show in the commands, the metrics and the dashboard", async (t) => {
  await withCluster(t, "bc", { hosts: ["host1"], daemonArguments: ["--metrics-addr", METRICS] }, async (cluster) => {
    const tsctl = (line: string, ...more: readonly string[]) => cluster.control([...line.split(" "), ...more]);
    const outcome = (line: string) => cluster.outcome(line.split(" "));
    const key = join(cluster.directory, "recovery.key");
    const folder = join(cluster.directory, "nas");
    writeFileSync(key, randomBytes(32).toString("hex"));
    mkdirSync(folder);
    tsctl("secret create key", key);
    tsctl(
      "backup-target create nas --no-nightly --password-secret key --cluster-schedule @yearly --repository",
      folder,
    );
    const mount = "--mount source=data,target=/mnt --label tswarm.backup.schedule=@yearly";
    tsctl(`service create --name db ${mount} -- sh -c`, "date >/mnt/started; exec sleep 1000000");

    const { status, stdout, stderr } = outcome("volume backup data");
    t.is(status, 0, stderr);
    t.regex(
      oneLine(stderr),
      /^backing up volume data on host1 to nas\n(.*\n)* {2}copying the remaining changes while the writers are frozen/,
    );
    t.is(tsctl("volume backups data -q"), stdout);
    const ofState = tsctl("backup --target nas");
    t.true(tsctl("backup-target backups -q").startsWith(ofState));
    t.regex(tsctl("volume ls"), /^local +data .* pinned +.* ago$/m);

    renameSync(folder, `${folder}.unmounted`);
    t.is(outcome("volume backup data").status, 1);
    t.regex(tsctl("volume ls"), /^local +data .* pinned +failed$/m);
    t.regex(tsctl("why"), /^Warning about volume data: its backup has failed$/m);
    t.regex(tsctl("events --since 1h --until 0s --filter event=backup"), /volume backup data .*state.new=failed/);
    const prometheus = await Prometheus.start(cluster, "host1");
    await prometheus.untilFiring("TswarmVolumeBackupFailed: tsctl volume inspect data");
    t.deepEqual(prometheus.values('tswarm_backup_failed{volume="",target="nas"}'), [0]);
    t.deepEqual(
      grafanaQueries().filter((query) => query.includes("tswarm_backup_") && !prometheus.hadResult(query)),
      [],
      "panels without data",
    );

    const { page, complaints } = await openDashboard(t, cluster);
    await page.getByRole("heading", { name: "data: its backup has failed" }).waitFor();
    await openSection(page, "Volumes");
    const failure = page.getByRole("main").getByText("Its backup has failed");
    await failure.waitFor();
    renameSync(`${folder}.unmounted`, folder);
    tsctl("volume backup data");
    await failure.waitFor({ state: "detached" });
    t.deepEqual(complaints, []);
  });
});
