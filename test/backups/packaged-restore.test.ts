/** Recovers from the loss of the only host with the Debian package under a real systemd, from targets on the network. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { packageInstaller, startEngine } from "../packaging/docker-host.js";
import { BED_ADDRESS, PEER_ADDRESS, SystemdBed } from "../packaging/systemd-bed.js";
import { PROJECT } from "../sources.js";

const RCLONE = `${PROJECT}/build/rclone/usr/bin/rclone`;
const SSHD = `${PROJECT}/build/openssh-server/usr/sbin/sshd`;
const SSHD_FLAGS =
  "-D -f /dev/null -h /bed/host-key -o AuthorizedKeysFile=/bed/backup-key.pub -o StrictModes=no -o 'Subsystem=sftp internal-sftp'";
const IN_TASK = "tsctl exec db.1 -- sh -c";

interface Target {
  /** Runs in the folder /bed of the host that survives, and writes the files that an operator keeps. */
  readonly server: string;
  readonly files: readonly string[];
  readonly location: string;
  readonly createFlags: string;
  readonly restoreFlags: string;
}

const TARGETS: Readonly<Record<string, Target>> = {
  SFTP: {
    server: `ssh-keygen -q -t ed25519 -N '' -f backup-key
      ssh-keygen -q -t ed25519 -N '' -f host-key; mkdir /run/sshd; id sshd || useradd --system sshd
      systemd-run --unit store -E LD_LIBRARY_PATH=$(echo ${PROJECT}/build/libwrap0/usr/lib/*) ${SSHD} ${SSHD_FLAGS}
      timeout 60 sh -c 'until ssh-keyscan ${PEER_ADDRESS} >known-hosts; do sleep 0.1; done'`,
    files: ["backup-key", "known-hosts"],
    location: `sftp:root@${PEER_ADDRESS}:/bed/store/swarm`,
    createFlags: "--file-secret ssh-key=backup-key --file-secret ssh-known-hosts=known-hosts",
    restoreFlags: "--file ssh-key=backup-key --file ssh-known-hosts=known-hosts",
  },
  "a REST server with TLS": {
    server: `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=store -addext subjectAltName=IP:${PEER_ADDRESS} -keyout key -out root
      printf 'RESTIC_REST_USERNAME=swarm\\nRESTIC_REST_PASSWORD=p@ss/word\\n' >rest-login
      systemd-run --unit store ${RCLONE} serve restic --addr ${PEER_ADDRESS}:8000 --cert /bed/root --key /bed/key --user swarm --pass p@ss/word /bed/store
      timeout 60 sh -c 'until curl -s --cacert root https://${PEER_ADDRESS}:8000; do sleep 0.1; done'`,
    files: ["rest-login", "root"],
    location: `rest:https://${PEER_ADDRESS}:8000/swarm`,
    createFlags: "--env-secret rest-login --file-secret ca-cert=root",
    restoreFlags: "--env-file rest-login --file ca-cert=root",
  },
};

const install = packageInstaller();

async function prepare(bed: SystemdBed): Promise<void> {
  await startEngine(bed, makeImage({ tags: ["bed:1"], config: { StopSignal: "SIGKILL" } }));
  await install(bed);
}

for (const [name, { server, files, location, createFlags, restoreFlags }] of Object.entries(TARGETS)) {
  test.serial(`a locked cluster comes back on another host from ${name}`, async (t) => {
    t.timeout(600_000);
    const [lost, spare] = await SystemdBed.bootPair(t);
    await Promise.all([prepare(lost), prepare(spare), spare.run(`cd /bed; mkdir store; ${server}`)]);
    for (const file of files) copyFileSync(join(spare.shared, file), join(lost.shared, file));
    await lost.run(`cd /bed; tsctl init --advertise-addr ${BED_ADDRESS} --autolock; tsctl unlock-key --quiet >unlock.key
      openssl rand -hex 32 >recovery.key; printf 'correct horse ' >password
      for file in recovery.key password ${files.join(" ")}; do tsctl secret create $file $file; done
      tsctl backup-target create main --no-nightly --repository ${location} --password-secret recovery.key ${createFlags}
      tsctl service create --name db --image bed:1 --secret password --mount source=data,target=/data -- sleep 1000
      ${IN_TASK} 'echo kept >/data/row'; tsctl volume backup data; tsctl backup --target main`);
    for (const file of ["recovery.key", "unlock.key"]) copyFileSync(join(lost.shared, file), join(spare.shared, file));
    await lost.run("ip address flush dev eth0");

    await spare.run(`cd /bed; systemctl stop tswarmd
      tswarmd restore --repository ${location} --key-file recovery.key ${restoreFlags}
      systemctl start tswarmd; tsctl unlock <unlock.key
      tsctl node ls -q | grep -v "$(tsctl node inspect --format '{{.ID}}' self)" | xargs -r tsctl node rm --force
      tsctl volume restore --force data`);
    t.is(await spare.until(`${IN_TASK} 'cat /run/secrets/password /data/row'`), "correct horse kept\n");

    await spare.run("tsctl volume backup data; tsctl backup --target main");
    const backups = JSON.parse(await spare.run("tsctl volume backups --format json data")) as readonly unknown[];
    t.is(backups.length, 2, "the new host goes on with the same repository");
  });
}
