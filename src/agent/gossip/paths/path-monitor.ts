/**
 * Decides which paths are probed when, at a cost that does not grow with the cluster. It is a pure machine: times and answers go in, and probes and
 * changes come out.
 */
import type { PathKind, PathReport } from "../../../api/generated/tswarm/v1/link.js";
import { type Loss, LossMeter } from "./loss-meter.js";
import { PathHealth, type PathState } from "./path-health.js";
import { type Path, pathKey } from "./paths.js";

/** The interval of rounds. */
export const ROUND_MS = 250;
/** Rounds move to the multiples of their interval, where the agent's other timers fire, by at most this much: the next one must see a missed probe. */
const CATCH_UP_MS = 25;
/** The interval of probes through a path that is in doubt. */
const QUICK_MS = 50;
/** The most probes of one round through paths that work. With more paths than that, they take turns. */
const ROUTINE_PROBES = 10;
/** With more paths than this, rounds shrink in proportion, down to the minimum: so many nodes together still probe each one often. */
const MANY_PATHS = 100;
const MIN_ROUTINE_PROBES = 2;
/** The most probes of one round through paths that are not used, to see whether they are back. */
const RECOVERY_PROBES = 5;
/** The most probes of one step through paths that are in doubt or rumoured to be broken. */
const URGENT_PROBES = 10;
/** The most paths in a report. */
const MAX_REPORTED = 256;
/** Tokens have 48 bits. */
const TOKENS = 2 ** 48;

interface Route {
  readonly sandboxId: string;
  readonly address: string;
}

export interface PathProbe extends Route {
  /** A random number that the answer repeats. */
  readonly token: number;
  readonly sentMs: number;
}

export interface PathStatus {
  readonly nodeId: string;
  readonly kind: PathKind;
  /** The other node's tunnel address. */
  readonly address: string;
  readonly state: PathState;
  /** How long ago the path entered its state. */
  readonly ageMs: number;
  /** Present while a path that answers loses probes. */
  readonly loss?: Loss;
}

export interface ProbeResults {
  /** The tokens of the answers that have arrived since the last step. */
  readonly tokens: readonly number[];
  /** The sandboxes that could not send or receive since then. Their probes say nothing about a path. */
  readonly failedSandboxIds: ReadonlySet<string>;
}

export interface MonitorOutput {
  readonly probes: readonly PathProbe[];
  /** The paths that are not used any more, and those that are used again. */
  readonly broken: readonly Path[];
  readonly restored: readonly Path[];
  /** When the next step is due. */
  readonly nextMs: number;
}

interface Entry {
  path: Path;
  readonly health: PathHealth<PathProbe>;
  readonly meter: LossMeter;
  /** The sandbox and address that were answered last. */
  route: Route | undefined;
  sentCount: number;
}

export class PathMonitor {
  readonly #random: () => number;
  /** The paths by key, beginning with the one that was probed longest ago. */
  readonly #entries = new Map<string, Entry>();
  /** The nodes that others suspect. */
  readonly #rumoured = new Set<string>();
  #nodeIds: ReadonlySet<string> = new Set();
  #steppedMs = 0;
  #roundDueMs = 0;

  constructor(random: () => number) {
    this.#random = random;
  }

  /** The number of nodes that are probed. */
  get peers(): number {
    return this.#nodeIds.size;
  }

