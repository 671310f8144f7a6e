/**
 * The resolver of a node: one per agent, listening in every sandbox. It answers names from the shared zones and forwards all others upstream.
 *
 * It runs on the main thread and never blocks.
 */

import { statSync } from "node:fs";
import type { RowUpdate } from "../../api/generated/tswarm/v1/link.js";
import type { MissedName } from "../../api/generated/tswarm/v1/network_report.js";
import { attempt } from "../../async/attempt.js";
import { KeyedQueue } from "../../async/keyed-queue.js";
import type { Log } from "../../log/log.js";
import { CHOSEN_BY_ENGINE } from "../../model/network/engine-dns.js";
import { listedNames, patternsFor, refusesOtherNames } from "../../model/network/listed-names.js";
import { destinationList, nameOwnerOf, type TaskLists } from "../../model/network/task-allow-lists.js";
import type { ClusterView } from "../cluster-view.js";
import { answeredAddresses } from "./answered-addresses.js";
import { RCODE, RESOLVER_ADDRESS, TYPE } from "./constants.js";
import { Forwarder, type ForwarderStats } from "./forwarder.js";
import { SocketKeeper } from "./keeper/socket-keeper.js";
import { isWorthRemembering, ListedNames, type NameEnforcer } from "./listed-names.js";
import { type LookUp, MissedNames, type QuerySource } from "./missed-names.js";
import { nameKey } from "./name.js";
import { lookUpAll, newNames, retryLookUps } from "./new-names.js";
import type { Query } from "./query.js";
import { hostResolverConfig, ResolvConfFile, type Upstream } from "./resolv-conf.js";
import { type DnsTransport, decide } from "./resolver.js";
import { emptyResponse, type RandomIndex } from "./response.js";
import { SandboxListener, type SandboxListenerOptions } from "./sandbox-listener.js";
import { SandboxNames } from "./sandbox-names.js";
import { asksEngineServers, type NamedSandbox, sandboxServers, trustedServers } from "./sandbox-servers.js";
import { exchange, type UpstreamExchange } from "./upstream-exchange.js";
import { UpstreamHealth } from "./upstream-health.js";
import { ZoneTable } from "./zone-table.js";

export type { NamedSandbox };

/** The part of an endpoint directory that names are made of. */
export interface RowSource {
  view(): ClusterView;
  onChange(listener: (update: RowUpdate) => void): () => void;
}

export interface NameServerOptions {
  readonly directory: RowSource;
  /** Whether virtual IPv6 addresses are balanced on this node; false by default. */
  readonly balancesIpv6?: boolean;
  /** The path of the host's own resolver settings. */
  readonly resolvConfPath?: string;
  /** The node's run folder. With it, the sockets stay open for the next name server when this one stops or dies. */
  readonly runDir?: string;
  /** Without it, the names in a list of destinations open nothing. */
  readonly listedNames?: NameEnforcer;
  readonly log: Log;
  readonly random?: RandomIndex;
  /** Returns monotonic time in milliseconds. */
  readonly now?: () => number;
  readonly exchange?: UpstreamExchange;
  readonly upstreamTimeoutMs?: number;
  /** The limit on TCP connections of one sandbox; 64 by default, because TCP is only the fallback and each connection costs the agent a descriptor. */
  readonly maxTcpConnections?: number;
  /** The timeout of an idle TCP connection; 10 seconds by default, as RFC 7766 §6.2.3 recommends a timeout on the order of seconds. */
  readonly tcpIdleTimeoutMs?: number;
}

export interface NameServerStats extends ForwarderStats {
  sandboxes: number;
  tcpConnections: number;
  queries: number;
  answered: number;
  refused: number;
  ignored: number;
}

/** The limit on pending upstream queries of one TCP connection. It allows pipelining, but keeps one connection from using up its sandbox's quota. */
const MAX_OUTSTANDING_PER_CONNECTION = 16;
/** How long a stop waits for the answers of upstream servers. It is short, because new queries wait meanwhile. */
const FINISH_LIMIT_MS = 1000;
/** Where a message's header has the number of its answers. */
const ANSWER_COUNT_OFFSET = 6;

