import { readFileSync } from "node:fs";

/** Returns how many files this process may have open. Node.js raises its soft limit to the hard one. */
export function openFilesLimit(): number {
  const hard = /^Max open files +\S+ +(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"))?.[1];
  return Number(hard ?? Number.POSITIVE_INFINITY);
}
