/**
 * Finds the ranges among a service's ports, which specifications hold one by one. Programs bind the ports of a range as
 * they need them, so one on which nothing listens is no fault.
 */
import { getOrAdd } from "../../async/get-or-add.js";

/** Fewer consecutive ports are usually separate servers, such as an API and its console. */
const MIN_RANGE_PORTS = 5;

interface Port {
  readonly protocol: string | number;
  readonly publishedPort: number;
  readonly targetPort: number;
  readonly publishMode?: number;
  readonly addresses?: readonly string[] | undefined;
}

/** The first port of a range with the number of its ports, or a single port with 1. */
export type PortRange<T = Port> = T & { readonly count: number };

const known = new WeakMap<readonly Port[], readonly PortRange[]>();

/**
 * Joins ports that are consecutive on both sides and otherwise alike, and keeps the order. The list must not be changed
 * afterwards.
 * @param addressesOf for ports that do not carry their addresses
 */
export function portRanges<T extends Port>(
  ports: readonly T[],
  addressesOf?: (port: T) => Port["addresses"],
): readonly PortRange<T>[] {
  if (ports.length < MIN_RANGE_PORTS) return ports.map((port) => ({ ...port, count: 1 }));
  if (addressesOf) return join(ports, addressesOf);
  const ranges = known.get(ports) ?? join(ports, ({ addresses }) => addresses);
  known.set(ports, ranges);
  return ranges as readonly PortRange<T>[];
}

function join<T extends Port>(ports: readonly T[], addressesOf: (port: T) => Port["addresses"]): PortRange<T>[] {
  const counts = ports.map(() => 1);
  const runsByKind = new Map<string, number[][]>();
  const numberAt = (at: number) => ports[at]!.publishedPort;
  for (const at of [...ports.keys()].sort((a, b) => numberAt(a) - numberAt(b))) {
    const { protocol, publishMode, publishedPort, targetPort } = ports[at]!;
    const kind = `${protocol} ${publishMode} ${publishedPort - targetPort} ${addressesOf(ports[at]!)}`;
    const runs = getOrAdd(runsByKind, kind, () => []);
    const run = runs.at(-1);
    if (run && numberAt(run.at(-1)!) === publishedPort - 1) run.push(at);
    else if (publishedPort > 0) runs.push([at]);
  }
  for (const run of [...runsByKind.values()].flat()) {
    if (run.length >= MIN_RANGE_PORTS) for (const at of run) counts[at] = at === run[0] ? run.length : 0;
  }
  return [...ports.keys()].filter((at) => counts[at]! > 0).map((at) => ({ ...ports[at]!, count: counts[at]! }));
}

/** Writes "8080" or "10000-20000", and nothing for a port that the cluster has still to choose. */
export function publishedText({ publishedPort, count }: PortRange): string {
  return publishedPort === 0 ? "" : spanText(publishedPort, count);
}

export function targetText({ targetPort, count }: PortRange): string {
  return spanText(targetPort, count);
}

function spanText(first: number, count: number): string {
  return count > 1 ? `${first}-${first + count - 1}` : String(first);
}

/** Whether ranges lead to a port of the task, and no single port does. */
export function isRangeTarget(ports: readonly Port[], protocol: Port["protocol"], target: number): boolean {
  const leading = portRanges(ports).filter(
    (one) => one.protocol === protocol && target >= one.targetPort && target < one.targetPort + one.count,
  );
  return leading.length > 0 && leading.every(({ count }) => count > 1);
}
