/** The machines that the guides assume: four hosts and a laptop, each with systemd, Docker and tswarm's package. They reach nothing but each other. */
import { execFileSync } from "node:child_process";
import { chmodSync, copyFileSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { chosenEngine } from "../../scripts/fabric/engine-choice.js";
import { BUILD } from "../../scripts/fabric/programs.js";
import { buildPackage } from "../../scripts/package/build-package.js";
import { startLaterEngine } from "../packaging/later-engine.js";
import { bootSshHosts } from "../packaging/ssh-hosts.js";
import type { SystemdBed } from "../packaging/systemd-bed.js";
import { guideImages } from "./images.js";
import { plugIn, type Walkthrough } from "./walkthrough.js";

export type Machines = Readonly<Record<string, Pick<SystemdBed, "command" | "run" | "until">>>;

/** The working directory. All machines share it with the rest of /mnt, so a file that the reader would copy is already there. */
export const WORK = "/mnt/work";
const NETWORK = "192.168.99";
const LAPTOP = `${NETWORK}.100`;
const HOSTS = ["host1", "host2", "host3", "host4"];

/** Everything is removed after the test. */
export async function bootMachines(t: ExecutionContext): Promise<Machines> {
  // The machines see no other folder of this one than the project's.
  const share = mkdtempSync(join(BUILD, "guides-"));
  t.teardown(() => rmSync(share, { recursive: true, force: true }));
  chmodSync(share, 0o755);
  const order = { work: join(share, "between"), output: share, revision: "1", compression: "none" } as const;
  renameSync(buildPackage(order), join(share, "tswarm.deb"));
  mkdirSync(join(share, "images"));
  for (const [at, image] of guideImages().entries()) writeFileSync(join(share, `images/${at}.tar`), image);
  const env = { PATH: `${BUILD}/docker-cli/usr/bin:${process.env.PATH}` };
  copyFileSync(execFileSync("which", ["docker"], { env, encoding: "utf8" }).trim(), join(share, "docker"));

  const { hosts, laptop } = await bootSshHosts(t, { hosts: HOSTS.length, network: NETWORK, firstHost: 11, sudo: true });
  const machines = Object.fromEntries(
    [...hosts, { name: "laptop", bed: laptop.bed }].map((one) => [one.name, one.bed]),
  );
  await laptop.bed.run(`rm -rf /usr/local/bin/tsctl /root/.ssh; cp -r ~me/.ssh /root; cp ${share}/docker /usr/local/bin
    systemd-run node ${import.meta.dirname}/internet.js ${LAPTOP} ${hosts[0]!.address} ${share}`);
  await laptop.bed.until(`[ -s ${share}/roots.pem ]`);
  const engine = chosenEngine();
  for (const machine of Object.values(machines)) {
    if (engine.release !== "bookworm") await startLaterEngine(machine, engine);
    await machine.run(`mount --bind ${share} /mnt; cp /mnt/roots.pem /etc/ssl/certs/ca-certificates.crt
      rm -f /etc/resolv.conf; echo nameserver ${LAPTOP} >/etc/resolv.conf
      apt-get update; systemctl start docker.service; dpkg --install /mnt/tswarm.deb`);
  }
  await laptop.bed.run("systemctl stop tswarmd");
  return machines;
}

/** Removes what any guide leaves on a machine. */
const CLEAN = `rm -rf ~/.session ~/.docker ~/.config/tswarm; iptables-nft -F INPUT
  systemctl stop tswarmd || true
  [ ! -e /var/lib/swarmd/membership.json ] || tswarmd leave --force -d /var/lib/swarmd
  rm -rf /var/lib/swarmd/migration; : >/etc/default/tswarmd
  docker swarm leave --force || true
  docker ps -aq | xargs -r docker rm --force; docker volume ls -q | xargs -r docker volume rm
  docker image inspect alpine >/dev/null || for image in /mnt/images/*; do docker load --input $image; done`;

/** Gives a guide a new cluster, and an empty working directory. */
export async function resetMachines(machines: Machines, { managers, workers = 0 }: Walkthrough): Promise<void> {
  await Promise.all(Object.values(machines).map((machine) => machine.run(CLEAN)));
  await machines.laptop!.run(`rm -rf ${WORK}; mkdir ${WORK}; ${HOSTS.map((host) => plugIn(host).laptop).join("\n")}`);
  let enter = "tsctl init --advertise-addr eth0";
  for (const [at, name] of HOSTS.entries()) {
    const host = machines[name]!;
    await host.run(`[ "$(cat /usr/lib/tswarm/build/package/version.txt)-1" = "$(dpkg-deb --field /mnt/tswarm.deb Version)" ] ||
      dpkg --force-confnew --install /mnt/tswarm.deb`);
    if (at >= managers + workers) continue;
    await host.run(`systemctl start tswarmd; ${enter}`);
    await machines.host1!.until(`tsctl node ls | grep '${name} *Ready.*docker'`);
    const token = await machines.host1!.run(`tsctl join-token -q ${at + 1 < managers ? "manager" : "worker"}`);
    enter = `tsctl join --token ${token.trim()} ${NETWORK}.11:2377`;
  }
}
