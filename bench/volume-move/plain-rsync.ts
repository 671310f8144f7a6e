/** Copies a folder between two hosts with plain rsync, over ssh and to an rsync daemon. */
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { Cluster } from "../../scripts/fabric/cluster.js";

/** Where scripts/bench.sh unpacks Debian's packages. */
const BUILD = resolve(import.meta.dirname, "../..");
const SSH_PORT = 2222;
const DAEMON_PORT = 8730;

export class PlainRsync {
  readonly #cluster: Cluster;
  readonly #folder: string;

  /** Starts the servers on every host; they end with the cluster. */
  static async start(cluster: Cluster): Promise<PlainRsync> {
    const rsync = new PlainRsync(cluster);
    for (const { name, address } of cluster.hosts) await rsync.#serve(name, address);
    return rsync;
  }

  private constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#folder = join(cluster.directory, "rsync");
    mkdirSync(this.#path("copy"), { recursive: true });
    execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", this.#path("key")]);
    const accounts = "root:*:0:0::/:/bin/sh\nsshd:*:65533:65534::/run/sshd:/usr/sbin/nologin\n";
    writeFileSync(this.#path("passwd"), accounts);
    writeFileSync(this.#path("known_hosts"), `* ${readFileSync(this.#path("key.pub"), "utf8")}`);
    const module = `[copy]\npath = ${this.#path("copy")}\nread only = no\nuid = 0\ngid = 0\n`;
    writeFileSync(this.#path("rsyncd.conf"), `reverse lookup = no\nlog file = /dev/null\n${module}`);
  }

  /** Copies a folder, and writes the copy to the disk as a move does. @returns the seconds that this has taken */
  async seconds(by: "ssh" | "daemon", data: string, from: string, to: string): Promise<number> {
    const { address } = this.#cluster.host(to);
    const known = `-o UserKnownHostsFile=${this.#path("known_hosts")}`;
    const target =
      by === "ssh"
        ? [`--rsh=ssh -F none -p ${SSH_PORT} -i ${this.#path("key")} ${known}`, `${address}:${this.#path("copy")}/data`]
        : [`rsync://${address}:${DAEMON_PORT}/copy/data`];
    const began = performance.now();
    await this.#run(from, ["rsync", "--archive", `${data}/`, ...target]);
    await this.#run(to, ["sync", "-f", this.#folder]);
    const seconds = (performance.now() - began) / 1000;
    rmSync(this.#path("copy/data"), { recursive: true });
    await this.#run(to, ["sync", "-f", this.#folder]);
    return seconds;
  }

  async #serve(host: string, address: string): Promise<void> {
    const libraries = join(BUILD, "libwrap0/usr/lib");
    const settings = [
      ...[`ListenAddress=${address}:${SSH_PORT}`, `AuthorizedKeysFile=${this.#path("key.pub")}`],
      ...["StrictModes=no", "PasswordAuthentication=no", "PidFile=none"],
    ];
    // sshd needs an account and a folder of its own, which the machine does not have without the package.
    const setup = 'mount --bind "$0" /etc/passwd; mount -t tmpfs -o mode=755 run /run; mkdir /run/sshd; exec "$@"';
    this.#cluster.spawn(host, [
      ...["unshare", "--mount", "sh", "-ec", setup, this.#path("passwd")],
      ...["env", `LD_LIBRARY_PATH=${join(libraries, readdirSync(libraries)[0]!)}`],
      ...[join(BUILD, "openssh-server/usr/sbin/sshd"), "-D", "-f", "/dev/null", "-h", this.#path("key")],
      ...settings.flatMap((setting) => ["-o", setting]),
    ]);
    const listen = [`--address=${address}`, `--port=${DAEMON_PORT}`];
    this.#cluster.spawn(host, ["rsync", "--daemon", "--no-detach", ...listen, `--config=${this.#path("rsyncd.conf")}`]);
    await this.#cluster.until(`sshd and rsync listen on ${host}`, () => {
      const listeners = this.#cluster.run(host, ["ss", "--tcp", "--listening", "--numeric"]);
      return [SSH_PORT, DAEMON_PORT].every((port) => listeners.includes(`${address}:${port}`));
    });
  }

  async #run(host: string, command: readonly string[]): Promise<void> {
    const [status] = await once(this.#cluster.spawn(host, command), "exit");
    if (status !== 0) throw new Error(`${command.join(" ")} ended with status ${status}`);
  }

  #path(name: string): string {
    return join(this.#folder, name);
  }
}
