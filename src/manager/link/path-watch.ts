/** The path watch takes the nodes' reports of broken paths for one term. It tells the registrar of dead hosts, and of the notes to show. */
import type { Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { BrokenPath, PathReport } from "../../api/generated/tswarm/v1/link.js";
import { DeadlineTimer } from "../../async/deadline-timer.js";
import { isDockerNode } from "../../model/labels/node-labels.js";
import { DEFAULT_DATA_PATH_PORT } from "../../model/network/data-path.js";
import type { Dependencies } from "../dependencies.js";
import type { Registrar } from "../dispatcher/registrar.js";
import { DeadHosts } from "./dead-hosts.js";
import { blamePaths, staleNotes } from "./path-blame.js";

export interface PathWatchOptions extends Dependencies<"store" | "clock" | "log"> {
  readonly registrar: Pick<Registrar, "hostsDied" | "brokenPaths" | "setBrokenPaths">;
  /** Sends a node's agent something that it answers. */
  readonly ping: (nodeId: string) => void;
  /** Called again and again for each host that answers no probes, also for one that is down. */
  readonly onSilent?: (nodeId: string) => void;
}

/** The limit on paths in one report, as in link.proto. */
const MAX_PATHS = 256;
/** How often reports are weighed while a path is broken. It adds to the time until a dead host's tasks are replaced. */
const SWEEP_INTERVAL_MS = 200;
/** A sweep that is this late shows that the manager itself was held up. */
const SUSPENDED_MS = 1000;
/** How often notes are compared. One is written when it is stale twice in a row, so reports cause one write in this time at most. */
const NOTE_INTERVAL_MS = 2000;
/** A new leader leaves the notes alone for this long, while the nodes connect to it and report. */
const TAKEOVER_MS = 5000;
/** A report that is not repeated is shown for this long, which outlasts the restart of its agent. */
const SHOWN_TTL_MS = 10_000;
/** Linux's limit on a host name. A node chooses its own, and could make it any length. */
const MAX_NAME_LENGTH = 64;

export class PathWatch {
  readonly #options: PathWatchOptions;
  readonly #hosts = new DeadHosts();
  /** The newest report of each node that has a broken path. */
  readonly #reports = new Map<string, { readonly atMs: number; readonly broken: readonly BrokenPath[] }>();
  readonly #timer: DeadlineTimer;
  #isArmed = false;
  #notesDueMs = 0;
  /** The nodes whose notes were stale at the last comparison. */
  #stale: ReadonlySet<string> = new Set();

  constructor(options: PathWatchOptions) {
    this.#options = options;
    this.#timer = new DeadlineTimer(options.clock, (nowMs, lateMs) => this.#sweep(nowMs, lateMs));
  }

  /** Starts the watch, after the registrar. */
  start(): void {
    this.#notesDueMs = this.#options.clock.now() + TAKEOVER_MS;
    this.#arm();
  }

  stop(): void {
    this.#timer.stop();
  }

  /** Records that a node's agent has sent something. */
  heard(nodeId: string): void {
    this.#hosts.heard(nodeId, this.#options.clock.now());
  }

  /** Takes a node's report in place of its last one. Only paths to other nodes of the cluster are kept. */
  reported(nodeId: string, report: PathReport): void {
    const { store, clock } = this.#options;
    store.view((read) => {
      const reporter = read.get("node", nodeId);
      if (!isUp(reporter)) return;
      const isPeer = (path: BrokenPath) => path.nodeId !== nodeId && isOurs(read.get("node", path.nodeId));
      const broken = report.broken.slice(0, MAX_PATHS).filter(isPeer);
      const atMs = clock.now();
      this.#hosts.reported(nodeId, reporter.role === NodeRole.MANAGER, { ...report, broken }, atMs);
      if (broken.length === 0) this.#reports.delete(nodeId);
      else this.#reports.set(nodeId, { atMs, broken });
    });
    this.#arm();
  }

  isSilent(nodeId: string): boolean {
    return this.#hosts.silentHosts(this.#options.clock.now()).includes(nodeId);
  }

  /** Forgets a node that is down, removed or Docker's. */
  forget(nodeId: string): void {
    this.#hosts.forget(nodeId);
    this.#reports.delete(nodeId);
  }

  #sweep(nowMs: number, lateMs: number): void {
    const { store, registrar, ping, onSilent, log } = this.#options;
    for (const nodeId of this.#hosts.silentHosts(nowMs)) onSilent?.(nodeId);
    const { ask, dead } = this.#hosts.sweep(nowMs, lateMs > SUSPENDED_MS);
    for (const nodeId of ask) ping(nodeId);
    for (const nodeId of registrar.hostsDied([...dead.keys()])) {
      const name = (id: string) => nameOf(store.view((read) => read.get("node", id))) || id;
      const [first, ...others] = dead.get(nodeId)!;
      const witnesses = `${name(first!)}${others.length > 0 ? ` and ${others.length} more` : ""}`;
      log(
        `node ${name(nodeId)} is down: its agent is silent, and its host answers no probes from ${witnesses}; check that the host is running and connected to the network`,
        "warning",
      );
    }
    if (nowMs >= this.#notesDueMs) this.#updateNotes(nowMs);
    this.#isArmed = false;
    this.#arm();
  }

  #updateNotes(nowMs: number): void {
    const { store, registrar } = this.#options;
    this.#notesDueMs = nowMs + NOTE_INTERVAL_MS;
    for (const [nodeId, { atMs }] of this.#reports) if (nowMs - atMs > SHOWN_TTL_MS) this.#reports.delete(nodeId);
    const [nodes, [cluster]] = store.view((read) => [read.all("node"), read.all("cluster")] as const);
    const names = new Map(nodes.filter(isUp).map((node) => [node.id, nameOf(node) || node.id]));
    const leadsToUpNode = (path: BrokenPath) => names.has(path.nodeId);
    const wanted = blamePaths({
      reports: new Map([...this.#reports].map(([nodeId, { broken }]) => [nodeId, broken.filter(leadsToUpNode)])),
      names,
      shown: registrar.brokenPaths,
      dataPathPort: cluster?.VXLANUDPPort || DEFAULT_DATA_PATH_PORT,
    });
    const stale = staleNotes(registrar.brokenPaths, wanted);
    const due = stale.filter((nodeId) => this.#stale.has(nodeId));
    this.#stale = new Set(stale.filter((nodeId) => !this.#stale.has(nodeId)));
    if (due.length > 0) registrar.setBrokenPaths(new Map(due.map((id) => [id, wanted.get(id) ?? []])));
  }

  /** Sets the timer, unless all paths work and nothing says otherwise. */
  #arm(): void {
    const { clock, registrar } = this.#options;
    if (this.#isArmed || this.#reports.size + registrar.brokenPaths.size + this.#stale.size === 0) return;
    this.#isArmed = true;
    this.#timer.set(clock.now() + SWEEP_INTERVAL_MS);
  }
}

/** Docker's nodes do not count: they have no link, and a report about one concerns the agent that it had before. */
function isOurs(node: Node | undefined): node is Node {
  return node !== undefined && !isDockerNode(node.description);
}

function isUp(node: Node | undefined): node is Node {
  return isOurs(node) && node.status?.state !== NodeState.DOWN;
}

function nameOf(node: Node | undefined): string {
  const hostname = node?.description?.hostname ?? "";
  // Half of a surrogate pair would be stored as another character.
  return hostname.slice(0, MAX_NAME_LENGTH).replace(/[\ud800-\udbff]$/, "");
}
