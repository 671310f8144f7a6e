/** Forwards queries for names that the cluster does not know to the host's upstream servers, in their order and within limits. */
import { getOrAdd } from "../../async/get-or-add.js";
import type { Log } from "../../log/log.js";
import { RCODE } from "./constants.js";
import type { Query } from "./query.js";
import type { Upstream } from "./resolv-conf.js";
import type { DnsTransport } from "./resolver.js";
import { emptyResponse, truncatedResponse } from "./response.js";
import type { NoAnswer, UpstreamExchange } from "./upstream-exchange.js";
import { answerForClient, type UpstreamAnswer } from "./upstream-message.js";

export interface ForwarderOptions {
  /** Returns the current upstream servers. */
  readonly servers: () => readonly Upstream[];
  readonly exchange: UpstreamExchange;
  /** The timeout for one server; 1,500 by default, because three servers must fit into the five seconds after which clients ask again. */
  readonly timeoutMs?: number;
  /** The limit on pending queries of one sandbox; by default a quarter of the node's limit, so that one task cannot starve the others. */
  readonly maxPerSandbox?: number;
  /** The limit on pending queries of the whole node, each of which holds a socket; by default 1,024, the limit of Docker's resolver. */
  readonly maxPerNode?: number;
  readonly log: Log;
}

export interface ForwarderStats {
  forwarded: number;
  outstanding: number;
  /** Queries that were answered with SERVFAIL because too many were outstanding. */
  overLimit: number;
  /** Queries that were answered with SERVFAIL because the host has no upstream server. */
  noUpstream: number;
  /** Attempts at one server that ended without a usable answer. */
  failedTries: number;
  /** Forwarded queries for which every server has failed or refused. */
  failed: number;
  /** The total time that the forwarded queries have taken, without those that are outstanding. */
  waitedMs: number;
}

const ID_BYTES = 2;

type OnTry = (server: Upstream, result: UpstreamAnswer | NoAnswer) => void;

export class Forwarder {
  readonly #options: Required<ForwarderOptions>;
  readonly #perSandbox = new Map<string, number>();
  readonly #pending = new Map<string, Promise<UpstreamAnswer | undefined>>();
  readonly stats: ForwarderStats = {
    forwarded: 0,
    outstanding: 0,
    overLimit: 0,
    noUpstream: 0,
    failedTries: 0,
    failed: 0,
    waitedMs: 0,
  };

  constructor(options: ForwarderOptions) {
    this.#options = { timeoutMs: 1500, maxPerSandbox: 256, maxPerNode: 1024, ...options };
  }

  /**
   * Forwards a query to the upstream servers. Never rejects.
   * @param own the sandbox's own servers, which are asked instead of the host's; none when empty
   * @param first servers that are asked before either
   * @param onTry is called with the outcome at each server
   * @returns the answer for the client, SERVFAIL where there is none
   */
  async forward(
    query: Query,
    transport: DnsTransport,
    sandbox: string,
    own: readonly Upstream[] = [],
    first: readonly Upstream[] = [],
    onTry?: OnTry,
  ): Promise<Buffer> {
    const waiting = this.#perSandbox.get(sandbox) ?? 0;
    if (waiting >= this.#options.maxPerSandbox || this.stats.outstanding >= this.#options.maxPerNode) {
      this.stats.overLimit++;
      return emptyResponse(query, RCODE.SERVFAIL);
    }
    const servers = [...first, ...(own.length > 0 ? own : this.#servers())];
    if (servers.length === 0) {
      this.stats.noUpstream++;
      return emptyResponse(query, RCODE.SERVFAIL);
    }
    this.#perSandbox.set(sandbox, waiting + 1);
    this.stats.outstanding++;
    this.stats.forwarded++;
    const startMs = performance.now();
    try {
      const ask = () => this.#ask(query, transport, servers, onTry);
      const answer = await (own.length > 0 ? this.#once(query, transport, sandbox, ask) : ask());
      if (!answer) {
        this.stats.failed++;
        return emptyResponse(query, RCODE.SERVFAIL);
      }
      const tooLong = transport === "udp" && answer.bytes.length > query.udpSizeBytes;
      return tooLong ? truncatedResponse(query) : answerForClient(answer, query);
    } finally {
      this.stats.outstanding--;
      this.stats.waitedMs += performance.now() - startMs;
      const left = this.#perSandbox.get(sandbox)! - 1;
      if (left === 0) this.#perSandbox.delete(sandbox);
      else this.#perSandbox.set(sandbox, left);
    }
  }

  /**
   * Lets equal queries of a sandbox wait for the same answer. That ends a loop through a server which asks this
   * resolver in turn, as dnsmasq does by default.
   */
  #once(query: Query, transport: DnsTransport, sandbox: string, ask: () => Promise<UpstreamAnswer | undefined>) {
    const { bytes, questionEnd, edns, udpSizeBytes, dnssecOk } = query;
    const flagsAndQuestion = bytes.toString("latin1", ID_BYTES, questionEnd);
    const key = [sandbox, transport, edns, udpSizeBytes, dnssecOk, flagsAndQuestion].join();
    return getOrAdd(this.#pending, key, () => ask().finally(() => this.#pending.delete(key)));
  }

  /** Asks the servers in turn. After one that fails or refuses comes the next. @returns undefined when all do */
  async #ask(
    query: Query,
    transport: DnsTransport,
    servers: readonly Upstream[],
    onTry?: OnTry,
  ): Promise<UpstreamAnswer | undefined> {
    for (const server of servers) {
      const result = await this.#try(query, server, transport);
      onTry?.(server, result);
      if (!("failure" in result) && isResolved(result)) return result;
      this.stats.failedTries++;
    }
    return undefined;
  }

  async #try(query: Query, server: Upstream, transport: DnsTransport): Promise<UpstreamAnswer | NoAnswer> {
    try {
      return await this.#options.exchange(query, server, transport, this.#options.timeoutMs);
    } catch (error) {
      // For example, no socket could be opened: the client gets SERVFAIL, and the reason is logged.
      const detail = `${server.address}: ${error instanceof Error ? error.message : error}`;
      this.#options.log(`upstream name server ${detail}`);
      return { failure: "unreachable", detail };
    }
  }

  #servers(): readonly Upstream[] {
    try {
      return this.#options.servers();
    } catch (error) {
      this.#options.log(`upstream name servers: ${error instanceof Error ? error.message : error}`, "warning");
      return [];
    }
  }
}

function isResolved({ rcode }: UpstreamAnswer): boolean {
  return rcode !== RCODE.SERVFAIL && rcode !== RCODE.REFUSED;
}