  get hasBroken(): boolean {
    return [...this.#entries.values()].some(({ health }) => !health.isUsed);
  }

  isUnreachable(path: Pick<Path, "nodeId" | "kind">): boolean {
    return this.#entries.get(pathKey(path))?.health.isUsed === false;
  }

  /** Sets the paths to probe. @returns the unused paths that were dropped, which count as used again */
  setPaths(paths: readonly Path[], nowMs: number): readonly Path[] {
    const keys = new Set(paths.map(pathKey));
    const dropped = [...this.#entries].filter(([key]) => !keys.has(key));
    for (const [key] of dropped) this.#entries.delete(key);
    for (const path of paths) {
      const entry = this.#entries.get(pathKey(path));
      if (!entry) {
        const judges = { health: new PathHealth<PathProbe>(nowMs), meter: new LossMeter() };
        this.#entries.set(pathKey(path), { path, ...judges, route: undefined, sentCount: 0 });
        continue;
      }
      entry.path = path;
      if (entry.route && !hasRoute(path, entry.route)) entry.route = undefined;
    }
    this.#nodeIds = new Set(paths.map(({ nodeId }) => nodeId));
    return dropped.flatMap(([, { path, health }]) => (health.isUsed ? [] : [path]));
  }

  /** Probes a node out of turn. Only the answers count, never the rumour. */
  rumour(nodeId: string): void {
    if (this.#nodeIds.has(nodeId)) this.#rumoured.add(nodeId);
  }

  step(nowMs: number, results: ProbeResults): MonitorOutput {
    const entries = [...this.#entries.values()];
    const tokens = new Set(results.tokens);
    const changed = entries.filter((entry) => {
      const wasUsed = entry.health.isUsed;
      this.#record(entry, tokens, results.failedSandboxIds, nowMs);
      entry.health.judge(nowMs);
      return entry.health.isUsed !== wasUsed;
    });
    const inDoubt = entries.filter(({ health }) => health.isInDoubt(nowMs));
    const due = new Set(this.#urgent(entries, inDoubt, nowMs));
    if (nowMs >= this.#roundDueMs) {
      this.#roundDueMs = nowMs + ROUND_MS - Math.min(nowMs % ROUND_MS, CATCH_UP_MS);
      const share = Math.min(1, MANY_PATHS / entries.length);
      const routine = Math.max(MIN_ROUTINE_PROBES, Math.round(ROUTINE_PROBES * share));
      for (const entry of entries.filter(({ health }) => health.isUsed).slice(0, routine)) due.add(entry);
      for (const entry of entries.filter(({ health }) => !health.isUsed).slice(0, RECOVERY_PROBES)) due.add(entry);
    }
    this.#steppedMs = nowMs;
    return {
      probes: [...due].map((entry) => this.#probe(entry, nowMs)),
      broken: changed.flatMap(({ path, health }) => (health.isUsed ? [] : [path])),
      restored: changed.flatMap(({ path, health }) => (health.isUsed ? [path] : [])),
      nextMs: inDoubt.length > 0 ? nowMs + QUICK_MS : this.#roundDueMs,
    };
  }

  statuses(nowMs: number): readonly PathStatus[] {
    return [...this.#entries.values()].map(({ path: { nodeId, kind, tunnelAddress }, health, meter: { loss } }) => ({
      nodeId,
      kind,
      address: tunnelAddress,
      state: health.state,
      ageMs: Math.round(nowMs - health.sinceMs),
      ...(loss && health.state !== "unreachable" && { loss }),
    }));
  }

  report(nowMs: number): PathReport {
    const entries = [...this.#entries.values()];
    const isAnswering = ({ health }: Entry) => health.state === "reachable" && !health.isInDoubt(nowMs);
    const answering = new Set(entries.filter(isAnswering).map(({ path }) => path.nodeId));
    const broken = entries
      .filter(({ health }) => !health.isUsed)
      .sort((a, b) => b.health.sinceMs - a.health.sinceMs)
      .slice(0, MAX_REPORTED)
      .map(({ path: { nodeId, kind }, health }) => ({
        nodeId,
        kind,
        silentMs: Math.min(Math.round(health.silentMs(nowMs)), 2 ** 32 - 1),
        hasAnswered: health.hasAnswered,
        answersOtherwise: answering.has(nodeId),
      }));
    return { broken, peers: this.peers };
  }

  #record(entry: Entry, tokens: ReadonlySet<number>, failedSandboxIds: ReadonlySet<string>, nowMs: number): void {
    const { health } = entry;
    entry.meter.record(tokens, failedSandboxIds);
    const answered = health.pending.findLast(({ token }) => tokens.has(token));
    if (answered) {
      health.answered(answered, this.#steppedMs, nowMs);
      if (hasRoute(entry.path, answered)) entry.route = answered;
    }
    for (const probe of health.pending) if (failedSandboxIds.has(probe.sandboxId)) health.discard(probe);
  }

  /** Returns the paths to probe at once. This node's own doubts come before rumours, the oldest first, so that each is settled quickly. */
  #urgent(entries: readonly Entry[], inDoubt: readonly Entry[], nowMs: number): readonly Entry[] {
    const doubted = inDoubt
      .filter(({ health }) => health.needsProbes)
      .sort((a, b) => b.health.silentMs(nowMs) - a.health.silentMs(nowMs));
    const rumoured = entries.filter(({ path, health }) => health.isUsed && this.#rumoured.has(path.nodeId));
    const urgent = [...new Set([...doubted, ...rumoured])].slice(0, URGENT_PROBES);
    this.#rumoured.clear();
    for (const entry of rumoured) if (!urgent.includes(entry)) this.#rumoured.add(entry.path.nodeId);
    return urgent;
  }

  #probe(entry: Entry, nowMs: number): PathProbe {
    const { path, health } = entry;
    // A task may ignore echo requests, or be gone, so every other probe after a miss tries other sandboxes.
    const isEven = ++entry.sentCount % 2 === 0;
    const isOther = isEven && health.pending.length > 0;
    const { sandboxId, address } = isOther ? this.#randomRoute(path) : (entry.route ?? firstRoute(path));
    const probe = { sandboxId, address, token: Math.floor(this.#random() * TOKENS), sentMs: nowMs };
    health.sent(probe);
    const isKnown = address === entry.route?.address && sandboxId === entry.route.sandboxId;
    entry.meter.sent(probe, isEven && isKnown && health.state !== "unreachable");
    this.#entries.delete(pathKey(path));
    this.#entries.set(pathKey(path), entry);
    return probe;
  }

  #randomRoute({ targets }: Path): Route {
    const pick = <T>(items: readonly T[]) => items[Math.floor(this.#random() * items.length)]!;
    const { address, sandboxIds } = pick(targets);
    return { address, sandboxId: pick(sandboxIds) };
  }
}

function firstRoute({ targets: [target] }: Path): Route {
  return { address: target!.address, sandboxId: target!.sandboxIds[0]! };
}

function hasRoute({ targets }: Path, route: Route): boolean {
  return targets.some(({ address, sandboxIds }) => address === route.address && sandboxIds.includes(route.sandboxId));
}
