/** Divides all client addresses into ranges that a set of rules treats alike. The module is pure. */
import { formatIp, type IpFamily, type IpRange, rangeOf } from "../model/network/address.js";

export interface Span {
  readonly first: bigint;
  readonly last: bigint;
}

export interface ClientRange extends Span {
  /** The address that stands for the range. */
  readonly sample: string;
}

export interface ClientRanges {
  /** Ranges without a gap between them, in their order. */
  readonly all: readonly ClientRange[];
  /** The one of them that stands for the internet at large, because no rule names it. */
  readonly strangers: ClientRange;
}

/** Some of the IPv4 clients. */
export interface Clients {
  /** Whether they are all clients except those of the ranges. */
  readonly isInverted: boolean;
  /** Addresses, prefixes, or ranges such as `192.0.2.1-192.0.2.9`. */
  readonly ranges: readonly string[];
}

/** For IPv6 these are the global unicast addresses, 2000::/3. */
const CLIENTS: Readonly<Record<IpFamily, Span>> = {
  4: { first: 0n, last: 2n ** 32n - 1n },
  6: { first: 2n ** 125n, last: 2n ** 126n - 1n },
};

export const IPV4_TEXT = /(?<![\w.])\d{1,3}(?:\.\d{1,3}){3}(?:\/\d{1,2})?(?![\w./])/g;
const IPV6_TEXT = /(?<![\w:])[\da-f]*(?::[\da-f]*){2,7}(?:\/\d{1,3})?/g;

/** Finds the addresses and prefixes in the text of a rule. Of a range it returns the two ends. */
export function addressesIn(text: string, family: IpFamily): readonly IpRange[] {
  return (text.match(family === 4 ? IPV4_TEXT : IPV6_TEXT) ?? []).flatMap((one) => rangeOf(one) ?? []);
}

/** @param bridges the subnets of tasks, from which no client comes; each joins the range before it */
export function clientRanges(named: readonly IpRange[], family: IpFamily, bridges: readonly IpRange[]): ClientRanges {
  const whole = CLIENTS[family];
  const isIn = (value: bigint) => (range: Span) => value >= range.first && value <= range.last;
  const edges = [...named, ...bridges].flatMap(({ first, last }) => [first, last + 1n]);
  const starts = [...new Set([whole.first, ...edges.filter((edge) => isIn(edge)(whole))])].sort((a, b) =>
    Number(a - b),
  );
  const all: ClientRange[] = [];
  for (const [at, first] of starts.entries()) {
    const last = (starts[at + 1] ?? whole.last + 1n) - 1n;
    if (at > 0 && bridges.some(isIn(first))) all.push({ ...all.pop()!, last });
    else all.push({ first, last, sample: formatIp(family, (first + last) / 2n) });
  }
  const bySize = all.toSorted((a, b) => Number(b.last - b.first - (a.last - a.first)));
  return { all, strangers: bySize.find(({ first }) => !named.some(isIn(first))) ?? bySize[0]! };
}

/** Describes the chosen ranges in the shorter way: by themselves, or as exceptions if the strangers are among them. */
export function clientsOf({ all, strangers }: ClientRanges, isChosen: (range: ClientRange) => boolean): Clients {
  const isInverted = isChosen(strangers);
  const listed = all.filter((range) => isChosen(range) !== isInverted);
  return { isInverted, ranges: joinSpans(listed).map(formatSpan) };
}

/** Joins the spans that touch. @param spans in their order */
export function joinSpans(spans: readonly Span[]): readonly Span[] {
  const joined: Span[] = [];
  for (const { first, last } of spans) {
    joined.push({ first: joined.at(-1)?.last === first - 1n ? joined.pop()!.first : first, last });
  }
  return joined;
}

function formatSpan({ first, last }: Span): string {
  const size = last - first + 1n;
  if (size === 1n) return formatIp(4, first);
  const isPrefix = (size & (size - 1n)) === 0n && first % size === 0n;
  return `${formatIp(4, first)}${isPrefix ? `/${33 - size.toString(2).length}` : `-${formatIp(4, last)}`}`;
}
