/** Boots Debian hosts with systemd and sshd, and a laptop whose unprivileged user can log in to them. All are on one bridge, and reach nothing else. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { ExecutionContext } from "ava";
import { PROJECT } from "../sources.js";
import { type Sshd, startSshd } from "../sshd.js";
import { SystemdBed } from "./systemd-bed.js";

const REPOSITORY = join(PROJECT, "build/host-packages");
const TSCTL = join(PROJECT, "build/src/cli/tsctl.cjs");
const USER = "me";
const servers = new WeakMap<SystemdBed, Sshd>();

export interface SshHostsOptions {
  readonly hosts: number;
  /** Removes Docker, HAProxy, rsync and restic, which apt can install again. Otherwise the hosts have them, and the engine is not started. */
  readonly plain?: boolean;
  /** Gives each host the user `admin`, who may use sudo without a password. */
  readonly sudo?: boolean;
  /** The first three numbers of all addresses, or an IPv6 prefix such as "fd00::" for hosts without IPv4. The hosts end in 1, 2 and so on, and the laptop in 100. */
  readonly network?: string;
  /** The last number of the address of host1, in place of 1. */
  readonly firstHost?: number;
}

export interface SshHost {
  /** host1, host2 and so on, which only the laptop can resolve. */
  readonly name: string;
  readonly address: string;
  readonly bed: SystemdBed;
}

export interface Outcome {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export class Laptop {
  /** Runs commands as root. */
  readonly bed: SystemdBed;
  readonly address: string;

  constructor(bed: SystemdBed, address: string) {
    this.bed = bed;
    this.address = address;
  }

  /** Starts a script as the user, at home and with this build's tsctl. The child leads a process group. */
  start(script: string): ChildProcess {
    const user = ["setpriv", `--reuid=${USER}`, `--regid=${USER}`, "--init-groups", "--reset-env"];
    const [program, ...args] = this.bed.command([...user, "bash", "--norc", "-ec", `cd; ${script}`]);
    return spawn(program!, args, { detached: true });
  }

  /** Runs a script as the user, whatever its exit status is. */
  async attempt(script: string): Promise<Outcome> {
    const child = this.start(script);
    child.stdin!.end();
    const text = async (stream: AsyncIterable<Buffer>) => {
      const parts: Buffer[] = [];
      for await (const part of stream) parts.push(part);
      return Buffer.concat(parts).toString();
    };
    const [stdout, stderr] = await Promise.all([text(child.stdout!), text(child.stderr!), once(child, "close")]);
    return { status: child.exitCode, stdout, stderr };
  }

  /** @returns what the script printed @throws Error with its output when it fails */
  async run(script: string): Promise<string> {
    const { status, stdout, stderr } = await this.attempt(script);
    if (status !== 0) throw new Error(`${script}: exit status ${status}\n${stdout}${stderr}`);
    return stdout;
  }

