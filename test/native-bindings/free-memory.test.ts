/** Tests that a process shrinks after a transfer, in a process of its own. */
import { execFileSync } from "node:child_process";
import test from "ava";

const MIB = 1024 * 1024;
const SMALL_MIB = 40;

/** Of 128 MiB in blocks as a socket delivers them, every 64th stays in use. It prints how much of its growth the process has kept. */
const program = (isReturning: boolean) => `
  import { setTimeout as wait } from "node:timers/promises";
  import { returnFreeMemoryRegularly } from "${new URL("../../native-bindings/free-memory.js", import.meta.url)}";
  const before = process.memoryUsage.rss();
  globalThis.blocks = Array.from({ length: 2048 }, () => Buffer.alloc(65536, 1));
  blocks = blocks.filter((_, at) => at % 64 === 63);
  if (${isReturning}) returnFreeMemoryRegularly(1);
  while (process.memoryUsage().arrayBuffers > ${16 * MIB}) await wait(1).then(() => gc());
  const kept = () => process.memoryUsage.rss() - before;
  while (${isReturning} && kept() >= ${SMALL_MIB * MIB}) await wait(1);
  console.log(kept());`;

function keptMib(isReturning: boolean): number {
  const args = ["--expose-gc", "--no-concurrent-array-buffer-sweeping", "--input-type=module"];
  return Number(execFileSync(process.execPath, args, { input: program(isReturning), timeout: 60_000 })) / MIB;
}

test("freed memory between blocks that are in use goes back to the kernel, which it does not by itself", (t) => {
  const without = keptMib(false);
  const withReturn = keptMib(true);
  t.true(without > 100 && withReturn < SMALL_MIB, `${without} MiB are kept without it, and ${withReturn} MiB with it`);
});
