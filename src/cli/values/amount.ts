import { NANO, readCpus, readSize, UNITS } from "../../model/text/amount.js";
import { UsageError } from "../failure.js";

/** The lower bounds that the cluster itself enforces. */
const MIN_NANO_CPUS = 1_000_000;
const MIN_MEMORY_BYTES = 4 * 1024 * 1024;

/** Reads a whole number between bounds. @throws UsageError */
export function parseWhole(text: string, flag: string, min = 0, max = Number.MAX_SAFE_INTEGER): number {
  const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN;
  if (!(value >= min && value <= max)) {
    const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `between ${min} and ${max}`;
    throw new UsageError(`${flag}: "${text}" is not an integer ${range}`);
  }
  return value;
}

/** Reads a size in bytes: a number with an optional unit b, k, m, g, t (powers of 1024), `64M`, `1.5g`, `512MiB`. @throws UsageError */
export function parseSize(text: string, flag: string): number {
  const bytes = readSize(text);
  if (bytes === undefined) {
    throw new UsageError(`${flag}: "${text}" is not a size; use a number with a unit b, k, m, g or t, such as 64M`);
  }
  return bytes;
}

/** Reads a memory size of at least 4 MiB, the least that the cluster accepts. @throws UsageError */
export function parseMemory(text: string, flag: string): number {
  const bytes = parseSize(text, flag);
  if (bytes < MIN_MEMORY_BYTES) throw new UsageError(`${flag}: "${text}" is too little memory: must be at least 4M`);
  return bytes;
}

/** Reads a number of CPUs, `0.5`, into billionths of a CPU. @throws UsageError */
export function parseCpus(text: string, flag: string): number {
  const nano = readCpus(text);
  if (nano === undefined) {
    throw new UsageError(`${flag}: "${text}" is not a number of CPUs, such as 0.5 or 2`);
  }
  if (nano < MIN_NANO_CPUS) throw new UsageError(`${flag}: "${text}" is too little CPU: must be at least 0.001`);
  return nano;
}

/** Reads a share between 0 and 1. @throws UsageError */
export function parseRatio(text: string, flag: string): number {
  const value = /^(?:\d+(?:\.\d+)?|\.\d+)$/.test(text) ? Number(text) : Number.NaN;
  if (!(value >= 0 && value <= 1)) throw new UsageError(`${flag}: "${text}" is not a number between 0 and 1`);
  return value;
}

/** Returns a reader that accepts one of some words. The reader throws UsageError naming them. */
export function oneOf<const T extends string>(...choices: readonly T[]): (text: string, flag: string) => T {
  return (text, flag) => {
    const choice = choices.find((one) => one === text);
    if (choice !== undefined) return choice;
    const fault = choices.length === 1 ? "is not supported; the only supported value is" : "is not one of";
    throw new UsageError(`${flag}: "${text}" ${fault} ${choices.join(", ")}`);
  };
}

/** Writes bytes with the largest unit that keeps at most two decimals, `64MiB`. */
export function formatSize(bytes: number): string {
  let value = bytes;
  let unit = 0;
  while (value >= 1024 && unit < UNITS.length - 1) {
    value /= 1024;
    unit += 1;
  }
  const name = unit === 0 ? "B" : `${UNITS[unit]!.toUpperCase()}iB`;
  return `${Number(value.toFixed(2))}${name}`;
}

/** Writes a measured number of bytes with three digits, `1.25GiB`, `640MiB`. */
export function formatRoughSize(bytes: number): string {
  return formatSize(Math.round(bytes)).replace(/^[\d.]+/, (digits) =>
    String(Number(digits) >= 100 ? Math.round(Number(digits)) : Number(Number(digits).toPrecision(3))),
  );
}

/** Writes billionths of a CPU as CPUs, `0.5`. */
export function formatCpus(nanoCpus: number): string {
  return String(nanoCpus / NANO);
}
