/** Runs commit-client.mjs on a host outside of the cluster, and keeps every commit that the database has acknowledged to it. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import type { Cluster } from "../fabric/cluster.js";
import { inNamespaceCommand } from "../fabric/host-fabric.js";
import { until } from "../fabric/poll.js";

const PROGRAM = resolve(import.meta.dirname, "../../../scripts/database/commit-client.mjs");
/** The host that a cluster needs among its clients. */
export const DATABASE_CLIENT = "client";
const LIMIT_MS = 60_000;

export interface Pace {
  /** The pause of each connection between two commits. */
  readonly pauseMs?: number;
  /** The factor for all time limits, on a machine that is slower than usual. */
  readonly slowness?: number;
}

export interface Commit {
  readonly id: number;
  /** When it was acknowledged, in ms since 1970. */
  readonly atMs: number;
  /** The address of the host whose published port was used. */
  readonly address: string;
}

export class CommitRecord {
  readonly #commits: Commit[] = [];
  readonly #addresses: readonly string[];
  readonly #client: ChildProcess;
  readonly #ended: Promise<unknown>;
  readonly #limitMs: number;
  #rows: ReadonlySet<number> | undefined;

  /** Begins to write through the published port of every host. */
  constructor(cluster: Cluster, port: number, { pauseMs = 200, slowness = 1 }: Pace = {}) {
    this.#limitMs = LIMIT_MS * slowness;
    this.#addresses = cluster.hosts.map(({ address }) => address);
    const command = [process.execPath, PROGRAM, ...[port, pauseMs, slowness].map(String), ...this.#addresses];
    const [program, ...args] = inNamespaceCommand(cluster.host(DATABASE_CLIENT).namespace, command);
    this.#client = spawn(program!, args, { stdio: ["pipe", "pipe", "inherit"] });
    this.#ended = once(this.#client, "close");
    createInterface({ input: this.#client.stdout! }).on("line", (line) => {
      const [kind, ...words] = line.split(" ");
      if (kind === "rows") this.#rows = new Set(words.map(Number));
      else this.#commits.push({ id: Number(words[0]), atMs: Number(words[1]), address: words[2]! });
    });
  }

  get commits(): readonly Commit[] {
    return this.#commits;
  }

  /** Waits for a new commit through every host. */
  async untilCommits(): Promise<void> {
    const sinceMs = Date.now();
    for (const address of this.#addresses) {
      await this.#until(`a commit through ${address}`, () => {
        return (this.#commits.findLast((commit) => commit.address === address)?.atMs ?? 0) > sinceMs;
      });
    }
  }

  /** Reads the table, and returns the acknowledged commits that are missing in it. */
  async lost(acknowledged: readonly Commit[] = [...this.#commits]): Promise<readonly Commit[]> {
    this.#rows = undefined;
    this.#client.stdin!.write("\n");
    await this.#until("the table is read", () => this.#rows !== undefined);
    return acknowledged.filter(({ id }) => !this.#rows!.has(id));
  }

  /** Returns the longest time between two commits, of which the later one came after a point in time. */
  longestGapMs(sinceMs: number): number {
    return this.#commits.reduce((longest, { atMs }, at) => {
      return atMs > sinceMs && at > 0 ? Math.max(longest, atMs - this.#commits[at - 1]!.atMs) : longest;
    }, 0);
  }

  async stop(): Promise<void> {
    this.#client.kill("SIGKILL");
    await this.#ended;
  }

  #until(what: string, holds: () => boolean): Promise<void> {
    return until(what, holds, { limitMs: this.#limitMs });
  }
}
