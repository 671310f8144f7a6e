/** Three hosts that `tsctl setup` has made a cluster, and the laptop from which it is run. A host can lose its power, and reboot. */
import { chmodSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { BUILD } from "../../scripts/fabric/programs.js";
import { buildPackage } from "../../scripts/package/build-package.js";
import { bootAgain, bootSshHosts, type Laptop, type SshHost } from "../packaging/ssh-hosts.js";

const MAKE_TUN = "mkdir -p /dev/net; mknod /dev/net/tun c 10 200";

export class Hosts {
  readonly #t: ExecutionContext;

  /** @param share a folder that all machines have at /mnt */
  private constructor(
    t: ExecutionContext,
    readonly all: readonly SshHost[],
    readonly laptop: Laptop,
    readonly share: string,
  ) {
    this.#t = t;
  }

  /** Everything is removed after the test. */
  static async setUp(t: ExecutionContext): Promise<Hosts> {
    // The machines see no other folder of this one than the project's.
    const share = mkdtempSync(join(BUILD, "life-"));
    t.teardown(() => rmSync(share, { recursive: true, force: true }));
    chmodSync(share, 0o755);
    mkdirSync(join(share, "backup"));
    const order = { work: join(share, "between"), output: share, revision: "1", compression: "none" } as const;
    renameSync(buildPackage(order), join(share, "tswarm.deb"));

    const { hosts: all, laptop } = await bootSshHosts(t, { hosts: 3 });
    const hosts = new Hosts(t, all, laptop, share);
    // The name server knows no name.
    await laptop.bed.run(`${MAKE_TUN}; mount --bind ${share} /mnt
      systemd-run dnsmasq --keep-in-foreground --conf-file=/dev/null --no-resolv --no-hosts '--address=/#/'`);
    await laptop.startEngine();
    for (const host of all) {
      await host.bed.run(`rm -f /etc/resolv.conf; echo nameserver ${laptop.address} >/etc/resolv.conf
        systemctl enable docker.service`);
      await hosts.#finishBoot(host);
    }
    const logins = all.map(({ name }) => `root@${name}`).join(" ");
    await laptop.run(`tsctl setup --yes --package /mnt/tswarm.deb --email me@example.test ${logins}`);
    // The gateway of the VPN needs a device.
    for (const { bed } of all) {
      await bed.run("echo 'TSWARMD_FLAGS=--allow devices' >/etc/default/tswarmd; systemctl restart tswarmd");
    }
    return hosts;
  }

  /** The cable goes first, so that the host closes no connection. */
  async cutPower({ name, bed }: SshHost): Promise<void> {
    await this.laptop.bed.run(`ip -n switch link set to-${name} nomaster`);
    await bed.powerOff();
  }

  async boot(host: SshHost): Promise<void> {
    await bootAgain(this.#t, host, this.laptop);
    await this.#finishBoot(host);
  }

  /** Gives a host what a real one has at each boot, and starts the units that are enabled. */
  async #finishBoot({ bed }: SshHost): Promise<void> {
    await bed.run(`${MAKE_TUN}; mount --bind ${this.share} /mnt
      cat /proc/sys/kernel/random/uuid >/run/boot-id; mount --bind /run/boot-id /proc/sys/kernel/random/boot_id
      systemctl start $(ls /etc/systemd/system/multi-user.target.wants)`);
  }
}
