/** Reads the memory of the machine's kernel, which all namespaces share. So nothing else may run meanwhile. */
import { readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";

/** What the kernel has allocated for itself and cannot reclaim, without the stacks and page tables of programs. */
const FIELDS = ["SUnreclaim", "Percpu"];
/** The kernel frees replaced objects with a delay. */
const SETTLE_MS = 5000;

export async function kernelMemoryMib(): Promise<number> {
  await pause(SETTLE_MS);
  const text = readFileSync("/proc/meminfo", "utf8");
  return FIELDS.reduce((sum, field) => sum + Number(new RegExp(`^${field}: +(\\d+)`, "m").exec(text)![1]) / 1024, 0);
}
