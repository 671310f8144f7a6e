/**
 * New connections at a fixed rate from a host of the fabric, and what a fault did to them. Unlike a client that sends one request after the other,
 * this one keeps sending while a request hangs, so it sees how long an outage lasts.
 */
import { once } from "node:events";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import type { Cluster } from "./cluster.js";

const PROGRAM = resolve(import.meta.dirname, "../../../scripts/fabric/steady-load.mjs");
/** Linux sends a SYN again after 1 s, so a handshake that took about as long has lost its first one. */
const RETRANSMITTED_MS = 950;

/** One request. Times are in ms since 1970. */
export interface LoadResult {
  readonly url: string;
  readonly started: number;
  /** The address that the URL's name was resolved to. */
  readonly address?: string;
  /** The end of the TCP handshake. */
  readonly connected?: number;
  readonly ended: number;
  /** The body of a response with status 200. */
  readonly answer?: string;
  /** "no answer" after the timeout, or a code such as ECONNREFUSED. */
  readonly error?: string;
}

export interface LoadOptions {
  /** The host of the client. */
  readonly from: string;
  readonly urls: readonly string[];
  /** For each URL. Default: 20. */
  readonly perSecond?: number;
  /** The time after which a request has failed. Default: 5 s. */
  readonly timeoutMs?: number;
}

/** The ranges of client ports that the loads of this process have taken: see steady-load.mjs. */
let portRanges = 0;

export class SteadyLoad {
  /** The requests that have ended, in that order. */
  readonly results: LoadResult[] = [];
  readonly timeoutMs: number;
  /** Starts no more requests, and resolves when all have ended. @throws Error if the client crashed */
  readonly stop: () => Promise<void>;

  constructor(cluster: Cluster, { from, urls, perSecond = 20, timeoutMs = 5000 }: LoadOptions) {
    this.timeoutMs = timeoutMs;
    const numbers = [perSecond, timeoutMs, portRanges].map(String);
    portRanges += urls.length;
    const client = cluster.spawn(from, [process.execPath, PROGRAM, ...numbers, ...urls]);
    const lines = createInterface({ input: client.stdout! });
    lines.on("line", (line) => this.results.push(JSON.parse(line) as LoadResult));
    const ended = once(client, "close");
    this.stop = async () => {
      client.kill("SIGTERM");
      const [status, signal] = await ended;
      if (status !== 0) throw new Error(`the client of the load ended with ${status ?? signal}`);
    };
  }
}

/** Returns the URLs of a published port at some hosts. */
export function urlsAt(cluster: Cluster, hosts: readonly string[], port: number): readonly string[] {
  return hosts.map((name) => `http://${cluster.host(name).address}:${port}/`);
}

/** Some of the requests, and when the last of them started, in ms after the fault; 0 if there is none, or it started before. */
export interface Affected {
  readonly count: number;
  readonly lastMs: number;
}

export interface Outage {
  /** The requests that ended after the fault. */
  readonly requests: number;
  /** Those that got an error, or no answer within the timeout. */
  readonly failed: Affected;
  /** Those that were answered, but only after their SYN was sent again. A very busy machine can delay a handshake as long. */
  readonly slow: Affected;
}

/** Sums up the requests that ended after a fault. @param faultAt in ms since 1970 */
export function outageOf(results: readonly LoadResult[], faultAt: number): Outage {
  const after = results.filter(({ ended }) => ended >= faultAt);
  const affected = (some: readonly LoadResult[]): Affected => ({
    count: some.length,
    lastMs: some.reduce((last, { started }) => Math.max(last, started - faultAt), 0),
  });
  return {
    requests: after.length,
    failed: affected(after.filter(({ error }) => error !== undefined)),
    slow: affected(after.filter(isSlow)),
  };
}

/** Whether a request was answered only after its SYN was sent again. */
export function isSlow({ started, connected = started, error }: LoadResult): boolean {
  return error === undefined && connected - started >= RETRANSMITTED_MS;
}
