/** Keeps the userland proxy for IPv6 clients in sync with the published ports, while this host has an address that such clients can reach. */

import { once } from "node:events";
import { Worker } from "node:worker_threads";
import { LastResult } from "../../async/last-result.js";
import { everyTick } from "../../async/shared-tick.js";
import { bundlePath } from "../../host/installation.js";
import { readIfExists } from "../../host/missing-file.js";
import type { Log } from "../../log/log.js";
import { stackOf } from "../../log/stack-trace.js";
import { guardedPorts, type RowPort, rowPorts } from "../../model/ports/publish-rows.js";
import type { ClusterView } from "../cluster-view.js";
import type { LocalTask } from "../network/local-task.js";
import { transportProtocol } from "../network/wanted/virtual-services.js";
import type { ClientList } from "./client-lists.js";
import { type ClosedPorts, unlistedPorts } from "./closed-ports.js";
import type { ProxiedPorts } from "./port-proxy.js";
import type { UnservedPorts } from "./proxy-worker.js";
import { type AddressedPort, GLOBAL_SCOPE, parseIpv6Addresses, restrictedListeners } from "./restricted-listeners.js";

export interface Ipv6ClientsOptions {
  readonly view: () => ClusterView;
  /** Returns the tasks of this node. */
  readonly tasks: () => readonly LocalTask[];
  /** Absent where the host's rules are not followed. */
  readonly closed?: ClosedPorts;
  readonly log: Log;
}

/** The interval for polling the published ports and the host's addresses. A poll is cheap, and IPv6 clients reach a new port at most this late. */
const POLL_INTERVAL_MS = 1000;
/** The interval while a port has a list of clients, whose changes must hold within a second. */
const LIST_INTERVAL_MS = 250;
/** How long the thread gets to close its sockets. */
const STOP_LIMIT_MS = 5000;
const ADDRESSES = "/proc/net/if_inet6";
/** The most ports that a warning names. */
const MAX_NAMED = 8;
const NONE: ProxiedPorts = { tcp: [], udp: [] };

export class Ipv6Clients {
  readonly #options: Ipv6ClientsOptions;
  #worker: Worker | undefined;
  #ports = NONE;
  #isStopped = false;
  #applied: Promise<unknown> | undefined;
  readonly #published = new LastResult<ProxiedPorts>();
  readonly #wanted = new LastResult<ProxiedPorts>();
  readonly #isRestricting = new LastResult<boolean>();
  #warnings: readonly string[] = [];
  #stopPolling: (() => void) | undefined;
  #listTimer: NodeJS.Timeout | undefined;

  constructor(options: Ipv6ClientsOptions) {
    this.#options = options;
  }

  /** The ports that the proxy listens on: they do not belong to programs of the host. */
  get ports(): ProxiedPorts {
    return this.#ports;
  }

  get closed(): ClosedPorts | undefined {
    return this.#options.closed;
  }

  start(): void {
    // This is before any manager is heard, so these are the ports that the last agent has left.
    this.#poll();
    this.#stopPolling = everyTick(POLL_INTERVAL_MS, () => this.#poll());
  }

