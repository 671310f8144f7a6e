/** Runs the kernel suites inside another kernel, and reports the result of each test. */
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { SEED } from "../../test/chance.js";
import { LoadAwareDeadline } from "../fabric/poll.js";
import { joinKernelSuites } from "../joined/join-kernel-suites.js";
import { kernelSuites } from "./kernel-suites.js";
import { parseTap, type TapReport } from "./tap.js";
import { type MachineOptions, type MachineResult, runMachine } from "./user-mode-linux.js";

export interface KernelRun extends TapReport {
  readonly suites: readonly string[];
  /** Exit status of AVA; undefined when the machine ended first. */
  readonly status: number | undefined;
  readonly console: string;
}

export interface KernelRunOptions {
  readonly project: string;
  /** The machine to boot. Default: User-Mode Linux. */
  readonly machine?: { readonly name: string; readonly run: (options: MachineOptions) => Promise<MachineResult> };
  /** The test files to run. Default: all kernel suites. */
  readonly suites?: readonly string[];
  /** The series whose environment the tests get, such as the Node.js of their daemons. */
  readonly series?: string;
  /** Names of kernel features that the host lacks: only tests that need one of them are run. Default: all tests. */
  readonly added?: readonly string[];
  /** Whether all suites run in one process. This needs the bundled tests that `npm test` builds. */
  readonly joined?: boolean;
  /** Whether tests that take minutes are run even if {@link added} selects only some. */
  readonly long?: boolean;
  /** The folder for the records of {@link file://../../test/kernel/records.ts}; when empty, none are kept. */
  readonly records: string;
  /** The machine is killed after this long without a new result, as {@link LoadAwareDeadline} counts the time on a busy host. */
  readonly silenceMs: number;
  /** Called about once a second while it runs. */
  readonly onProgress: (results: number, last: string) => void;
}

const MEMORY_MB = 2048;
/** AVA's own timeout inside the machine. It is long, because AVA does not know how busy the host is. */
const SILENCE = "60m";
const PROGRESS_MS = 1000;
/**
 * In User-Mode Linux, memory that is written for the first time costs more than slow code does, at least in short tests: V8 compiles nothing, and keeps
 * its heap small. It says so in a line on standard error.
 */
const THRIFTY_NODE = "--jitless --max-semi-space-size=1";

export async function runKernelSuites(options: KernelRunOptions): Promise<KernelRun> {
  const { project, long = false, machine = { name: "uml", run: runMachine } } = options;
  const suites = options.suites ?? kernelSuites(project, options.added);
  const files = options.joined ? await joinKernelSuites(suites, machine.name) : suites;
  removeAbandoned(project);
  const share = mkdtempSync(`${project}/build/bed-${process.pid}-`);
  const tapPath = `${share}/tap`;
  writeFileSync(tapPath, "");
  mkdirSync(`${share}/records`);
  // AVA writes its cache there. In the machine the folder is a tmpfs, whose mount point must exist.
  mkdirSync(`${project}/node_modules/.cache`, { recursive: true });
  const silence = new AbortController();
  let told = 0;
  let deadline = new LoadAwareDeadline(options.silenceMs);
  const progress = setInterval(() => {
    const { results } = parseTap(readFileSync(tapPath, "utf8"));
    options.onProgress(results.length, results.at(-1)?.title ?? "");
    if (results.length > told) deadline = new LoadAwareDeadline(options.silenceMs);
    else if (deadline.isOver) silence.abort();
    told = results.length;
  }, PROGRESS_MS);
  try {
    const { status, console } = await machine.run({
      command: [
        `export TSWARM_KERNEL=${machine.name} TSWARM_KERNEL_RECORDS=/run/share/records CI=true`,
        `export TEST_SEED=${SEED}`,
        options.series ? `export TEST_SERIES=${options.series}` : "",
        options.added ? `export TSWARM_KERNEL_ADDS=${options.added.join(",")}` : "",
        long ? "export TSWARM_KERNEL_LONG=1" : "",
        `export TEST_FILES=${quote(files.join(" "))}`,
        options.joined ? `export NODE_OPTIONS="${THRIFTY_NODE}"` : "",
        `${quote(process.execPath)} node_modules/ava/entrypoints/cli.js --tap --concurrency 1 --timeout ${SILENCE} >/run/share/tap`,
      ].join("\n"),
      share,
      project,
      memoryMb: MEMORY_MB,
      signal: silence.signal,
    });
    if (options.records !== "") copyRecords(`${share}/records`, options.records);
    return { suites, status, console, ...parseTap(readFileSync(tapPath, "utf8")) };
  } finally {
    clearInterval(progress);
    rmSync(share, { recursive: true, force: true });
  }
}

/** Removes the shared folders of earlier runs that were killed. */
function removeAbandoned(project: string): void {
  for (const name of readdirSync(`${project}/build`)) {
    const pid = /^bed-(\d+)-/.exec(name)?.[1];
    if (pid && !existsSync(`/proc/${pid}`)) rmSync(`${project}/build/${name}`, { recursive: true, force: true });
  }
}

function copyRecords(from: string, to: string): void {
  for (const name of readdirSync(from)) copyFileSync(`${from}/${name}`, `${to}/${name}`);
}

function quote(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}
