/** Tests restic's steps in the sandbox of the packaged unit, under a real systemd. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { NodeVolumes } from "../../src/agent/volumes/node-volumes.js";
import { RESTORABLE_FILES } from "../agent/backups/restic-bed.js";
import { DESCRIBE_TREE } from "../agent/volumes/transfer-bed.js";
import { SystemdBed } from "../packaging/systemd-bed.js";
import { PROJECT } from "../sources.js";

const UNITS = "systemctl list-units --all --plain --no-legend 'tswarm-backup-*'";
const STATE = "/var/lib/swarmd";

test("a volume is backed up and restored faithfully, and restic ends with the agent", async (t) => {
  t.timeout(300_000);
  const bed = await SystemdBed.boot(t);
  const volumes = new NodeVolumes({ stateDir: bed.shared, nodeId: "node" });
  for (const name of ["data", "endless"]) await volumes.create({ name, driver: "", options: {}, labels: {} });
  const child = `${process.execPath} ${PROJECT}/build/test/agent/backups/restic-child.js`;
  const changes = ["Type=oneshot", "Restart=no", "WatchdogSec=0", "TimeoutStartSec=infinity", "ExecStart="];
  const program = `ExecStart=${child} node ${STATE} /bed/target/volume password $VOLUME $WRITER`;
  writeFileSync(join(bed.shared, "test.conf"), ["[Service]", ...changes, program].join("\n"));
  writeFileSync(join(bed.shared, "fill"), RESTORABLE_FILES);
  writeFileSync(join(bed.shared, "describe"), DESCRIBE_TREE);
  await bed.run(`cd /etc/systemd/system
    cp '${PROJECT}/packaging/systemd/tswarmd.service' .; install -D /bed/test.conf tswarmd.service.d/test.conf
    systemctl daemon-reload; install -D /dev/null /bed/target/cluster/config
    mkdir -p /bed/state ${STATE}; mv /bed/volumes /bed/state; mount --bind /bed/state ${STATE}
    cd ${STATE}/volumes/data/_data; bash -e /bed/fill; truncate -s 1T ../../endless/_data/file`);
  const start = (volume: string, flags = "") =>
    bed.run(`echo VOLUME=${volume} >/etc/default/tswarmd
      systemctl start ${flags} tswarmd || { journalctl --no-pager -n 50 >&2; exit 1; }`);
  const describe = (folder: string) => bed.run(`cd ${STATE}/${folder}; bash -e /bed/describe`);

  await start("data");
  t.is(await describe("restored"), await describe("volumes/data/_data"));
  t.is(await bed.run(UNITS), "");

  await bed.run(`systemd-run --unit writer sleep infinity
    printf 'VOLUME=data\\nWRITER=%s\\n' "$(systemctl show --value -p MainPID writer)" >/etc/default/tswarmd
    systemctl start --no-block tswarmd`);
  const frozen = (state: number) =>
    `grep 'frozen ${state}' "$(find /sys/fs/cgroup -path '*/writer.service/cgroup.events')"`;
  await bed.run(`until ${frozen(1)}; do sleep 0.02; done
    systemctl kill --kill-who=main --signal=KILL tswarmd`);
  await t.notThrowsAsync(bed.until(frozen(0)), "the writer thaws without an agent");
  await bed.until(`[ -z "$(${UNITS}; pgrep -x restic)" ]`);

  await bed.run("rm -f /bed/target/volume/locks/*");
  await start("endless", "--no-block");
  await bed.until("ls /bed/target/volume/locks | grep .");
  await bed.run("systemctl kill --kill-who=main --signal=KILL tswarmd");
  await t.notThrowsAsync(bed.until(`[ -z "$(${UNITS}; pgrep -x restic)" ]`));

  await bed.run("rm /bed/target/volume/locks/*");
  await start("endless", "--no-block");
  await bed.until("ls /bed/target/volume/locks | grep .");
  await bed.run("systemctl --no-block restart 'tswarm-backup-*'");
  await bed.until("journalctl -u tswarmd | grep 'somebody stopped, restarted or killed the unit tswarm-backup-'");
  t.is(await bed.run(`${UNITS}; pgrep -x restic || :`), "", "a restart of the unit fails the backup");
});
