/** Address ranges of ae3b577, which were bytes and a prefix length. */
import type { readReverseName, singleAddress } from "../../agent/dns/reverse-name.js";
import { toIpRange, withBytes } from "../model.js";
import { withArguments } from "./arguments.js";

/** The added members are not enumerable, so that the result still equals an IpRange. */
export function adaptReadReverseName(current: typeof readReverseName): typeof readReverseName {
  return (key) => {
    const range = current(key);
    if (!range) return undefined;
    const { bytes, prefixLength } = withBytes(range);
    return Object.defineProperties(range, { bytes: { value: bytes }, prefixLength: { value: prefixLength } });
  };
}

export function adaptSingleAddress(current: typeof singleAddress): typeof singleAddress {
  return withArguments(current, (range) => [toIpRange(range)]);
}
