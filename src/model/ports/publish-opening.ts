/** Finds the restricted ports that a change of a service opens on all addresses. The module is pure. */
import { bracketed } from "./host-address.js";
import {
  continuedPorts,
  namedPorts,
  PUBLISH_LABEL,
  type PublishingSpec,
  portKey,
  restrictionOf,
  writeLabel,
} from "./publish-label.js";

/** The addresses that ports had before, by the keys that the ports have afterwards. */
type Opened = ReadonlyMap<string, readonly string[]>;

/** Returns a line if the change opens a port. */
export function openingWarnings(before: PublishingSpec | undefined, after: PublishingSpec): readonly string[] {
  const opened = openedPorts(before, after);
  return opened.size === 0 ? [] : [`${subject(opened)} opens on all addresses`];
}

/**
 * Returns why a change is refused that comes from a client which drops the addresses of ports: there, a missing address does not show that its
 * user has removed it. Only 0.0.0.0 in the label does.
 */
export function unaskedOpening(before: PublishingSpec | undefined, after: PublishingSpec): string | undefined {
  const named = namedPorts(after);
  const opened = new Map([...openedPorts(before, after)].filter(([key]) => !named.has(key)));
  if (opened.size === 0) return undefined;
  const label = closingLabel(after, opened);
  return `${subject(opened)} would open on all addresses; to keep the restriction, give the service the label ${PUBLISH_LABEL}=${label}; to open the port, write 0.0.0.0 as the address in that label`;
}

/** Returns the label with which a change would open no port; undefined if it opens none anyway. */
export function labelAgainstOpening(before: PublishingSpec | undefined, after: PublishingSpec): string | undefined {
  const opened = openedPorts(before, after);
  return opened.size === 0 ? undefined : closingLabel(after, opened);
}

function closingLabel(spec: PublishingSpec, opened: Opened): string | undefined {
  const { addressesOf } = restrictionOf(spec);
  return writeLabel(spec.endpoint?.ports ?? [], (port) => opened.get(portKey(port)) ?? addressesOf(port));
}

function openedPorts(before: PublishingSpec | undefined, after: PublishingSpec): Opened {
  const known = restrictionOf(before);
  const wanted = restrictionOf(after);
  const [had = [], has = []] = [before, after].map((spec) => spec?.endpoint?.ports);
  const restricted = had.filter((port) => known.addressesOf(port)?.length);
  if (restricted.length === 0) return new Map();
  const continued = continuedPorts(had, has, restricted);
  return new Map(
    has.flatMap((port) => {
      const old = continued(port);
      return old && !wanted.addressesOf(port) ? [[portKey(port), known.addressesOf(old)!] as const] : [];
    }),
  );
}

function subject(opened: Opened): string {
  const [key, addresses] = [...opened][0]!;
  const others = opened.size > 1 ? ` (and ${opened.size - 1} more)` : "";
  return `port ${key.replace(/^:/, "::")}${others}, which was published only on ${addresses.map(bracketed).join(", ")},`;
}
