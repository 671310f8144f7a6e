/** Runs test files on one combination of engine, image store and kernel. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { quote } from "../../src/agent/shell.js";
import { runDebianKernel } from "../bed/debian-kernel.js";
import { parseTap, type TapReport, type TapResult } from "../bed/tap.js";
import { enginePath } from "../fabric/engine-choice.js";
import type { Combination, EnginesOptions } from "./options.js";

export interface CombinationRun extends Pick<EnginesOptions, "files" | "titles"> {
  readonly combination: Combination;
  readonly project: string;
  /** An empty folder for the run's files. */
  readonly folder: string;
  /** Ends a virtual machine. On the host, Ctrl-C reaches the tests themselves. */
  readonly signal: AbortSignal;
  readonly onResult: (result: TapResult) => void;
}

export interface CombinationReport extends TapReport {
  /** The exit status of AVA; undefined when it was killed, or its machine ended first. */
  readonly status: number | undefined;
  /** All that was written, by the tests and by the machine. */
  readonly output: string;
}

type Ending = Pick<CombinationReport, "status" | "output">;

const PROGRESS_MS = 1000;
const MEMORY_MB = 4096;
/** The size of the machine's disk, of which only what is written takes space. */
const DISK_SIZE = "16G";

export async function runCombination(run: CombinationRun): Promise<CombinationReport> {
  const tapPath = join(run.folder, "tap");
  writeFileSync(tapPath, "");
  let told = 0;
  const read = () => {
    const text = readFileSync(tapPath, "utf8");
    const report = parseTap(text.slice(0, text.lastIndexOf("\n") + 1));
    for (const result of report.results.slice(told)) run.onResult(result);
    told = report.results.length;
    return { text, report };
  };
  const progress = setInterval(read, PROGRESS_MS);
  try {
    const { status, output } = await (run.combination.kernel === "host" ? onHost(run, tapPath) : onDebian(run));
    const { text, report } = read();
    return { ...report, status, output: text + output };
  } finally {
    clearInterval(progress);
  }
}

function command({ combination, files, titles }: CombinationRun, ...flags: readonly string[]): readonly string[] {
  return [
    // Node would read the extra certificates at each of its starts, and no test leaves the machine.
    ...["env", "--unset=NODE_EXTRA_CA_CERTS", `PATH=${process.env.PATH}`, "TEST_SERIES=any"],
    ...[`TEST_ENGINE=${combination.release}`, `TEST_IMAGE_STORE=${combination.store}`],
    ...[process.execPath, "node_modules/ava/entrypoints/cli.js", "--tap", ...flags],
    ...titles.map((title) => `--match=${title}`),
    ...files,
  ];
}

async function onHost(run: CombinationRun, tapPath: string): Promise<Ending> {
  const output = openSync(tapPath, "a");
  const [program, ...args] = command(run);
  const child = spawn(program!, args, { cwd: run.project, stdio: ["ignore", output, output] });
  closeSync(output);
  const [status] = (await once(child, "exit")) as [number | null];
  return { status: status ?? undefined, output: "" };
}

async function onDebian(run: CombinationRun): Promise<Ending> {
  const { project, folder, signal } = run;
  // The engines keep their data on ext4, as on a real host.
  const disk = join(folder, "disk");
  execFileSync("mkfs.ext4", ["-q", disk, DISK_SIZE]);
  const script = [
    "set -e",
    "modprobe -a virtio_blk ext4",
    'mount /dev/vda "$TMPDIR"',
    'chmod 1777 "$TMPDIR"',
    // dockerd gives containerd 15 seconds to start, which is too short to read it from the host's files as well.
    `cat "$(PATH=${quote(enginePath(run.combination.release) ?? "")} command -v containerd)" >/dev/null`,
    "export TEST_CGROUP_DRIVER=systemd",
    `${command(run, "--concurrency=1").map(quote).join(" ")} >>/run/share/tap 2>&1`,
  ];
  const options = { command: script.join("\n"), share: folder, project, memoryMb: MEMORY_MB, signal };
  // By the host's clock an emulated machine is too slow for the time limits of the engine.
  const clock = "instructions and idle time";
  const { status, console: output } = await runDebianKernel({ ...options, withSystemd: true }, clock, [disk]);
  return { status, output };
}
