/** The offsets of time zones, from the rules that Node.js carries. */

/** Returns how far a zone's clocks are ahead of UTC at a moment. Both are in milliseconds. */
export type OffsetAt = (atMs: number) => number;

export const DEFAULT_TIME_ZONE = "UTC";

/** More than there are zones. Names can be spelt in any case. */
const MAX_ZONES = 1000;
const zones = new Map<string, OffsetAt>();

/** @returns undefined unless the name is one of the IANA database */
export function zoneOffsets(name: string): OffsetAt | undefined {
  if (name === DEFAULT_TIME_ZONE) return () => 0;
  if (zones.has(name)) return zones.get(name);
  // Only some versions of Node.js take "+01:00", and all managers must agree.
  if (!/^[A-Za-z]/.test(name)) return undefined;
  let format: Intl.DateTimeFormat;
  try {
    format = new Intl.DateTimeFormat("en-US", { timeZone: name, timeZoneName: "longOffset" });
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
  const offsetAt: OffsetAt = (atMs) => {
    const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(format.format(atMs)) ?? [];
    return (sign === "-" ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
  };
  if (zones.size >= MAX_ZONES) zones.clear();
  zones.set(name, offsetAt);
  return offsetAt;
}

/** Finds the first moment with another offset, between two moments whose offsets differ. */
export function offsetChangeMs(offsetAt: OffsetAt, fromMs: number, toMs: number): number {
  const offset = offsetAt(fromMs);
  let low = Math.floor(fromMs / 1000);
  let high = Math.ceil(toMs / 1000);
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (offsetAt(middle * 1000) === offset) low = middle;
    else high = middle;
  }
  return high * 1000;
}
