/** Formats rates with three digits, so that they keep about their width. */
import { formatBytes } from "../format.js";

const SHORT = new Intl.NumberFormat("en", { notation: "compact", maximumSignificantDigits: 3 });
const SMALL = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });

/** Formats a number as "0.3", "12", "340" or "1.25K". */
export function formatShort(value: number): string {
  if (value > 0 && value < 0.1) return "<0.1";
  return value < 10 ? SMALL.format(value) : SHORT.format(Math.round(value));
}

export function formatByteRate(bytes: number): string {
  return `${formatBytes(Math.round(bytes)).replace(/^(\d{3,})\.\d/, "$1")}/s`;
}
