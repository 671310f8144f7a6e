/**
 * Virtual machines with Debian's own kernel and systemd, each with its own disk. They run in QEMU, without KVM, some fifteen times slower than the
 * host. Their network is a bridge in a namespace without any other link.
 */
import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { QUICKER } from "../bed/debian-kernel.js";

const run = promisify(execFile);
const BOOT_LIMIT_MS = 600_000;
/** A login is slow while the daemons start. */
const LOGIN_LIMIT_MS = 60_000;
const COMMAND_LIMIT_MS = 600_000;
const INSTALL_LIMIT_MS = 900_000;
const GRACE_MS = 60_000;
const SUBNET = "10.78.0";
/** The address of the namespace itself, which acts as another host of the network. */
const OUTSIDE = `${SUBNET}.254`;

export type Release = "bookworm" | "trixie";

/** The network of the machines, with a host from which they are tested. */
export class MachineNetwork {
  readonly folder: string;
  readonly #machines: Machine[] = [];

  /** @param name the name of the namespace, at most 15 characters */
  constructor(
    readonly project: string,
    readonly name: string,
  ) {
    mkdirSync(`${project}/build/machines`, { recursive: true });
    this.folder = mkdtempSync(`${project}/build/machines/${name}-`);
    execFileSync("ip", ["netns", "add", name]);
    this.#ip("link", "set", "lo", "up");
    this.#ip("link", "add", "lan", "type", "bridge");
    this.#ip("address", "add", `${OUTSIDE}/24`, "dev", "lan");
    this.#ip("link", "set", "lan", "up");
  }

  /** Creates a machine with its own disk, without booting it. */
  add(release: Release): Machine {
    const image = `${this.project}/build/machines/${release}`;
    execFileSync("bash", [`${this.project}/scripts/machine/make-image.sh`, release, image], {
      stdio: ["ignore", "inherit", "inherit"],
    });
    const number = this.#machines.length + 1;
    this.#ip("tuntap", "add", `lan${number}`, "mode", "tap");
    this.#ip("link", "set", `lan${number}`, "master", "lan", "up");
    const machine = new Machine(this, image, number);
    this.#machines.push(machine);
    return machine;
  }

  /** Runs a program on the test host. */
  async outside(file: string, ...args: readonly string[]): Promise<string> {
    const { stdout } = await run("ip", ["netns", "exec", this.name, file, ...args], { timeout: COMMAND_LIMIT_MS });
    return stdout;
  }

  /** Waits until a machine answers an HTTP request of the test host, and returns the response. */
  async page(machine: Machine, port: number): Promise<string> {
    // After a boot, the daemons take minutes to start.
    const tries = ["--retry", "200", "--retry-delay", "2", "--retry-all-errors", "--max-time", "20"];
    return this.outside("curl", "--silent", "--show-error", "--fail", ...tries, `http://${machine.address}:${port}`);
  }

  async remove(): Promise<void> {
    await Promise.all(this.#machines.map((machine) => machine.cut()));
    execFileSync("ip", ["netns", "delete", this.name]);
    rmSync(this.folder, { recursive: true, force: true });
  }

  #ip(...args: readonly string[]): void {
    execFileSync("ip", ["-n", this.name, ...args]);
  }
}

export class Machine {
  readonly address: string;
  readonly #network: MachineNetwork;
  readonly #image: string;
  readonly #number: number;
  readonly #disk: string;
  #process: ChildProcess | undefined;