interface ServedSandbox {
  /** The inode number of the namespace that the listener is in. */
  readonly inode: number;
  readonly task: NamedSandbox["task"];
  readonly listener: SandboxListener;
}

export class NameServer {
  readonly upstreams: UpstreamHealth;
  readonly #missed = new MissedNames();
  readonly #ambiguous = new MissedNames();
  readonly #resolvConf: ResolvConfFile;
  readonly #options: Required<
    Omit<NameServerOptions, "directory" | "runDir" | "listedNames" | "exchange" | "upstreamTimeoutMs">
  >;
  readonly #zones: ZoneTable;
  readonly #forwarder: Forwarder;
  readonly #keeper: SocketKeeper | undefined;
  readonly #listed: ListedNames | undefined;
  readonly #served = new Map<string, ServedSandbox>();
  /** The additions and removals by task id, because two listeners cannot share a sandbox's port. */
  readonly #operations = new KeyedQueue();
  readonly #counts = { queries: 0, answered: 0, refused: 0, ignored: 0 };
  readonly #unsubscribe: () => void;

  /** Follows the directory from now on; nothing listens until a sandbox is added. */
  constructor(options: NameServerOptions) {
    const balancesIpv6 = options.balancesIpv6 ?? false;
    this.#zones = new ZoneTable({ balancesIpv6 });
    this.#options = {
      balancesIpv6,
      resolvConfPath: "/etc/resolv.conf",
      random: (below) => Math.floor(Math.random() * below),
      now: () => performance.now(),
      maxTcpConnections: 64,
      tcpIdleTimeoutMs: 10_000,
      ...options,
    };
    this.#resolvConf = new ResolvConfFile(this.#options.resolvConfPath, this.#options.now);
    this.upstreams = new UpstreamHealth(options.exchange ?? exchange, this.#options.now);
    this.#forwarder = new Forwarder({
      servers: () => this.#resolvConf.servers(),
      exchange: options.exchange ?? exchange,
      log: options.log,
      ...(options.upstreamTimeoutMs === undefined ? {} : { timeoutMs: options.upstreamTimeoutMs }),
    });
    const { directory, runDir, log } = options;
    this.#listed = options.listedNames && new ListedNames(options.listedNames, log);
    this.#keeper = runDir === undefined ? undefined : new SocketKeeper({ runDir, log });
    this.#zones.reconcile(directory.view());
    this.#unsubscribe = directory.onChange((update) => this.#zones.apply(update, directory.view()));
  }

  /**
   * Begins to answer in a sandbox; one that is served already gets its new networks and aliases, and keeps its sockets unless it has a new
   * namespace.
   * @throws SystemCallError when its namespace cannot be entered or the port is taken
   */
  add(sandbox: NamedSandbox): Promise<void> {
    return this.#operations.run(sandbox.task.id, async () => {
      const inode = statSync(sandbox.namespacePath).ino;
      const options = this.#listenerOptions(sandbox);
      const before = this.#served.get(sandbox.task.id);
      const { task } = sandbox;
      this.#listed?.forget(nameOwnerOf(task));
      if (before?.inode === inode) {
        this.#served.set(task.id, { ...before, task });
        return before.listener.update(options);
      }
      await this.#close(sandbox.task.id);
      const listener = await SandboxListener.open(options, await this.#keeper?.take(inode));
      this.#served.set(sandbox.task.id, { inode, task, listener });
      this.#keeper?.keep(inode, listener.sockets);
    });
  }

  /** Allows today's addresses of the names that a task's next lists add. It must be called before those apply. */
  async lookUpNewNames(sandbox: NamedSandbox, lists: TaskLists): Promise<void> {
    const [names, servers] = [newNames(sandbox.task, lists), trustedServers(sandbox)];
    if (names.length === 0 || !servers) return;
    const { id, name } = sandbox.task;
    const ask = async (query: Query, transport: DnsTransport): Promise<Buffer> => {
      // These queries have a quota of their own, so that those of the task do not fail meanwhile.
      const response = await this.#forwarder.forward(query, transport, `${id}/new-names`, servers);
      await this.#allow(sandbox, [query.key], query, response);
      return response;
    };
    const unanswered = await lookUpAll(names, ask);
    if (unanswered.length === 0) return;
    const line = `${name}: no name server answers for ${unanswered.join(", ")}; these names are in the task's allow list, but the task cannot connect to them until they resolve`;
    this.#options.log(line, "warning");
    const isListed = (one: string) => listedNames(destinationList(this.#served.get(id)?.task ?? {})).includes(one);
    void retryLookUps(unanswered, ask, isListed);
  }

  /** The keeper may hold other sockets too. */
  get keeper(): SocketKeeper | undefined {
    return this.#keeper;
  }

  /** Must be called once the sandboxes of an earlier run are added. It closes the sockets in those that no longer exist. */
  async releaseUntaken(): Promise<void> {
    await this.#keeper?.releaseUntaken();
  }

  /** Stops answering in the sandbox of a task, and releases its namespace. */
  remove(taskId: string): Promise<void> {
    return this.#operations.run(taskId, () => this.#close(taskId));
  }

  /** Returns the current addresses of a name on one network, in one family; undefined for an unknown name. */
  answers(networkId: string, name: string, family: 4 | 6): readonly string[] | undefined {
    const records = this.#zones.zone(networkId).lookup(nameKey(name));
    return records && [...(family === 4 ? records.four : records.six).addresses].sort();
  }

  /** Answers the queries that were read already, and leaves later ones to the next name server. */
  async stop(): Promise<void> {
    this.#unsubscribe();
    await this.#operations.settled();
    await this.#keeper?.stop();
    const served = [...this.#served.values()];
    this.#served.clear();
    await Promise.all(served.map(({ listener }) => listener.close(FINISH_LIMIT_MS)));
  }

  missedNames(): MissedName[] {
    return this.#missed.report(this.#options.now());
  }

  /** @returns a function that ends the subscription */
  watchLookUps(listener: (lookUp: LookUp) => void): () => void {
    return this.#missed.watch(listener);
  }

  /** Runs a look-up that is not a task's own, and so does not count as missed. */
  unrecorded<Result>(name: string, lookUp: () => Promise<Result>): Promise<Result> {
    return this.#missed.ignoring(name, () => this.#ambiguous.ignoring(name, lookUp));
  }

  ambiguousNames(): MissedName[] {
    return this.#ambiguous.report(this.#options.now());
  }

  stats(): NameServerStats {
    let tcpConnections = 0;
    for (const served of this.#served.values()) tcpConnections += served.listener.tcpConnections;
    return { sandboxes: this.#served.size, tcpConnections, ...this.#counts, ...this.#forwarder.stats };
  }

  #listenerOptions(sandbox: NamedSandbox): SandboxListenerOptions {
    const { id, name, serviceId = "", searchDomains, engineDns, shared, administersNetwork = false } = sandbox.task;
    const { namespacePath } = sandbox;
    const own = sandboxServers(sandbox, () => attempt(() => this.#resolvConf.servers()) ?? []);
    const ports = shared?.resolver;
    const engine = ports ? [{ address: RESOLVER_ADDRESS, port: ports.udp, tcpPort: ports.tcp, namespacePath }] : [];
    const nodeTasks = () => Array.from(this.#served.values(), ({ task }) => task);
    const names = new SandboxNames(sandbox.task, sandbox.networks, (one) => this.#zones.zone(one), nodeTasks);
    const { resolvConfPath, now } = this.#options;
    const searchOfEngine = engineDns?.search.length ? engineDns.search : undefined;
    const search = searchDomains ?? searchOfEngine ?? attempt(() => hostResolverConfig(resolvConfPath).search) ?? [];
    const source = { taskId: id, serviceId, search: search.map(nameKey) };
    const ownerId = asksEngineServers(sandbox.task) ? CHOSEN_BY_ENGINE : serviceId || id;
    const list = own
      ? { ownerId, servers: own, mayHaveTunnel: administersNetwork }
      : { ownerId: "", servers: () => this.#resolvConf.servers() };
    const onMiss = ({ key }: Query) => this.#missed.missed(source, key, now());
    const onAmbiguous = ({ key }: Query) => this.#ambiguous.missed(source, key, now());
    const [destinations, trusted] = [destinationList(sandbox.task), trustedServers(sandbox)];
    const isClosedToOthers = refusesOtherNames(destinations);
    // The forwarder takes an empty list for the host's.
    const ask = (query: Query, transport: DnsTransport, servers?: readonly Upstream[], first?: readonly Upstream[]) =>
      this.#forwarder.forward(query, transport, id, servers, first, (server, result) => {
        if (server !== engine[0]) this.upstreams.record(list, server, serviceId, query.key, result);
      });
    const askAsUsual = (query: Query, transport: DnsTransport): Buffer | Promise<Buffer> => {
      if (!own) return ask(query, transport, [], engine);
      const servers = [...engine, ...own()];
      // Unlike SERVFAIL, NXDOMAIN lets every C library go on at once.
      return servers.length === 0 ? emptyResponse(query, RCODE.NXDOMAIN) : ask(query, transport, servers);
    };
    const forward = async (query: Query, transport: DnsTransport): Promise<Buffer> => {
      const patterns = patternsFor(destinations, query.key);
      if (patterns.length === 0 && isClosedToOthers) return this.#refuse(query, source, sandbox);
      const opens = patterns.length > 0 && trusted !== undefined;
      const response = await (opens ? ask(query, transport, trusted) : askAsUsual(query, transport));
      if (opens) await this.#allow(sandbox, patterns, query, response);
      if (response.readUInt16BE(ANSWER_COUNT_OFFSET) > 0) this.#missed.found(source, query.key);
      else if (query.type === TYPE.A) onMiss(query);
      return response;
    };
    return {
      namespacePath,
      answer: (query, transport) => this.#answer(query, transport, names, forward, onMiss, onAmbiguous),
      maxTcpConnections: this.#options.maxTcpConnections,
      tcpIdleTimeoutMs: this.#options.tcpIdleTimeoutMs,
      maxOutstandingPerConnection: MAX_OUTSTANDING_PER_CONNECTION,
      onError: (what, error) => this.#options.log(`resolver of ${name}, ${what}: ${error.message}`, "warning"),
    };
  }

  async #allow({ task }: NamedSandbox, patterns: readonly string[], query: Query, response: Buffer): Promise<void> {
    const addresses = answeredAddresses(response, query);
    if (addresses.length > 0) await this.#listed?.allow({ ownerId: nameOwnerOf(task), patterns, addresses });
  }

  /** Answers a name that a list of names does not have. `db`, `tasks.db` and `db.NETWORK` count as missing services. */
  #refuse(query: Query, source: QuerySource, { task, networks }: NamedSandbox): Buffer {
    const { key, type } = query;
    if (!key.replace(/^tasks\./, "").includes(".") || networks.some(({ name }) => key.endsWith(`.${nameKey(name)}`))) {
      if (type === TYPE.A) this.#missed.missed(source, key, this.#options.now());
    } else if (isWorthRemembering(key, destinationList(task)!, source.search) && this.#missed.unlisted(source, key)) {
      this.#listed?.refuse(source, key);
    }
    return emptyResponse(query, RCODE.NXDOMAIN);
  }

  async #close(taskId: string): Promise<void> {
    const served = this.#served.get(taskId);
    if (!served) return;
    this.#served.delete(taskId);
    this.#listed?.forget(nameOwnerOf(served.task));
    await Promise.all([this.#keeper?.release(served.inode), served.listener.close()]);
  }

  #answer(
    bytes: Buffer,
    transport: DnsTransport,
    names: SandboxNames,
    forward: (query: Query, transport: DnsTransport) => Promise<Buffer>,
    onMiss: (query: Query) => void,
    onAmbiguous: (query: Query) => void,
  ): Buffer | Promise<Buffer> | undefined {
    this.#counts.queries++;
    const decision = decide(bytes, transport, names, this.#options.random, onMiss, onAmbiguous);
    switch (decision.kind) {
      case "answer":
        this.#counts.answered++;
        return decision.response;
      case "refuse":
        this.#counts.refused++;
        return decision.response;
      case "ignore":
        this.#counts.ignored++;
        return undefined;
      case "forward":
        return forward(decision.query, transport);
    }
  }
}
