/** Runs a real systemd as PID 1 on a throwaway overlay of this machine's files, in its own network namespace. */
import { type ChildProcess, execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import type { ExecutionContext } from "ava";
import { LoadAwareDeadline, until } from "../../scripts/fabric/poll.js";
import { PROJECT } from "../sources.js";

const run = promisify(execFile);
const BOOT = fileURLToPath(new URL("../../../test/packaging/boot.sh", import.meta.url));
const BOOT_LIMIT_MS = 60_000;
const COMMAND_LIMIT_MS = 120_000;
/** The only address of the host in the test bed. */
export const BED_ADDRESS = "10.77.0.1";
/** The address of the second host of a pair. */
export const PEER_ADDRESS = "10.77.0.2";

export class SystemdBed {
  /** The folder that is mounted at /bed inside the test bed. */
  readonly shared: string;
  readonly #root: string;
  readonly #cgroup: string;
  /** Its mount namespace has the tmpfs with the machine's files, which so outlive a boot. It ends with its standard input. */
  readonly #disk: ChildProcess;
  #unshare: ChildProcess | undefined;
  #init = 0;

  private constructor() {
    this.#root = mkdtempSync(join(tmpdir(), "tswarm-bed-"));
    this.shared = mkdtempSync(join(tmpdir(), "tswarm-bed-shared-"));
    // A dedicated cgroup contains all cgroups that systemd creates, so that they can be removed.
    this.#cgroup = join(unifiedHierarchy(), basename(this.#root));
    const script = 'mount -t tmpfs tmpfs "$1" && echo mounted && read -r _';
    this.#disk = spawn("unshare", ["--mount", "sh", "-c", script, "sh", this.#root], {
      stdio: ["pipe", "pipe", "inherit"],
    });
  }

  /** Boots a machine that is stopped after the test. */
  static async boot(t: ExecutionContext): Promise<SystemdBed> {
    const bed = new SystemdBed();
    t.teardown(() => bed.stop());
    await once(bed.#disk.stdout!, "data", { signal: AbortSignal.timeout(BOOT_LIMIT_MS) });
    await bed.powerOn();
    return bed;
  }

  /** Boots the machines host1 and host2, whose interfaces `eth0` are the two ends of one cable. */
  static async bootPair(t: ExecutionContext): Promise<readonly [SystemdBed, SystemdBed]> {
    const [first, second] = await Promise.all([SystemdBed.boot(t), SystemdBed.boot(t)]);
    await second.run("hostname host2; ip link delete eth0");
    await first.run("hostname host1");
    await first.handOver("peer0", second, "eth0");
    await second.run(`ip addr add ${PEER_ADDRESS}/24 dev eth0; ip link set eth0 up`);
    return [first, second];
  }

  /** Returns the command line that runs a command as root inside. */
  command(command: readonly string[]): readonly string[] {
    const kinds = ["--mount", "--pid", "--net", "--uts", "--ipc", "--cgroup", "--root", "--wd"];
    return ["nsenter", `--target=${this.#init}`, ...kinds, "--", ...command];
  }

  /** Runs a shell script as root inside. @returns what it printed @throws Error with its output when it fails */
  async run(script: string): Promise<string> {
    const [program, ...args] = this.command(["bash", "--norc", "-ec", script]);
    const { stdout } = await run(program!, args, {
      timeout: COMMAND_LIMIT_MS,
      maxBuffer: 64 << 20,
      env: { PATH: "/usr/sbin:/usr/bin:/sbin:/bin", LC_ALL: "C.UTF-8", DEBIAN_FRONTEND: "noninteractive" },
    });
    return stdout;
  }

  /** Moves an interface of this machine to another one, under a new name. */
  async handOver(link: string, to: SystemdBed, name: string): Promise<void> {
    await this.run(`ip link set ${link} down`);
    const move = ["link", "set", link, "netns", `${to.#init}`, "name", name];
    await run("nsenter", [`--target=${this.#init}`, "--net", "ip", ...move]);
  }

  /** Tries again until the script succeeds. @returns what that attempt printed */
  async until(script: string): Promise<string> {
    const attempts = 'for _ in $(seq 300); do if eval "$1" >/tmp/answer 2>&1; then exit 0; fi; sleep 0.1; done';
    writeFileSync(join(this.shared, "until"), script);
    return await this.run(`set -- "$(cat /bed/until)"; (${attempts}; cat /tmp/answer >&2; exit 1); cat /tmp/answer`);
  }

  /** Shuts the bed down in order, as a host does. Resolves when its systemd has exited. */
  async shutDown(): Promise<void> {
    await this.run("systemctl --no-block start exit.target");
    await until("the bed's systemd has exited", () => !existsSync(`/proc/${this.#init}`), {
      limitMs: COMMAND_LIMIT_MS,
    });
  }

  /** Kills all processes at once. The machine keeps its files, but not its mounts, its network or /run. */
  async powerOff(): Promise<void> {
    const unshare = this.#unshare;
    if (!unshare) return;
    if (unshare.exitCode === null && unshare.signalCode === null) {
      const exit = once(unshare, "exit");
      unshare.kill("SIGKILL");
      await exit;
    }
    while (this.#init && existsSync(`/proc/${this.#init}`)) await pause();
    removeCgroup(this.#cgroup);
    this.#unshare = undefined;
    this.#init = 0;
  }

  /** Boots a machine that is off. It starts no unit that a package has enabled. */
  async powerOn(): Promise<void> {
    mkdirSync(this.#cgroup);
    const kinds = ["--mount", "--pid", "--net", "--uts", "--ipc", "--cgroup", "--fork", "--kill-child"];
    const script = 'echo 0 >"$1/cgroup.procs" && shift && exec "$@"';
    this.#unshare = spawn(
      "sh",
      [
        ...["-c", script, "sh", this.#cgroup, "nsenter", `--target=${this.#disk.pid}`, "--mount"],
        ...["unshare", ...kinds, "--", "bash", BOOT, this.#root, this.shared, process.execPath, PROJECT],
      ],
      { stdio: ["ignore", "ignore", "inherit"] },
    );
    await this.#booted(this.#unshare);
  }

  async stop(): Promise<void> {
    await this.powerOff();
    this.#disk.stdin!.destroy();
    await until("the bed's files are gone", () => this.#disk.exitCode !== null || this.#disk.signalCode !== null);
    rmSync(this.#root, { recursive: true, force: true });
    rmSync(this.shared, { recursive: true, force: true });
  }

  async #booted(unshare: ChildProcess): Promise<void> {
    const deadline = new LoadAwareDeadline(BOOT_LIMIT_MS);
    for (;;) {
      if (unshare.exitCode !== null) throw new Error("the bed's systemd ended while it booted");
      this.#init ||= childOf(unshare.pid!);
      // The process has switched to its own root directory once systemd runs.
      if (this.#init && (await this.run("systemctl is-active bed.target").catch(() => "")).trim() === "active") break;
      if (deadline.isOver) throw new Error("the bed's systemd does not come up");
      await pause();
    }
    await this.until('[ -z "$(systemctl list-jobs --no-legend)" ]');
    await this.run(
      `ip link set lo up; ip link add eth0 type veth peer name peer0; ip addr add ${BED_ADDRESS}/24 dev eth0; ip link set eth0 up; ip link set peer0 up`,
    );
  }
}

function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, 50));
}

function childOf(pid: number): number {
  try {
    return Number(execFileSync("pgrep", ["-P", String(pid)], { encoding: "utf8" }).split("\n")[0]);
  } catch {
    return 0;
  }
}

/** Where version 2 of cgroups is mounted: alone, or beside version 1. */
function unifiedHierarchy(): string {
  const found = ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"].find((path) => existsSync(join(path, "cgroup.procs")));
  if (!found) throw new Error("this machine has no cgroups of version 2 mounted");
  return found;
}

function removeCgroup(path: string): void {
  for (const entry of readdirSync(path, { withFileTypes: true })) {
    if (entry.isDirectory()) removeCgroup(join(path, entry.name));
  }
  rmdirSync(path);
}
