/** Which ports of the node containers can publish. This module is pure. */
import type { PublishedPort } from "../network/local-task.js";

type Port = Pick<PublishedPort, "protocol" | "publishedPort">;

export interface TakenPorts {
  /** Ports that tasks of this node, and services of the cluster, have published. */
  readonly published: readonly Port[];
  /** Ports that the host's own programs listen on. */
  readonly listening: { readonly tcp: ReadonlySet<number>; readonly udp: ReadonlySet<number> };
}

/** The range from which Docker takes ports, too: the dynamic ports of RFC 6335. */
const FIRST_DYNAMIC_PORT = 49_153;
const LAST_DYNAMIC_PORT = 65_535;

export function isTaken(taken: TakenPorts, port: Port): boolean {
  return takenTest(taken)(port);
}

/** Returns {@link isTaken} for many ports. */
export function takenTest({ published, listening }: TakenPorts): (port: Port) => boolean {
  const numbers = { tcp: new Set(listening.tcp), udp: new Set(listening.udp), sctp: new Set<number>() };
  for (const { protocol, publishedPort } of published) numbers[protocol].add(publishedPort);
  return ({ protocol, publishedPort }) => numbers[protocol].has(publishedPort);
}

/** Chooses a free port. @param first 0 for any port @returns undefined when there is none */
export function freePort(
  taken: TakenPorts,
  protocol: PublishedPort["protocol"],
  first: number,
  last: number,
): number | undefined {
  const [from, to] = first > 0 ? [first, last] : [FIRST_DYNAMIC_PORT, LAST_DYNAMIC_PORT];
  const isInUse = takenTest(taken);
  for (let publishedPort = from; publishedPort <= to; publishedPort++) {
    if (!isInUse({ protocol, publishedPort })) return publishedPort;
  }
  return undefined;
}
