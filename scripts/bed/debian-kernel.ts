/**
 * Boots Debian's own kernel in QEMU, with this machine's files as its root. It has what User-Mode Linux lacks, such as WireGuard, and nf_tables
 * together with IPsec. Without KVM it is some fifteen times slower than the host.
 */
import { execFileSync, spawn } from "node:child_process";
import { closeSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { type MachineOptions, type MachineResult, readStatus } from "./user-mode-linux.js";

/** QEMU's options for normal runs. */
const IN_REAL_TIME = ["-accel", "tcg,thread=multi", "-smp", "2"];
/**
 * QEMU's options for measurements: a single processor whose clock advances by a nanosecond with each instruction, so results do not depend on the
 * load of the host.
 */
const BY_INSTRUCTIONS = ["-accel", "tcg,thread=single", "-smp", "1", "-icount", "shift=0,sleep=off"];
/** As {@link BY_INSTRUCTIONS}, but idle time passes as on the host, so that the time limits of programs hold while they wait for a disk. */
const BY_INSTRUCTIONS_OR_IDLE = ["-accel", "tcg,thread=single", "-smp", "1", "-icount", "shift=0,sleep=on"];
/** Defences against speculative execution and a fifth level of page tables only slow an emulated processor down. Measurements keep the defaults. */
export const QUICKER = "mitigations=off no5lvl";
/** A string instruction counts once for each byte. Without these CPU features the kernel copies and clears memory by words. */
const NO_STRING_INSTRUCTIONS = "clearcpuid=erms,rep_good,fsrm";
/** The options of QEMU and of the kernel for each clock. Measurements use those whose kernel is not made {@link QUICKER}. */
const CLOCKS = {
  "real time": { qemu: IN_REAL_TIME, tuning: [QUICKER] },
  instructions: { qemu: BY_INSTRUCTIONS, tuning: [NO_STRING_INSTRUCTIONS] },
  "instructions, with daemons": { qemu: BY_INSTRUCTIONS_OR_IDLE, tuning: [NO_STRING_INSTRUCTIONS] },
  "instructions and idle time": { qemu: BY_INSTRUCTIONS_OR_IDLE, tuning: [NO_STRING_INSTRUCTIONS, QUICKER] },
};

/**
 * Boots the machine, runs the command in it, and waits until the machine has ended.
 * @param options with `withSystemd`, process 1 is systemd, and the command its only service
 * @param clock what the machine's clock follows
 * @param disks raw images, which become /dev/vda, /dev/vdb and so on
 */
export async function runDebianKernel(
  options: MachineOptions & { readonly withSystemd?: boolean },
  clock: keyof typeof CLOCKS = "real time",
  disks: readonly string[] = [],
): Promise<MachineResult> {
  const { qemu, tuning } = CLOCKS[clock];
  const { share, project, memoryMb, signal } = options;
  const kernel = `${project}/build/debian-kernel`;
  execFileSync("bash", [`${project}/scripts/bed/debian-kernel.sh`, kernel], { stdio: ["ignore", "ignore", "inherit"] });
  writeFileSync(`${share}/run`, options.command);
  const consolePath = `${share}/console.log`;
  const output = openSync(consolePath, "w");
  const virtfs = (path: string, tag: string, more = "") =>
    ["-virtfs", `local,path=${path},mount_tag=${tag},security_model=none,multidevs=remap${more}`] as const;
  // Its standard input is closed when this process ends for any reason, and then boot.sh kills the machine.
  const machine = spawn(
    "bash",
    [
      ...[`${project}/scripts/bed/boot.sh`, "qemu-system-x86_64"],
      ...["-machine", "q35", "-cpu", "max", "-m", `${memoryMb}`, ...qemu],
      ...["-no-reboot", "-display", "none", "-monitor", "none", "-serial", `file:${consolePath}`, "-nic", "none"],
      ...["-kernel", `${kernel}/vmlinuz`, "-initrd", `${kernel}/initrd`],
      "-append",
      `console=ttyS0 quiet panic=-1 ${tuning.join(" ")} BED_MODULES=${kernel}/modules BED_PROJECT=${project}${options.withSystemd ? " BED_SYSTEMD=1" : ""}`,
      ...virtfs("/", "files", ",readonly=on"),
      ...virtfs(share, "share"),
      ...disks.flatMap((disk) => ["-drive", `file=${disk},if=virtio,format=raw`]),
    ],
    { detached: true, stdio: ["pipe", output, output] },
  );
  closeSync(output);
  signal.addEventListener("abort", () => machine.stdin!.end());
  await new Promise<void>((ended, failed) => {
    machine.on("error", failed);
    machine.on("close", () => ended());
  });
  return { status: readStatus(share), console: readFileSync(consolePath, "utf8") };
}
