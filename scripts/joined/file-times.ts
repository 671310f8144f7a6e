/** Records how long each test file takes, in the file that TEST_TIMES names. */
import { appendFileSync, readFileSync } from "node:fs";

const TICKS_PER_SECOND = 100;

/** Returns the CPU time of this process and of the descendants that were waited for: fields 14 to 17 in proc(5). */
function cpuSeconds(): number {
  const fields = readFileSync("/proc/self/stat", "utf8").split(") ")[1]!.split(" ");
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / TICKS_PER_SECOND;
}

/** Begins to measure. @returns what appends a line with the CPU seconds, the seconds by the clock, and the name */
export function measureFile(name: string): () => void {
  const path = process.env.TEST_TIMES;
  if (!path) return () => {};
  const cpuBefore = cpuSeconds();
  const begun = process.uptime();
  return () => {
    const seconds = [cpuSeconds() - cpuBefore, process.uptime() - begun];
    appendFileSync(path, `${seconds.map((one) => one.toFixed(1)).join("\t")}\t${name}\n`);
  };
}
