/** Follows docs/migrate.md with the Debian package and Docker's own unit under a real systemd, where agent and manager have their sandboxes. */
import test from "ava";
import { makeImage } from "../../scripts/fabric/image.js";
import { packageInstaller, startEngine } from "./docker-host.js";
import { BED_ADDRESS, SystemdBed } from "./systemd-bed.js";

const KEEPER = "#!/bin/sh\ntrap 'exit 0' TERM\nhttpd -f -h /data & wait\n";
const IMAGE = makeImage({ tags: ["keeper:1"], files: { "/bin/keeper": KEEPER }, config: { Cmd: ["keeper"] } });
const CREATE = "docker service create --detach --no-resolve-image --network back --endpoint-mode dnsrr";
const READ = "docker exec $(docker ps -qf name=reader) sh -c 'cat /run/secrets/password; wget -qO- http://db/row'";
const SWARM_STATE = "docker --host unix:///run/docker.sock info --format {{.Swarm.LocalNodeState}}";

const install = packageInstaller();

/** Starts a swarm with a service on a volume, and one with a secret that reads from it. */
async function startSwarm(manager: SystemdBed, flags = ""): Promise<void> {
  await manager.run(`docker swarm init --advertise-addr ${BED_ADDRESS} ${flags}
    docker network create --driver overlay back; printf 'correct horse ' | docker secret create password -
    ${CREATE} --name db --mount source=data,target=/data keeper:1`);
  await manager.until("docker exec $(docker ps -qf name=db) sh -c 'echo kept >/data/row'");
  await manager.run(`${CREATE} --name reader --mode global --secret password --mount type=tmpfs,target=/data keeper:1`);
}

test.serial("a manager and a worker move there and back, and the units come back after a restart", async (t) => {
  t.timeout(600_000);
  const beds = await SystemdBed.bootPair(t);
  const [manager, worker] = beds;
  await Promise.all(beds.map((bed) => startEngine(bed, IMAGE)));
  await startSwarm(manager);
  const tokenOf = async (role: string) => (await manager.run(`docker swarm join-token -q ${role}`)).trim();
  await worker.run(`docker swarm join --token ${await tokenOf("worker")} ${BED_ADDRESS}:2377`);
  await worker.run(`echo ${await tokenOf("manager")} >/root/token`);
  const nodes = "node ls --format '{{.ID}} {{.Hostname}} {{.Status}} {{.Availability}} {{.ManagerStatus}}'";
  const serves = async (states: readonly string[]) => {
    for (const bed of beds) t.is(await bed.until(READ), "correct horse kept\n");
    t.deepEqual(await Promise.all(beds.map(async (bed) => (await bed.run(SWARM_STATE)).trim())), states);
  };
  await serves(["active", "active"]);
  const before = await manager.run(`docker ${nodes}`);

  await Promise.all(beds.map(install));
  await manager.run("tsctl migrate check");
  await worker.run("tsctl migrate host --yes --token-file /root/token");
  await serves(["active", "inactive"]);
  await manager.run("tsctl migrate host --yes");
  await serves(["inactive", "inactive"]);
  await manager.run("tsctl docker-context swarm");
  t.is(await manager.run(`docker --context swarm ${nodes}`), before);

  await Promise.all(beds.map((bed) => bed.run("systemctl restart docker.service tswarmd.service")));
  await manager.until(`[ "$(docker --context swarm ${nodes})" = '${before.slice(0, -1)}' ]`);
  await serves(["inactive", "inactive"]);

  await manager.run("tsctl migrate back --yes");
  await worker.run("tsctl migrate back --yes --token-file /root/token");
  await Promise.all(beds.map((bed) => bed.run("dpkg --purge tswarm")));
  await serves(["active", "active"]);
  t.is(await manager.run(`docker ${nodes}`), before);
});

test.serial("a locked swarm of one host moves there and back, and its backup is imported", async (t) => {
  t.timeout(600_000);
  const bed = await SystemdBed.boot(t);
  await startEngine(bed, IMAGE);
  await startSwarm(bed, "--autolock");
  await bed.run("docker swarm unlock-key --quiet >/root/key");
  await bed.until(READ);
  await install(bed);
  const serves = async (state: string) =>
    t.deepEqual([await bed.until(READ), await bed.run(SWARM_STATE)], ["correct horse kept\n", `${state}\n`]);

  await bed.run("tsctl migrate host --yes");
  await serves("inactive");
  await bed.run("systemctl restart tswarm-manager.service");
  await bed.until("tsctl unlock </root/key");
  await bed.until("tsctl node ls | grep Leader");
  await bed.run("tsctl migrate back --yes");
  await serves("active");

  await bed.run("cp -a /var/lib/docker/swarm /root/backup; docker swarm leave --force");
  await bed.run(`systemctl stop tswarmd; tswarmd import --docker-state /root/backup --unlock-key-file /root/key
    systemctl start tswarmd`);
  await bed.until("tsctl unlock </root/key");
  await serves("inactive");
});
