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

export function isTaken({ published, listening }: TakenPorts, { protocol, publishedPort }: Port): boolean {
  return (
    published.some((one) => one.protocol === protocol && one.publishedPort === publishedPort) ||
    (protocol !== "sctp" && listening[protocol].has(publishedPort))
  );
}

/** Chooses a free port. @param first 0 for any port @returns undefined when there is none */
export function freePort(
  taken: TakenPorts,
  protocol: PublishedPort["protocol"],
  first: number,
  last: number,
): number | undefined {
  const [from, to] = first > 0 ? [first, last] : [FIRST_DYNAMIC_PORT, LAST_DYNAMIC_PORT];
  for (let publishedPort = from; publishedPort <= to; publishedPort++) {
    if (!isTaken(taken, { protocol, publishedPort })) return publishedPort;
  }
  return undefined;
}
