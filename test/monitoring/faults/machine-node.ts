/** A worker in User-Mode Linux, with a kernel and a clock of its own. It takes the address of one of a cluster's `clients`. */
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { runMachine } from "../../../scripts/bed/user-mode-linux.js";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import { BUILD, DAEMON } from "../../../scripts/fabric/programs.js";
import { readIfExists } from "../../../src/host/missing-file.js";
import { splitWords } from "../../../src/model/text/split-words.js";
import { PROJECT } from "../../sources.js";

const TIMEOUT_MS = 300_000;
const BRIDGE = `set -e; ip address flush eth0; ip tuntap add tap0 mode tap; ip link add br0 up type bridge
ip link set eth0 master br0; ip link set tap0 up master br0`;
/** Runs each script that appears in the shared folder. It waits without starting a program, which is slow there. */
const SERVE = `cd /run/share; PATH=$PATH:${join(process.execPath, "..")}
tsctl() { node ${BUILD}/src/cli/main.js "$@"; }
mkfifo /run/never
while :; do
  [ -e script ] || { read -t 0.3 <>/run/never; continue; }
  (. ./script) >partial 2>&1; rm script; mv partial output
done`;

export class MachineNode {
  readonly #cluster: Cluster;
  readonly #name: string;
  readonly #share: string;
  readonly #stop = new AbortController();
  #ended: Promise<unknown> | undefined;

  constructor(cluster: Cluster, name: string) {
    this.#cluster = cluster;
    this.#name = name;
    this.#share = join(cluster.directory, "machine");
  }

  get log(): string {
    return ["console.log", "tswarmd.log"].map((file) => readIfExists(join(this.#share, file))?.slice(-4000)).join("\n");
  }

  /** Boots the machine, and waits until its node is ready. Its state directory is on /dev/loop0. */
  async join(): Promise<void> {
    const cluster = this.#cluster;
    const name = this.#name;
    const share = this.#share;
    const { namespace, address } = cluster.host(name);
    const [, manager, , token] = await cluster.joinFlags(cluster.managers[0]!, "worker");
    mkdirSync(share);
    copyFileSync(token!, join(share, "token"));
    cluster.run(name, ["sh", "-c", BRIDGE]);
    const options = { command: SERVE, share, project: PROJECT, memoryMb: 1024, signal: this.#stop.signal };
    this.#ended = runMachine(options, { namespace, tap: "tap0" });
    const errors = await this.run(`ip address add ${address}/24 dev vec0; ip link set vec0 up
      modprobe loop; mkfs.ext4 -q /tmp/disk 256M >/dev/null; mount --mkdir -o loop,errors=remount-ro /tmp/disk /var/lib/swarmd
      ${DAEMON} --hostname ${name} --engine-socket off --join-addr ${manager} --join-token-file $PWD/token >tswarmd.log 2>&1 &`);
    if (errors !== "") throw new Error(errors);
    const isReady = () => new RegExp(`\\s${name}\\s+ready`, "i").test(cluster.control(["node", "ls"]));
    const hasJoined = () => existsSync(join(share, "tswarmd.log")) && isReady();
    await cluster.until(`${name} is ready`, hasJoined, TIMEOUT_MS);
  }

  /** Runs a shell script in the machine. @returns its output and errors */
  async run(script: string): Promise<string> {
    const draft = join(this.#share, "draft");
    const output = join(this.#share, "output");
    rmSync(output, { force: true });
    writeFileSync(draft, script);
    renameSync(draft, join(this.#share, "script"));
    await this.#cluster.until(`the machine has run ${script}`, () => existsSync(output), TIMEOUT_MS);
    return readFileSync(output, "utf8");
  }

  /** Runs what follows `ssh ADDRESS`. */
  runSuggested(command: string): Promise<string> {
    return this.run(splitWords(command)!.slice(2).join(" "));
  }

  /** Sends a signal to the machine's kernel. */
  signal(signal: NodeJS.Signals): void {
    const folder = join(this.#share, "uml");
    process.kill(Number.parseInt(readFileSync(join(folder, readdirSync(folder)[0]!, "pid"), "utf8"), 10), signal);
  }

  async remove(): Promise<void> {
    this.#stop.abort();
    await this.#ended;
  }
}
