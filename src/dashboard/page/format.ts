/** Formats numbers and times for the page. */
export { formatBytes } from "../../model/text/format.js";

const COUNT = new Intl.NumberFormat("en", { maximumFractionDigits: 2 });

/** Formats a number with separators: "10,000". */
export function formatCount(count: number): string {
  return COUNT.format(count);
}

/** Returns a number with its noun: "1 task", "3 tasks". */
export function counted(count: number, one: string, many = `${one}s`): string {
  return `${formatCount(count)} ${count === 1 ? one : many}`;
}

/** Begins a sentence with a capital, unless its first word looks like a name: `web.1`, `host-2`. */
export function capital(text: string): string {
  return text.replace(/^[a-z](?=[a-z]*(?:[ ,]|$))/, (letter) => letter.toUpperCase());
}

const UNITS: readonly (readonly [name: string, ms: number, fromMs: number])[] = [
  ["d", 86_400_000, 2 * 86_400_000],
  ["h", 3_600_000, 3_600_000],
  ["min", 60_000, 60_000],
];

/** Formats a span of time in one unit: "5 s", "3 min", "2 d". */
export function formatSpan(spanMs: number): string {
  const [name, ms] = UNITS.find(([, , fromMs]) => spanMs >= fromMs) ?? ["s", 1000];
  return `${Math.max(0, Math.floor(spanMs / ms))} ${name}`;
}

const CLOCK = new Intl.DateTimeFormat("en", { timeStyle: "medium", hourCycle: "h23" });
const DAY = new Intl.DateTimeFormat("en", { dateStyle: "full" });
const MOMENT = new Intl.DateTimeFormat("en", { dateStyle: "medium", timeStyle: "long", hourCycle: "h23" });

/** These format a time in the browser's time zone. */
export const formatClock = (ms: number): string => CLOCK.format(ms);
export const formatDay = (ms: number): string => DAY.format(ms);
export const formatMoment = (ms: number): string => MOMENT.format(ms);

/** Formats a share of a processor; a dash while it is not known. */
export function formatPercent(percent: number | undefined): string {
  return percent === undefined ? "–" : `${percent.toFixed(1)} %`;
}