  /** Starts Debian's engine, which the user may use. */
  async startEngine(): Promise<void> {
    await this.bed.run(`usermod --append --groups docker ${USER}; systemctl start docker.service`);
  }
}

/** Nothing of this machine's own programs and sources of packages is left. */
const COMMON = `rm -rf /usr/local/bin/* /etc/apt/sources.list.d/* /etc/apt/apt.conf.d/* /var/lib/apt/lists/* /etc/docker
  echo 'deb [trusted=yes] file:${REPOSITORY} ./' >/etc/apt/sources.list
  folder=${dirname(PROJECT)}; while [ $folder != / ]; do chmod o+x $folder; folder=$(dirname $folder); done`;

/** Everything is stopped after the test. */
export async function bootSshHosts(
  t: ExecutionContext,
  options: SshHostsOptions,
): Promise<{ readonly hosts: readonly SshHost[]; readonly laptop: Laptop }> {
  const { network = "10.77.0", firstHost = 1 } = options;
  const isIpv6 = network.includes(":");
  const addressOf = (last: number) => `${network}${isIpv6 ? "" : "."}${last}`;
  const [laptop, ...beds] = await Promise.all(Array.from({ length: options.hosts + 1 }, () => SystemdBed.boot(t)));
  const hosts = beds.map((bed, index) => ({
    name: `host${index + 1}`,
    address: addressOf(index + firstHost),
    bed,
  }));
  const laptopAddress = addressOf(100);
  // In the laptop's own namespace, its engine would filter what crosses the bridge.
  await laptop!.run("ip netns add switch; ip -n switch link add br0 type bridge; ip -n switch link set br0 up");
  await Promise.all(
    [...hosts, { name: "laptop", address: laptopAddress, bed: laptop! }].map(async ({ name, address, bed }) => {
      await bed.run(`${COMMON}
        echo ${name} >/etc/hostname; printf '127.0.0.1 localhost\\n127.0.1.1 ${name}\\n' >/etc/hosts`);
      await connect({ name, address, bed }, laptop!);
    }),
  );
  const keys = await Promise.all(hosts.map((host) => prepareHost(t, host, options)));
  for (const [index, { name }] of hosts.entries()) writeFileSync(join(laptop!.shared, `${name}.key`), keys[index]!.key);
  const config = hosts.map(({ name, address }) => `Host ${name} ${address}\n  IdentityFile ~/.ssh/${name}.key\n`);
  writeFileSync(join(laptop!.shared, "config"), config.join(""));
  writeFileSync(join(laptop!.shared, "known_hosts"), keys.map(({ knownHost }) => knownHost).join(""));
  await laptop!.run(`useradd --create-home --shell /bin/bash ${USER}
    install -d -o ${USER} -m 700 ~${USER}/.ssh; install -o ${USER} -m 600 /bed/*.key /bed/config /bed/known_hosts ~${USER}/.ssh
    rm /bed/*.key; chmod 755 /bed
    printf '#!/bin/sh\\nexec node ${TSCTL} "$@"\\n' >/usr/local/bin/tsctl; chmod 755 /usr/local/bin/tsctl
    ${hosts.map(({ name, address }) => `echo '${address} ${name}' >>/etc/hosts`).join("\n")}`);
  return { hosts, laptop: new Laptop(laptop!, laptopAddress) };
}

/** Shuts a host down in order. Its sshd ends first: systemd's last SIGSTOP would also stop the nsenter that has to collect it. */
export async function shutDown({ bed }: SshHost): Promise<void> {
  await servers.get(bed)!.stop();
  await bed.shutDown();
  await bed.powerOff();
}

/** Boots a host that was off, as far as its network and sshd. */
export async function bootAgain(t: ExecutionContext, host: SshHost, laptop: Laptop): Promise<void> {
  await host.bed.powerOn();
  // The kernel may take a while to remove the cable of the previous boot.
  await laptop.bed.until(`ip -n switch link delete to-${host.name}; ! ip -n switch link show to-${host.name}`);
  await connect(host, laptop.bed);
  await serveSsh(t, host);
}

/** Does what each boot needs: mounts the engine's folders, and plugs the machine into the switch. */
async function connect({ name, address, bed }: SshHost, laptop: SystemdBed): Promise<void> {
  await bed.run(`for folder in docker containerd; do
      mkdir -p /run/disk/$folder /var/lib/$folder; mount --bind /run/disk/$folder /var/lib/$folder
    done
    hostname ${name}; ip -4 addr flush eth0; ip addr add ${address}/${address.includes(":") ? "64 dev eth0 nodad" : "24 dev eth0"}`);
  await bed.handOver("peer0", laptop, `to-${name}`);
  await laptop.run(`ip link set to-${name} netns switch; ip -n switch link set to-${name} master br0 up`);
}

async function serveSsh(t: ExecutionContext, { address, bed }: SshHost): Promise<void> {
  const folder = join(bed.shared, "ssh");
  const onHost = (command: readonly string[]) => bed.command(command);
  servers.set(bed, await startSshd(t, { onHost, address, folder, folderOnHosts: "/bed/ssh" }));
}

async function prepareHost(t: ExecutionContext, host: SshHost, options: SshHostsOptions) {
  const { name, bed } = host;
  await bed.run(
    "getent passwd sshd || useradd --system sshd; usermod --password '*' root; rm -f /usr/bin/node ~root/.bashrc",
  );
  if (options.plain) await bed.run("dpkg --remove --no-triggers docker.io haproxy restic rsync");
  if (options.sudo) {
    await bed.run(`dpkg --install ${REPOSITORY}/sudo.deb; useradd --create-home --password '*' admin
      echo 'admin ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/admin`);
  }
  await serveSsh(t, host);
  const read = (file: string) => readFileSync(join(bed.shared, "ssh", file), "utf8");
  return { key: read("key"), knownHost: `${name},${read("known-hosts")}` };
}
