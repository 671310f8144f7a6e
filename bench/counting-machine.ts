/** Runs a benchmark group on Debian's kernel in QEMU, whose clock counts one nanosecond per instruction. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { runDebianKernel } from "../scripts/bed/debian-kernel.js";
import { quote } from "../src/agent/shell.js";

const COUNTED = "BENCH_COUNTS_INSTRUCTIONS";
const MACHINE_MB = 2048;
const MACHINE_LIMIT_MS = 60 * 60_000;

/** Whether this process runs in that machine. */
export const isInMachine: boolean = process.env[COUNTED] !== undefined;

/**
 * Runs a group in the machine, and prints its output.
 * @param before shell commands that run there first
 */
export async function inMachine(
  group: string,
  before: string,
  clock: "instructions" | "instructions, with daemons" = "instructions",
  args: readonly string[] = [],
): Promise<void> {
  const project = join(import.meta.dirname, "../..");
  mkdirSync(`${project}/build`, { recursive: true });
  const share = mkdtempSync(`${project}/build/bed-${process.pid}-`);
  try {
    const program = [process.execPath, `build/bench/${group}.js`, ...args].map(quote).join(" ");
    const command = `${before}; ${COUNTED}=1 ${program} >/run/share/figures`;
    const signal = AbortSignal.timeout(MACHINE_LIMIT_MS);
    const options = { command, share, project, memoryMb: MACHINE_MB, signal };
    const { status, console: said } = await runDebianKernel(options, clock);
    if (status !== 0) throw new Error(`the machine ended with status ${status}: ${said.slice(-2000)}`);
    console.log(readFileSync(`${share}/figures`, "utf8"));
  } finally {
    rmSync(share, { recursive: true, force: true });
  }
}
