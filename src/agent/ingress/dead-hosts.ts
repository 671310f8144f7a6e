/**
 * Ends the proxy's connections to the tasks of a host that this node's probes find dead. The kernel does it, so it reaches old workers too, and
 * HAProxy sees a failed connection: it tries another task if it may, and otherwise answers at once.
 */
import type { Log } from "../../log/log.js";
import type { Endpoint } from "../cluster-view.js";

/** How long a path is unreachable before its connections are given up. They outlive a shorter gap, such as the migration of a virtual machine. */
export const DEAD_AFTER_MS = 2000;

/** What the probes say about the way to a node, and for how long they have. */
interface Path {
  readonly nodeId: string;
  readonly state: string;
  readonly ageMs: number;
}

export interface DeadHostsOptions {
  readonly paths: () => readonly Path[];
  /** Ends the connections from the ingress sandbox to these addresses. @returns their number */
  readonly endConnections: (addresses: ReadonlySet<string>) => number;
  readonly log: Log;
}

export class DeadHosts {
  /** The ids of the rows that are dealt with. That is done once, since a service without a reachable task is still tried: the probes may be wrong. */
  #ended: ReadonlySet<string> = new Set();

  constructor(private readonly options: DeadHostsOptions) {}

  /** Never throws. @param unreachable the rows of routed tasks to which no probe gets through */
  look(unreachable: readonly Endpoint[]): void {
    const { paths, endConnections, log } = this.options;
    const dead = unreachable.length === 0 ? [] : paths().filter(isDead);
    const rows = unreachable.filter((row) => dead.some(({ nodeId }) => nodeId === row.nodeId));
    const addresses = new Set(rows.filter(({ id }) => !this.#ended.has(id)).map(({ address }) => address));
    this.#ended = new Set(rows.map(({ id }) => id));
    if (addresses.size === 0) return;
    try {
      const count = endConnections(addresses);
      if (count > 0)
        log(
          `HTTPS proxy: closed its connections to tasks on unreachable nodes, so that requests do not hang (connections: ${count})`,
        );
    } catch (error) {
      log(
        `the HTTPS proxy failed to close its connections to tasks on an unreachable node: ${(error as Error).message}; the requests on these connections will time out`,
        "warning",
      );
    }
  }
}

function isDead({ state, ageMs }: Path): boolean {
  return state === "unreachable" && ageMs >= DEAD_AFTER_MS;
}