  async stop(): Promise<void> {
    this.#stopPolling?.();
    clearInterval(this.#listTimer);
    this.#isStopped = true;
    const worker = this.#worker;
    this.#worker = undefined;
    if (!worker) return;
    worker.postMessage("stop");
    await once(worker, "exit", { signal: AbortSignal.timeout(STOP_LIMIT_MS) }).catch(() => worker.terminate());
  }

  /** Resolves when the proxy listens on the ports that are published now, and on no others. */
  async update(): Promise<void> {
    this.#poll();
    await this.closed?.pending;
    await this.#applied;
  }

  #poll(): void {
    const { view, tasks, closed } = this.#options;
    const lists = [
      ...[...view().services.values()].flatMap((row) => [row.ports, row.restricted?.ports ?? [], guardedPorts(row)]),
      ...tasks().map(({ hostPorts }) => hostPorts),
    ].filter((list) => list.length > 0);
    // Addresses come and go with the links of containers.
    const isRestricting = this.#isRestricting.get(lists, () => restrictedPorts(view(), tasks()).length > 0);
    const table = lists.length > 0 ? (readIfExists(ADDRESSES) ?? "") : "";
    const labels = tasks().flatMap(({ allowFrom }) => allowFrom ?? []);
    const published = this.#published.get(
      [isRestricting ? table : hasGlobalAddress(table), ...lists, ...labels],
      () => {
        const found = proxiedPorts(view(), tasks(), table);
        closed?.follow(found === NONE ? [] : unlistedPorts(view(), tasks()));
        void closed?.pending?.then(() => this.#poll());
        return found;
      },
    );
    if (closed?.pending) return;
    const ports = this.#wanted.get([published, closed?.lists], () => {
      const isClosing = published !== NONE && closed?.lists.length;
      // Of two lists for a port, the later one counts.
      const fresh = isClosing ? { ...published, lists: [...closed.lists, ...(published.lists ?? [])] } : published;
      return JSON.stringify(fresh) === JSON.stringify(this.#ports) ? this.#ports : fresh;
    });
    if (ports === this.#ports || this.#isStopped) return;
    this.#ports = ports;
    clearInterval(this.#listTimer);
    if (ports.lists) this.#listTimer = setInterval(() => this.#poll(), LIST_INTERVAL_MS).unref();
    this.#worker ??= this.#startWorker();
    this.#worker.postMessage(ports);
    // The next poll starts a proxy that has failed again.
    this.#applied = once(this.#worker, "message", { signal: AbortSignal.timeout(POLL_INTERVAL_MS) }).catch(() => {});
  }

  #startWorker(): Worker {
    const { log } = this.#options;
    const isClosed = new Int32Array(new SharedArrayBuffer(4));
    const worker = new Worker(bundlePath("ipv6-proxy"), { workerData: isClosed });
    // koffi aborts the process when a thread is terminated while it polls a socket.
    const closeFirst = () => {
      worker.postMessage("stop");
      Atomics.wait(isClosed, 0, 0, STOP_LIMIT_MS);
    };
    process.on("exit", closeFirst);
    worker.on("exit", () => process.off("exit", closeFirst));
    worker.on("message", (unserved: UnservedPorts) => {
      const warnings = warningsOf(unserved);
      for (const text of warnings) if (!this.#warnings.includes(text)) log(text, "warning");
      this.#warnings = warnings;
    });
    worker.on("error", (error) => {
      log(`published ports are temporarily unavailable over IPv6: ${stackOf(error)}`, "warning");
      this.#worker = undefined;
      this.#ports = NONE;
    });
    return worker;
  }
}

function warningsOf({ taken, overLimit }: UnservedPorts): readonly string[] {
  const named = (ports: readonly string[]) =>
    ports.slice(0, MAX_NAMED).join(", ") + (ports.length > MAX_NAMED ? ` and ${ports.length - MAX_NAMED} more` : "");
  const advice = "raise the limit on tswarmd's open files (ulimit -n)";
  return [
    ...(taken.length > 0
      ? [
          `other programs on this host listen at ${named(taken)}, so IPv6 clients reach those programs instead of the services`,
        ]
      : []),
    ...(overLimit.length > 0 ? [`IPv6 clients cannot reach ${named(overLimit)}; ${advice}`] : []),
  ];
}

/** Returns the ports that are published on all addresses. SCTP is left out, because Node.js has no such sockets. Pure. */
export function publishedPorts({ services }: ClusterView, tasks: readonly LocalTask[]): ProxiedPorts {
  const published = [
    ...meshPorts(services).filter(({ addresses }) => !addresses),
    ...tasks.flatMap(({ hostPorts }) => hostPorts.filter((port) => port.hostAddress === undefined && !port.addresses)),
  ];
  const of = (wanted: string) => {
    const ports = published.filter(({ protocol }) => protocol.toLowerCase() === wanted);
    return [...new Set(ports.map(({ publishedPort }) => publishedPort))].sort((a, b) => a - b);
  };
  return { tcp: of("tcp"), udp: of("udp") };
}

/** Returns what the proxy listens on. Pure. @param table the text of {@link ADDRESSES}, which a kernel without IPv6 lacks */
export function proxiedPorts(view: ClusterView, tasks: readonly LocalTask[], table: string): ProxiedPorts {
  const open = hasGlobalAddress(table) ? publishedPorts(view, tasks) : NONE;
  const restricted = restrictedPorts(view, tasks);
  const bound = restricted.length === 0 ? [] : restrictedListeners(restricted, parseIpv6Addresses(table));
  if (open === NONE && bound.length === 0) return NONE;
  const lists = clientLists(view, tasks);
  return { ...open, ...(bound.length > 0 && { bound }), ...(lists.length > 0 && { lists }) };
}

function clientLists({ services }: ClusterView, tasks: readonly LocalTask[]): readonly ClientList[] {
  const listOf = (allowFrom: string | undefined, ports: readonly AddressedPort[]): ClientList[] => {
    if (allowFrom === undefined || ports.length === 0) return [];
    return [
      {
        allowFrom,
        ports: ports.map((one) => ({ protocol: transportProtocol(one.protocol), port: one.publishedPort })),
      },
    ];
  };
  return [
    ...[...services.values()].flatMap((row) => listOf(row.guarded?.allowFrom, guardedPorts(row))),
    ...tasks.flatMap(({ allowFrom, hostPorts }) => listOf(allowFrom, hostPorts)),
  ];
}

function meshPorts(services: ClusterView["services"]): readonly RowPort[] {
  return [...services.values()].flatMap(rowPorts);
}

function restrictedPorts(view: ClusterView, tasks: readonly LocalTask[]): readonly AddressedPort[] {
  return [
    ...meshPorts(view.services).filter(({ addresses }) => addresses),
    ...tasks.flatMap(({ hostPorts }) => hostPorts.filter(({ addresses }) => addresses)),
  ];
}

function hasGlobalAddress(table: string): boolean {
  return table.split("\n").some((line) => line.split(/\s+/)[3] === GLOBAL_SCOPE);
}