  constructor(network: MachineNetwork, image: string, number: number) {
    this.#network = network;
    this.#image = image;
    this.#number = number;
    this.address = `${SUBNET}.${number}`;
    this.#disk = join(network.folder, `disk${number}`);
    execFileSync("cp", ["--sparse=always", join(image, "disk"), this.#disk]);
  }

  /** Returns the output of the machine's serial console. */
  get console(): string {
    const path = this.#consolePath;
    return existsSync(path) ? readFileSync(path, "utf8") : "";
  }

  get #consolePath(): string {
    return join(this.#network.folder, `console${this.#number}`);
  }

  /** @param options additional options of QEMU, such as another clock @throws Error with the end of the console when the machine does not boot */
  async boot(...options: readonly string[]): Promise<void> {
    const name = `debian${this.#number}`;
    const settings = [
      `root=/dev/vda rw console=ttyS0 quiet ${QUICKER}`,
      `systemd.hostname=${name} ip=${this.address}::${OUTSIDE}:255.255.255.0:::none`,
    ];
    const output = openSync(join(this.#network.folder, `qemu${this.#number}`), "w");
    this.#process = spawn(
      "ip",
      [
        ...["netns", "exec", this.#network.name, "qemu-system-x86_64"],
        ...["-machine", "q35", "-accel", "tcg,thread=multi", "-cpu", "max", "-smp", "2", "-m", "1024"],
        ...["-display", "none", "-monitor", "none", "-serial", `file:${this.#consolePath}`],
        ...["-kernel", join(this.#image, "vmlinuz"), "-initrd", join(this.#image, "initrd")],
        ...["-append", settings.join(" "), "-drive", `file=${this.#disk},if=virtio,format=raw`],
        ...["-netdev", `tap,id=lan,ifname=lan${this.#number},script=no,downscript=no`],
        ...["-device", `virtio-net-pci,netdev=lan,mac=52:54:00:00:00:0${this.#number}`, ...options],
      ],
      { stdio: ["ignore", output, output] },
    );
    closeSync(output);
    await this.answers();
  }

  /** Resolves when the machine accepts SSH connections. */
  async answers(): Promise<void> {
    const end = Date.now() + BOOT_LIMIT_MS;
    while (
      !(await this.run("true", LOGIN_LIMIT_MS).then(
        () => true,
        () => false,
      ))
    ) {
      if (Date.now() > end || this.#process?.exitCode !== null) {
        throw new Error(`the machine does not come up: ${this.console.slice(-2000)}`);
      }
      await sleep(500);
    }
  }

  async reboot(): Promise<void> {
    const bootId = "cat /proc/sys/kernel/random/boot_id";
    const before = await this.run(bootId);
    await this.run("systemctl reboot").catch(() => undefined);
    do await this.answers();
    while ((await this.run(bootId).catch(() => before)) === before);
  }

  /** Runs a shell script as root. @returns its output @throws Error with its output when it fails */
  async run(script: string, limitMs = COMMAND_LIMIT_MS): Promise<string> {
    const command = [
      "ssh",
      ...this.#sshOptions,
      `root@${this.address}`,
      `export DEBIAN_FRONTEND=noninteractive; ${script}`,
    ];
    const { stdout } = await run("ip", ["netns", "exec", this.#network.name, ...command], {
      timeout: limitMs,
      maxBuffer: 64 << 20,
    }).catch((error: Error & { killed?: boolean }) => {
      throw error.killed ? new Error(`"${script}" did not end within ${limitMs / 1000} s`, { cause: error }) : error;
    });
    return stdout;
  }

  /** Repeats a script until it succeeds. */
  async until(script: string): Promise<string> {
    return this.run(`for _ in $(seq 240); do if out=$(${script}); then echo "$out"; exit 0; fi; sleep 1; done; exit 1`);
  }

  /** Installs a Debian package with apt. @param path the path of the package on this host */
  async install(path: string): Promise<void> {
    await this.#network.outside("scp", ...this.#sshOptions, path, `root@${this.address}:/root/`);
    // restic recommends fuse, which rebuilds the initrd. That takes minutes here, and QEMU boots a copy anyway.
    await this.run("echo update_initramfs=no >>/etc/initramfs-tools/update-initramfs.conf");
    await this.run(`apt-get install -y ./${basename(path)}`, INSTALL_LIMIT_MS);
  }

  /** Simulates a power failure: data that the machine has not written to its disk yet is lost. */
  async cut(): Promise<void> {
    const machine = this.#process;
    this.#process = undefined;
    if (!machine || machine.exitCode !== null || machine.signalCode !== null) return;
    const ended = once(machine, "exit");
    machine.kill("SIGKILL");
    await ended;
  }

  async powerOff(): Promise<void> {
    const machine = this.#process;
    if (!machine || machine.exitCode !== null) return;
    const ended = once(machine, "exit", { signal: AbortSignal.timeout(GRACE_MS) });
    await this.run("systemctl poweroff").catch(() => undefined);
    await ended;
    this.#process = undefined;
  }

  get #sshOptions(): readonly string[] {
    const options = ["StrictHostKeyChecking=no", "UserKnownHostsFile=/dev/null", "ConnectTimeout=30", "LogLevel=ERROR"];
    return ["-i", join(this.#image, "key"), ...options.flatMap((option) => ["-o", option])];
  }
}
