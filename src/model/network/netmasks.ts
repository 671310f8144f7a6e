/** Finds an address that is followed by a netmask, which a list would read as two addresses. The module is pure. */
import { formatRange, parseAddress, rangeOf } from "./address.js";

const IPV4 = /(?:\d{1,3}\.){3}\d{1,3}/.source;
const PORTS = /:[\d-]{1,11}(?:\/[a-z]{3,4})?/.source;
/** An address, what separates it from the next one, and that one, which may be the start of the next match. */
const PAIR = new RegExp(
  `(?<![\\w.:-])(${IPV4})(?:/\\d{1,2})?(${PORTS})?([\\s,/]+(?:(?:net)?mask\\s+)?)(?=(${IPV4})(${PORTS})?(?![^\\s,]))`,
  "gi",
);

/** Says which address of a list has a netmask, and what to write instead; undefined if none has. */
export function netmaskMistake(list: string): string | undefined {
  for (const [, address, ownPorts, separator, mask, maskPorts] of list.matchAll(PAIR)) {
    const length = lengthOf(mask!);
    // As an entry of its own, 255.255.255.255 is the broadcast address.
    const isBroadcast = length === 32 && (separator!.includes(",") || maskPorts !== undefined);
    const range = length === undefined || isBroadcast ? undefined : rangeOf(`${address}/${length}`);
    if (!range) continue;
    const prefix = formatRange(range) + (maskPorts ?? ownPorts ?? "");
    return `${address} is followed by the netmask ${mask}, but netmasks are not supported; write ${prefix}`;
  }
  return undefined;
}

/** Returns the prefix length of a netmask such as 255.255.255.0, or of an inverted one such as Cisco's 0.0.0.255. */
function lengthOf(mask: string): number | undefined {
  const bits = parseAddress(mask)?.value.toString(2).padStart(32, "0") ?? "";
  // An inverted mask of fewer than 8 bits, such as 63.255.255.255, is also a valid address.
  return /^(?:1+(?=0*$)|0{8,}(?=1+$))/.exec(bits)?.[0].length;
}
