/** Copies a folder between two hosts with plain rsync, over ssh and to an rsync daemon. */
import { once } from "node:events";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { startSshds } from "../sshd.js";

const DAEMON_PORT = 8730;

export class PlainRsync {
  readonly #cluster: Cluster;
  readonly #folder: string;
  readonly #sshConfig: string;

  /** Starts the servers on every host; they end with the cluster. */
  static async start(cluster: Cluster): Promise<PlainRsync> {
    const rsync = new PlainRsync(cluster, await startSshds(cluster));
    for (const { name, address } of cluster.hosts) await rsync.#serve(name, address);
    return rsync;
  }

  private constructor(cluster: Cluster, sshConfig: string) {
    this.#sshConfig = sshConfig;
    this.#cluster = cluster;
    this.#folder = join(cluster.directory, "rsync");
    mkdirSync(this.#path("copy"), { recursive: true });
    const module = `[copy]\npath = ${this.#path("copy")}\nread only = no\nuid = 0\ngid = 0\n`;
    writeFileSync(this.#path("rsyncd.conf"), `reverse lookup = no\nlog file = /dev/null\n${module}`);
  }

  /** Copies a folder, and writes the copy to the disk as a move does. @returns the seconds that this has taken */
  async seconds(by: "ssh" | "daemon", data: string, from: string, to: string): Promise<number> {
    const { address } = this.#cluster.host(to);
    const target =
      by === "ssh"
        ? [`--rsh=ssh -F ${this.#sshConfig}`, `${address}:${this.#path("copy")}/data`]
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
    const listen = [`--address=${address}`, `--port=${DAEMON_PORT}`];
    this.#cluster.spawn(host, ["rsync", "--daemon", "--no-detach", ...listen, `--config=${this.#path("rsyncd.conf")}`]);
    await this.#cluster.until(`rsync listens on ${host}`, () => {
      const listeners = this.#cluster.run(host, ["ss", "--tcp", "--listening", "--numeric"]);
      return listeners.includes(`${address}:${DAEMON_PORT}`);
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
