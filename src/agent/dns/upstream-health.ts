/**
 * Tells a name server that fails from a domain that is broken. While nearly all queries to a server fail, it is also asked for the root zone. It is at
 * fault if that fails too, or if many domains fail, because it may have the root in its cache.
 */

import {
  type FailingNameServer,
  FailingNameServer_Failure as Failure,
} from "../../api/generated/tswarm/v1/network_report.js";
import { getOrAdd } from "../../async/get-or-add.js";
import { ignoreMissing } from "../../host/missing-file.js";
import { CLASS_IN, RCODE, TYPE } from "./constants.js";
import { type Query, readQuery } from "./query.js";
import { seenFromHost, type Upstream } from "./resolv-conf.js";
import type { NoAnswer, UpstreamExchange } from "./upstream-exchange.js";
import type { UpstreamAnswer } from "./upstream-message.js";

/** The servers that a task's queries go to. */
export interface ServerList {
  /** The service that has chosen them, or the word for the engine; empty for those of the host. */
  readonly ownerId: string;
  readonly servers: () => readonly Upstream[];
  /** Whether the task administers its network. */
  readonly mayHaveTunnel?: boolean;
}

interface Suspect {
  /** These two are of the task that failed last. */
  list: ServerList;
  server: Upstream;
  readonly firstMs: number;
  readonly domains: Set<string>;
  readonly serviceIds: Set<string>;
  lastMs: number;
  failure: Failure;
  queries: number;
  failed: number;
  answeredInRow: number;
  failedChecks: number;
}

/** What it takes to blame a server. */
const MIN = { failed: 5, share: 0.8, checks: 2, domains: 5, spanMs: 10_000 } as const;
const ANSWERS_OF_RECOVERY = 5;
/** How long after a task's last failed query a server is forgotten, by whether it answers for the root zone. */
const RETENTION_MS = { answering: 60_000, failing: 900_000 } as const;
const CHECK_TIMEOUT_MS = 3000;
const MAX_SUSPECTS = 32;
const MAX_SERVICES = 64;
/** A header that desires recursion and announces one question, then the question ". NS". */
const ROOT_QUERY = readQuery(Buffer.of(0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, TYPE.NS, 0, CLASS_IN)) as Query;
/** Matches single labels and local zones, which sound servers such as systemd-resolved refuse. */
const LOCAL_NAME = /^[^.]*$|\.(?:arpa|local)$/;

export class UpstreamHealth {
  readonly #exchange: UpstreamExchange;
  readonly #now: () => number;
  readonly #suspects = new Map<string, Suspect>();

  constructor(exchange: UpstreamExchange, now: () => number) {
    this.#exchange = exchange;
    this.#now = now;
  }

  /** Records what a server has made of a task's query. */
  record(list: ServerList, server: Upstream, serviceId: string, name: string, result: UpstreamAnswer | NoAnswer): void {
    const failure = failureOf(result);
    if ((failure === undefined && this.#suspects.size === 0) || LOCAL_NAME.test(name)) return;
    const key = keyOf(list, server);
    // The host has three servers at most, and services cannot take their room.
    const isFull = list.ownerId !== "" && this.#suspects.size >= MAX_SUSPECTS;
    if (!this.#suspects.has(key) && (failure === undefined || isFull)) return;
    const nowMs = this.#now();
    const suspect = getOrAdd(this.#suspects, key, () => ({
      list,
      server,
      firstMs: nowMs,
      lastMs: nowMs,
      domains: new Set<string>(),
      serviceIds: new Set<string>(),
      failure: Failure.TIMEOUT,
      queries: 0,
      failed: 0,
      answeredInRow: 0,
      failedChecks: 0,
    }));
    suspect.queries++;
    if (failure === undefined) {
      const isBack = ++suspect.answeredInRow >= ANSWERS_OF_RECOVERY;
      if (isBack || suspect.failed < MIN.share * suspect.queries) this.#suspects.delete(key);
      return;
    }
    suspect.list = list;
    suspect.server = server;
    suspect.failure = failure;
    suspect.lastMs = nowMs;
    suspect.failed++;
    suspect.answeredInRow = 0;
    if (suspect.domains.size < MIN.domains) suspect.domains.add(name.split(".").slice(-2).join("."));
    if (serviceId !== "" && suspect.serviceIds.size < MAX_SERVICES) suspect.serviceIds.add(serviceId);
  }

  /** Asks the suspected servers for the root zone, and forgets those that are back or no longer used. */
  async check(): Promise<void> {
    const checks = [...this.#suspects].map(async ([key, suspect]) => {
      const { list, server, lastMs, failedChecks } = suspect;
      const isListed = list.servers().some(({ address }) => address === server.address);
      const isRecent = this.#now() - lastMs < RETENTION_MS[failedChecks > 0 ? "failing" : "answering"];
      if (!isListed || !isRecent) {
        this.#suspects.delete(key);
        return;
      }
      // Nothing leaves such a sandbox unasked: a VPN that is stopping may have removed its tunnel and its kill switch.
      if (list.mayHaveTunnel && server.namespacePath !== undefined) return;
      const result = await this.#askForRoot(server);
      if (!result) return;
      if (failureOf(result) !== undefined) suspect.failedChecks++;
      else if (failedChecks > 0) this.#suspects.delete(key);
    });
    await Promise.all(checks);
  }

  /** @returns undefined if only a sandbox that is gone could ask */
  async #askForRoot(server: Upstream): Promise<UpstreamAnswer | NoAnswer | undefined> {
    const result = await this.#exchange(ROOT_QUERY, server, "udp", CHECK_TIMEOUT_MS).catch(ignoreMissing);
    return result ?? (server.fromHost && this.#askForRoot(seenFromHost(server)));
  }

  report(): FailingNameServer[] {
    return [...this.#suspects.values()].filter(isAtFault).map(({ list, server, firstMs, serviceIds, ...counts }) => ({
      address: server.address,
      ownerId: list.ownerId,
      serviceIds: [...serviceIds],
      failure: counts.failure,
      queries: counts.queries,
      failed: counts.failed,
      ageMs: Math.round(this.#now() - firstMs),
      hasFallback: list.servers().some((other) => !isAtFault(this.#suspects.get(keyOf(list, other)))),
    }));
  }
}

function keyOf({ ownerId }: ServerList, { address }: Upstream): string {
  return `${ownerId} ${address}`;
}

function isAtFault(suspect: Suspect | undefined): boolean {
  if (!suspect || suspect.failed < MIN.failed) return false;
  const { failedChecks, domains, firstMs, lastMs } = suspect;
  return failedChecks >= MIN.checks || (domains.size >= MIN.domains && lastMs - firstMs >= MIN.spanMs);
}

function failureOf(result: UpstreamAnswer | NoAnswer): Failure | undefined {
  if ("failure" in result) return result.failure === "timeout" ? Failure.TIMEOUT : Failure.UNREACHABLE;
  if (result.rcode === RCODE.REFUSED) return Failure.REFUSED;
  return result.rcode === RCODE.SERVFAIL ? Failure.SERVFAIL : undefined;
}
