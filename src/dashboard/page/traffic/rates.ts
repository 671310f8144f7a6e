/** Formats rates with three digits, so that they keep about their width. */

const SHORT = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const SMALL = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });
const UNITS = ["B", "KiB", "MiB", "GiB", "TiB"];

/** Formats a number as "0.3", "12", "340" or "1.25K". */
export function formatShort(value: number): string {
  if (value > 0 && value < 0.1) return "<0.1";
  return value < 10 ? SMALL.format(value) : SHORT.format(Math.round(value));
}

/** Formats bytes per second as "0 B/s", "8.1 KiB/s" or "632 KiB/s". */
export function formatByteRate(bytes: number): string {
  let value = bytes;
  let unit = 0;
  for (; value >= 999.5 && unit < UNITS.length - 1; unit++) value /= 1024;
  return `${unit > 0 && value < 100 ? SMALL.format(value) : Math.round(value)} ${UNITS[unit]}/s`;
}
