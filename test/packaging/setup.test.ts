/** Runs `tsctl setup` as an unprivileged user against hosts with a real sshd and systemd: what it refuses, what real hosts put in its way, and kills. */

import { once } from "node:events";
import { copyFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { buildPackage } from "../../scripts/package/build-package.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { probe } from "../kernel/probes.js";
import { PROJECT } from "../sources.js";
import { startSshd } from "../sshd.js";
import { bootSshHosts, type Laptop, type SshHostsOptions } from "./ssh-hosts.js";
import type { SystemdBed } from "./systemd-bed.js";

const SETUP = "tsctl setup --package /bed/tswarm.deb --email me@example.test";
const NODES =
  "tsctl node ls --format '{{.Hostname}} {{.Status}} {{.ManagerStatus}}' | sed 's/Leader\\|Reachable/manager/' | sort";

const work = mkdtempSync(join(tmpdir(), "tswarm-package-"));
let built = "";
test.before(() => {
  built = buildPackage({ work: join(work, "between"), output: work, revision: "1", compression: "none" });
});
test.after.always(() => rmSync(work, { recursive: true, force: true }));

async function boot(t: ExecutionContext, options: SshHostsOptions) {
  t.timeout(900_000);
  const { hosts, laptop } = await bootSshHosts(t, options);
  copyFileSync(built, join(laptop.bed.shared, "tswarm.deb"));
  return { beds: hosts.map(({ bed }) => bed), laptop };
}

const unwrapped = (text: string) => text.replace(/\n+ {2,}/g, " ");

/** Runs a script on a terminal, and types each answer when its question has appeared. */
async function converse(laptop: Laptop, script: string, dialogue: readonly (readonly [string, string])[]) {
  const child = laptop.start(`exec script --quiet --return --command 'stty columns 80 rows 24; ${script}' /dev/null`);
  const left = [...dialogue];
  let output = "";
  child.stdout!.on("data", (text: Buffer) => {
    output += text.toString();
    if (left[0] && output.endsWith(left[0][0])) child.stdin!.write(`${left.shift()![1]}\r`);
  });
  await once(child, "close");
  return { status: child.exitCode, output };
}

test.serial(
  "setup changes nothing when a check fails, names a closed firewall, and takes no other cluster's host",
  async (t) => {
    const { beds, laptop } = await boot(t, { hosts: 2, network: "198.51.100" });
    const first = beds[0]!;
    const second = beds[1]!;
    const refuses = async (hosts: string, expected: RegExp) => {
      const { status, stderr } = await laptop.attempt(`${SETUP} ${hosts}`);
      t.regex(unwrapped(stderr), expected);
      t.is(status, 1);
    };
    await refuses("root@host1 root@host9", /^root@host9: .*\n.*Nothing was changed\.\n$/m);
    await refuses("root@host1 root@198.51.100.1", /same machine as root@host1/);
    await second.run(`hostname host1; systemd-run --unit=web busybox httpd -f -p 80`);
    await refuses("root@host1 root@host2", /root@host1 is also called host1/);
    await second.run("hostname host2");
    await refuses("root@host1 root@host2", /root@host2: port 80\/tcp is used by busybox/);
    await second.run("systemctl stop web; systemctl start docker; docker swarm init --advertise-addr eth0");
    await refuses("root@host1 root@host2", /root@host2: this host is in a Docker swarm .*tsctl migrate/);
    await second.run("systemctl stop docker.service docker.socket");
    await refuses("root@host1 root@host2", /root@host2: this host is in a Docker swarm/);
    await second.run("systemctl start docker; docker swarm leave --force");
    t.is((await converse(laptop, `${SETUP} root@host1 root@host2`, [["[y/N] ", "n"]])).status, 1);
    await laptop.run(`${SETUP} --dry-run root@host1 root@host2; [ ! -e .config/tswarm ]`);
    for (const bed of beds) await bed.run("[ ! -e /usr/lib/tswarm ]");

    await first.run(`nft 'add table inet own; add chain inet own in { type filter hook input priority 0; policy drop; }
    add rule inet own in ct state established accept; add rule inet own in iif lo accept; add rule inet own in tcp dport 22 accept'`);
    const blocked = await laptop.attempt(`${SETUP} root@host1 root@host2`);
    t.regex(blocked.stderr, /^root@host2: this host gets no answer from 198.51.100.1:2377/m);
    const runAdvice = (output: string) => first.run(output.match(/^ {4}nft .*$/gm)!.join("\n"));
    await runAdvice(blocked.stderr);
    await second.run(`nft 'add table inet cloud; add chain inet cloud in { type filter hook prerouting priority 0; }
      add rule inet cloud in ip protocol esp drop; add rule inet cloud in udp dport 4788 drop'`);
    await refuses("root@host1 root@host2", /no encryption works between them.*--no-encryption/);
    const done = await laptop.attempt(`${SETUP} --no-encryption root@host1 root@host2`);
    t.regex(done.stdout, /2 nodes and 1 manager\. Its context is host1/, done.stderr);
    await runAdvice(done.stderr);
    await laptop.run("curl -s -m 10 -o /dev/null http://host1/");
    t.is(await laptop.run(NODES), "host1 Ready manager\nhost2 Ready \n");

    await second.run("tsctl leave; tsctl init");
    await refuses("root@host1 root@host2", /root@host2: this host belongs to another cluster/);
  },
);

test.serial("setup works through sudo with a password, a locked apt and ufw, and adds a host later", async (t) => {
  const { beds, laptop } = await boot(t, { hosts: 3, sudo: true });
  await beds[1]!.run(
    `dpkg --install ${join(PROJECT, "build/host-packages/ufw.deb")}; ufw allow 22/tcp; ufw --force enable`,
  );
  for (const bed of beds.slice(0, 2)) {
    await bed.run("echo admin:secret | chpasswd; echo 'admin ALL=(ALL) ALL' >/etc/sudoers.d/admin");
  }
  t.regex(oneLine(unwrapped((await laptop.attempt(`${SETUP} admin@host1`)).stderr)), /admin@host1: sudo .*password/);
  // The lock is held until apt has been refused once.
  await beds[0]!.run(`systemd-run --unit=upgrades perl -e 'use Fcntl; open(my $f, ">", "/var/lib/dpkg/lock-frontend");
    my $lock = pack("s s x4 q q i x4", F_WRLCK, 0, 0, 0, 0); fcntl($f, F_SETLK, $lock) or die;
    sleep 1 while system("grep -qs lock-frontend /var/log/tswarm-install.log")'`);
  const passwords = [
    ["admin@host1: ", "secret"],
    ["(Enter for the same): ", ""],
  ] as const;
  const two = await converse(laptop, `${SETUP} admin@host1 admin@host2`, [...passwords, ["[y/N] ", "y"]]);
  t.is(two.status, 0, two.output);
  t.regex(two.output, /waiting for another program that uses apt/);
  t.notRegex(two.output, /secret/);
  t.is(await laptop.run(NODES), "host1 Ready manager\nhost2 Ready \n");

  const three = await converse(laptop, `${SETUP} --yes admin@host1 admin@host2 admin@host3`, passwords);
  t.is(three.status, 0, three.output);
  t.is(await laptop.run(NODES), "host1 Ready manager\nhost2 Ready manager\nhost3 Ready manager\n");
  t.regex(await laptop.run("cat .config/tswarm/contexts.json"), /host1.*host2.*host3/s);
  t.is(await laptop.run("curl -s -m 10 -o /dev/null -w '%{http_code}' http://host2/"), "404");
  t.notRegex(await beds[1]!.run("ufw status"), /^(2377|4788).*Anywhere/m);
});

test.serial("setup says what is wrong with other people's machines, and opens iptables only to nodes", async (t) => {
  const { beds, laptop } = await boot(t, { hosts: 2, plain: true });
  const first = beds[0]!;
  const second = beds[1]!;
  const says = async (hosts: string, status: number, ...expected: readonly RegExp[]) => {
    const outcome = await laptop.attempt(`${SETUP} ${hosts}`);
    t.log(outcome.stderr);
    for (const one of expected) t.regex(unwrapped(outcome.stderr), one);
    t.is(outcome.status, status);
    return outcome.stderr;
  };

  // cloud-init gives root's keys such a command, and the laptop does not know this server's key yet.
  await startSshd(t, {
    onHost: (command) => first.command(command),
    address: "10.77.0.1",
    port: 2222,
    folder: join(first.shared, "cloud"),
    folderOnHosts: "/bed/cloud",
    settings: [`ForceCommand echo 'Please login as the user "debian" rather than the user "root".'; echo; exit 142`],
  });
  copyFileSync(join(first.shared, "cloud/key"), join(laptop.bed.shared, "cloud.key"));
  await laptop.bed.run("install -o me -m 600 /bed/cloud.key ~me/.ssh");
  await laptop.run(
    `printf 'Host cloud\nHostName 10.77.0.1\nIdentityFile ~/.ssh/cloud.key\nStrictHostKeyChecking no\n' >>.ssh/config`,
  );
  await says("root@cloud:2222", 1, /^root@cloud:2222: this user may not log in Use debian@cloud:2222 instead\.$/m);

  const program = (name: string, text: string) =>
    `printf '#!/bin/sh\necho ${text}\n' >/usr/local/bin/${name}; chmod +x /usr/local/bin/${name}`;
  await second.run(program("dpkg", "armhf"));
  await says("root@host2", 1, /not for armhf Install the 64-bit edition/);

  const repository = join(PROJECT, "build/host-packages");
  await second.run(`rm /usr/local/bin/dpkg; ${program("restic", "restic 0.12.1 compiled with go1.18.1")}
    sed 's/^MemTotal:.*/MemTotal: 471040 kB/' /proc/meminfo >/run/meminfo; mount --bind /run/meminfo /proc/meminfo
    cp -rs ${repository} /srv/apt; sed -i '/^Package: haproxy/,/^$/ s/^Depends: /&libmissing1, /' /srv/apt/Packages
    echo 'deb [trusted=yes] file:/srv/apt ./' >/etc/apt/sources.list`);
  await says(
    "root@host2",
    1,
    /^root@host2: this host has only 460 ?MiB of memory/m,
    /the installation failed: unmet dependencies: haproxy : Depends: libmissing1 but it is not installable \(see/,
  );
  await second.run("umount /proc/meminfo; rm -r /srv/apt /var/lib/apt/lists/*_Packages*");
  await says("root@host2", 1, /the installation failed: E: .*docker\.io.* apt-get update has failed too: .*\/srv\/apt/);
  await second.run(`cp -rs ${repository} /srv/apt`);

  await first.run(`iptables -A INPUT -i lo -j ACCEPT; iptables -A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT
    iptables -A INPUT -p tcp --dport 22 -j ACCEPT; iptables -A INPUT -j REJECT`);
  const runAdvice = (output: string) => first.run(output.match(/^ {4}iptables.*$/gm)!.join("\n"));
  await runAdvice(await says("root@host1 root@host2", 1, /^root@host2: this host gets no answer from 10.77.0.1:2377/m));
  await runAdvice(
    await says("root@host1 root@host2", 0, /^root@host2: the host's restic is 0\.12, .* \/usr\/local\/bin\/restic\.$/m),
  );
  const openPorts = (bed: SystemdBed) =>
    bed.run("for port in 80 2377 7946; do if (: </dev/tcp/10.77.0.1/$port) 2>/dev/null; then echo $port; fi; done");
  t.is(await openPorts(second), "80\n2377\n7946\n");
  t.is(await openPorts(laptop.bed), "80\n");
  t.notRegex(await first.run("iptables -S INPUT"), /^-A INPUT -p udp/m);
});

test.serial("setup gives a cluster its load balancer, and names a node that does not use it", async (t) => {
  const { beds, laptop } = await boot(t, { hosts: 2 });
  const says = async (words: string, status: number, expected: RegExp) => {
    const outcome = await laptop.attempt(`tsctl setup --package /bed/tswarm.deb root@host1 ${words}`);
    t.regex(unwrapped(outcome.stderr), expected);
    t.is(outcome.status, status, outcome.stderr);
  };
  await says("--load-balancer lvs", 2, /ipvs, nftables/);
  if (probe("ipvs") === undefined) await says("--load-balancer ipvs --dry-run", 0, /Use the load balancer ipvs/);
  else await says("--load-balancer ipvs", 1, /module ip_vs.*Nothing was changed/s);
  await says("--load-balancer nftables", 0, /Use the load balancer nftables/);
  await says("--load-balancer auto", 1, /this cluster is set to nftables/);
  await beds[1]!.run(`echo 'TSWARMD_FLAGS=--load-balancer=ipvs' >/etc/default/tswarmd`);
  await says("root@host2 --load-balancer nftables", 1, /not on host2 .*tswarmd runs with --load-balancer ipvs/);
  await beds[1]!.run(": >/etc/default/tswarmd; systemctl restart tswarmd");
  await says("root@host2", 0, /Use the load balancer nftables/);
  t.regex(await laptop.run("tsctl info"), /load balancer: +nftables$/im);
});

test.serial("setup gives a host its gateway subnet, and the installed daemon changes and keeps it", async (t) => {
  const { beds, laptop } = await boot(t, { hosts: 1 });
  const routes = "ip route show dev tswarm0";
  await laptop.run("tsctl setup --package /bed/tswarm.deb root@host1 --gateway-subnet 100.70.0.0/20");
  t.regex(await beds[0]!.run(routes), /^100.70.0.0\/20 .*\n?$/);
  await beds[0]!.run("tsctl net gateway 100.71.0.0/24 && systemctl restart tswarmd");
  t.regex(await beds[0]!.run(routes), /^100.71.0.0\/24 .*\n?$/);
});

test.serial("setup is killed at every step, and continues each time", async (t) => {
  const { laptop } = await boot(t, { hosts: 3, plain: true });
  const killedAt = new Set<string>();
  for (;;) {
    const child = laptop.start(`exec ${SETUP} root@host1 root@host2 root@host3`);
    let output = "";
    let isKilled = false;
    child.stdout!.resume();
    child.stderr!.on("data", (text: Buffer) => {
      output += text.toString();
      const applied = output.split("Save the context")[1] ?? "";
      const steps = [...applied.matchAll(/^(?:root@host\d {2}(.*)\n|(checking the network))/gm)].map(
        (one) => one[1] ?? one[2]!,
      );
      const step = steps.find((one) => !killedAt.has(one));
      if (step === undefined || isKilled) return;
      killedAt.add(step);
      isKilled = true;
      process.kill(-child.pid!, "SIGKILL");
    });
    await once(child, "close");
    if (isKilled) continue;
    t.is(child.exitCode, 0, output);
    break;
  }
  t.log([...killedAt].join("; "));
  for (const step of ["sending the package", "creating the cluster", "joining", "becoming a manager"])
    t.true(killedAt.has(step), step);
  t.is(await laptop.run(NODES), "host1 Ready manager\nhost2 Ready manager\nhost3 Ready manager\n");
});
