/**
 * Runs the demo of IPVS on Debian's own kernel, for a host whose kernel has no IPVS. It takes Debian's build for User-Mode Linux, in which programs
 * run on the real processor: on one that QEMU emulates, forming a cluster alone takes minutes.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { runMachine } from "../bed/user-mode-linux.js";
import type { Stage } from "./stage.js";

const PROJECT = resolve(import.meta.dirname, "../../..");
const PROBE = "unshare --net ipvsadm -ln >/dev/null";
const MEMORY_MB = 2048;
const COPY_INTERVAL_MS = 200;
/** A machine that prints nothing for so long hangs. The demo's own time limits are shorter. */
const SILENCE_MS = 20 * 60_000;

export function hasIpvs(): boolean {
  return spawnSync("sh", ["-c", PROBE]).status === 0;
}

/** Prints the output of the demo in the machine as it comes. @returns its exit status */
export async function runOnDebianKernel(stage: Stage): Promise<number> {
  stage.tell(
    "This kernel has no IPVS, so the demo boots Debian's own as a process (package user-mode-linux), on this machine's files. " +
      "It has one processor and slow system calls, so times are longer than on a real host.",
  );
  const share = mkdtempSync(join(PROJECT, `build/bed-${process.pid}-`));
  const output = join(share, "output");
  writeFileSync(output, "");
  const abort = new AbortController();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.on(signal, () => abort.abort("signal"));
  const silence = setTimeout(() => abort.abort(), SILENCE_MS);
  let copied = 0;
  const copy = () => {
    const bytes = readFileSync(output).subarray(copied);
    if (bytes.length === 0) return;
    copied += bytes.length;
    process.stdout.write(bytes);
    silence.refresh();
  };
  const copying = setInterval(copy, COPY_INTERVAL_MS);
  try {
    const command = `{ ${PROBE} && '${process.execPath}' build/scripts/demo/main.js --ipvs; } >>/run/share/output 2>&1`;
    const machine = await runMachine({
      command,
      share,
      project: PROJECT,
      memoryMb: MEMORY_MB,
      signal: abort.signal,
    });
    copy();
    if (abort.signal.reason === "signal") return 130;
    if (machine.status === undefined)
      throw new Error(`the machine ended before the demo did:\n${machine.console.slice(-2000)}`);
    return machine.status;
  } catch (error) {
    stage.say(`\nThe demo failed: ${(error as Error).message}`);
    return 1;
  } finally {
    clearInterval(copying);
    clearTimeout(silence);
    rmSync(share, { recursive: true, force: true });
  }
}
