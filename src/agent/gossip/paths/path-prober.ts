/** Probes the tunnels to the other nodes: the timer and the sockets around {@link PathMonitor}. */

import { randomInt } from "node:crypto";
import { PathKind } from "../../../api/generated/tswarm/v1/link.js";
import { setTimer } from "../../../async/timeout.js";
import type { Log } from "../../../log/log.js";
import { PathMonitor, ROUND_MS } from "./path-monitor.js";
import type { Path } from "./paths.js";
import { ProbeSockets } from "./probe-sockets.js";

export interface PathProberOptions {
  readonly paths: () => readonly Path[];
  /** Returns the name of a sandbox's namespace. */
  readonly namespaceOf: (sandboxId: string) => string;
  /** Called with the nodes to which a path has broken or is back. */
  readonly onChange: (nodeIds: ReadonlySet<string>) => void;
  readonly onBroken: (path: Path) => void;
  /** Called when the leader should get a new report. */
  readonly onReport: () => void;
  readonly log: Log;
}

/** The interval of reports while a path is broken. The leader forgets those that are not repeated. */
const REPORT_MS = 1000;
/** The widest range of `randomInt`. */
const RANDOM_RANGE = 2 ** 48 - 1;

const NAMES: Readonly<Record<PathKind, string>> = {
  [PathKind.PATH_VXLAN]: "VXLAN",
  [PathKind.PATH_IPSEC]: "IPsec",
  [PathKind.PATH_WIREGUARD]: "WireGuard",
};

export class PathProber {
  /** Its tokens cannot be guessed, so no node can answer for another. */
  readonly monitor = new PathMonitor(() => randomInt(RANDOM_RANGE) / RANDOM_RANGE);
  readonly #options: PathProberOptions;
  readonly #sockets: ProbeSockets;
  #timer: NodeJS.Timeout | undefined;
  #isRunning = false;
  #isStale = true;
  #reported = { atMs: 0, peers: 0 };

  constructor(options: PathProberOptions) {
    this.#options = options;
    this.#sockets = new ProbeSockets(options.namespaceOf, options.log);
  }

  start(): void {
    this.#isRunning = true;
    this.rowsChanged();
  }

  stop(): void {
    this.#isRunning = false;
    clearTimeout(this.#timer);
    this.#sockets.close();
  }

  /** Must be called when the paths may have changed. */
  rowsChanged(): void {
    this.#isStale = true;
    if (this.#isRunning) this.#timer ??= setTimer(() => this.#step(), ROUND_MS);
  }

  #step(): void {
    const { paths, onChange, onBroken, onReport, log } = this.#options;
    const nowMs = performance.now();
    const dropped = this.#isStale ? this.monitor.setPaths(paths(), nowMs) : [];
    this.#isStale = false;
    const { probes, broken, restored, nextMs } = this.monitor.step(nowMs, this.#sockets.collect(nowMs));
    for (const probe of probes) this.#sockets.send(probe);
    const { peers, hasBroken } = this.monitor;
    if (peers === 0) this.#sockets.close();
    this.#timer = peers === 0 ? undefined : setTimer(() => this.#step(), Math.ceil(nextMs - nowMs) + 1);
    const changed = [...dropped, ...broken, ...restored];
    if (changed.length > 0) onChange(new Set(changed.map(({ nodeId }) => nodeId)));
    for (const path of broken) {
      log(
        `${nameOf(path)} cannot be reached through the ${NAMES[path.kind]} tunnel; new connections avoid the tasks on that node; to test the network, run "tsctl net check"`,
        "warning",
      );
      onBroken(path);
    }
    for (const path of restored) log(`${nameOf(path)} answers by ${NAMES[path.kind]} again`);
    if (
      changed.length > 0 ||
      peers !== this.#reported.peers ||
      (hasBroken && nowMs - this.#reported.atMs >= REPORT_MS)
    ) {
      this.#reported = { atMs: nowMs, peers };
      onReport();
    }
  }
}

function nameOf({ nodeId, tunnelAddress }: Path): string {
  return `node ${nodeId} at ${tunnelAddress}`;
}
