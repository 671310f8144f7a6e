/** Runs the leader's certificates on a store in memory. A web server on a loopback address answers the challenges in the proxies' place. */

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import type { ExecutionContext } from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import { Cluster, Node, Secret, Service } from "../../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  type CertificateCause,
  type CertificateStatus,
  IngressSettings,
  type ProxyChallenge,
} from "../../../../src/api/generated/tswarm/v1/ingress.js";
import type { Clock } from "../../../../src/async/clock.js";
import { pauseOn } from "../../../../src/async/timeout.js";
import { type LookUp, LookUpError } from "../../../../src/http/look-up.js";
import { LeaderCertificates } from "../../../../src/manager/features/ingress/certificates/leader-certificates.js";
import { ingressSettings, SETTINGS } from "../../../../src/manager/features/ingress/settings.js";
import { keptEvents } from "../../../../src/manager/features/monitoring/history/kept-events.js";
import { historyRecorder } from "../../../../src/manager/features/monitoring/history/recorder.js";
import { FEATURES } from "../../../../src/manager/features.js";
import { RaftError } from "../../../../src/raft/node/raft.js";
import { MemoryProposer } from "../../../../src/store/proposer.js";
import { Store } from "../../../../src/store/store.js";
import { ownLoopbackAddress } from "../../../loopback-address.js";

/** Runs in real time, as the CA does, and can skip a wait. */
export class SkippingClock implements Clock {
  readonly #timers = new Set<() => void>();
  #skippedMs = 0;
  /** Timers end this many times earlier than they are asked to. */
  haste = 1;
  readonly steady = (): number => performance.now() + this.#skippedMs;
  readonly pause: Clock["pause"] = (durationMs, signal) => pauseOn(this, durationMs, signal);

  now(): number {
    return Date.now() + this.#skippedMs;
  }

  after(delayMs: number, action: () => void): () => void {
    const cancel = () => {
      clearTimeout(timer);
      this.#timers.delete(fire);
    };
    const fire = () => {
      cancel();
      action();
    };
    const timer = setTimeout(fire, delayMs / this.haste);
    this.#timers.add(fire);
    return cancel;
  }

  skip(durationMs: number): void {
    this.#skippedMs += durationMs;
    for (const fire of [...this.#timers]) fire();
  }
}

export async function listen(server: Server, address: string, port = 0): Promise<number> {
  await once(server.listen(port, address), "listening");
  return (server.address() as AddressInfo).port;
}

export function close(server: Server): void {
  server.close();
  server.closeAllConnections();
}

export async function serve(
  t: ExecutionContext,
  address: string,
  port: number,
  answer: RequestListener,
): Promise<number> {
  const server = createServer(answer);
  t.teardown(() => close(server));
  return listen(server, address, port);
}

/** It learns challenges only when it is waited for, so a CA that is told too early finds nothing. */
export class ChallengeServer {
  readonly address = ownLoopbackAddress();
  port = 0;
  challenges: readonly ProxyChallenge[] = [];
  readonly #server = createServer(({ url }, response) => {
    const found = this.challenges.find(({ token }) => url === `/.well-known/acme-challenge/${token}`);
    response.writeHead(found ? 200 : 404).end(found?.answer);
  });

  async start(): Promise<void> {
    this.port = await listen(this.#server, this.address);
  }

  stop(): void {
    close(this.#server);
  }
}

/** Returns the store of a leader that is deposed at a write, which is committed or not. The leader is not told, and keeps running. */
export function deposing(store: Store, write: number, isCommitted: boolean, onDeposed: () => void): Store {
  let count = 0;
  const update: Store["update"] = async (body, cause) => {
    const own = ++count;
    if (own < write) return store.update(body, cause);
    if (own === write && isCommitted) await store.update(body, cause);
    if (own === write) onDeposed();
    throw new RaftError("not-leader", "deposed");
  };
  return { view: store.view.bind(store), watch: store.watch.bind(store), update } as Store;
}

export interface BedOptions {
  readonly settings?: Partial<IngressSettings>;
  readonly proxy?: ChallengeServer;
  readonly lookUp?: LookUp;
  readonly dnsPort?: number;
}

export const INTERIM = "CN=tswarm: no certificate yet";

const NO_NAMES: LookUp = (host) => Promise.reject(new LookUpError(`${host} has no address in DNS`, true));

export class Bed {
  readonly clock = new SkippingClock();
  readonly store = new Store(new MemoryProposer(), this.clock);
  readonly lines: string[] = [];
  readonly #t: ExecutionContext;
  readonly #options: BedOptions;
  #leader: LeaderCertificates | undefined;

  private constructor(t: ExecutionContext, options: BedOptions) {
    this.#t = t;
    this.#options = options;
  }

  /** The ingress is on, and nobody leads yet. */
  static async create(t: ExecutionContext, options: BedOptions = {}): Promise<Bed> {
    const bed = new Bed(t, options);
    bed.store.record(historyRecorder((line) => t.fail(line), FEATURES));
    await bed.store.update((tx) => {
      tx.create("cluster", Cluster.fromPartial({ id: "cluster" }));
      tx.create("node", Node.fromPartial({ id: "leader", description: { engine: { engineVersion: "0.9.1" } } }));
    });
    await bed.configure({ isEnabled: true, email: "admin@shop.test", ...options.settings });
    return bed;
  }

  get leader(): LeaderCertificates {
    return this.#leader!;
  }

  /** Starts another leader, without stopping the last. @param store the store as that leader can use it */
  lead(store = this.store): LeaderCertificates {
    const { proxy, lookUp = NO_NAMES, dnsPort } = this.#options;
    const untilAnswered = async () => {
      if (proxy && this.#leader === leader) proxy.challenges = leader.challenges();
      return proxy ? 1 : 0;
    };
    const nodes = () => (proxy ? [Node.fromPartial({ id: "proxy", status: { addr: proxy.address } })] : []);
    const proxies = { untilAnswered, nodes };
    const log = (line: string) => void this.lines.push(line);
    const options = { store, clock: this.clock, nodeId: "leader", proxies, log, lookUp, httpPort: proxy?.port };
    const leader = new LeaderCertificates({ ...options, dnsPort });
    this.#leader = leader;
    this.#t.teardown(() => leader.stop());
    leader.start();
    return leader;
  }

  async changeLeader(): Promise<void> {
    await this.leader.stop();
    this.lead();
  }

  configure(change: Partial<IngressSettings>): Promise<unknown> {
    return this.store.update((tx) => SETTINGS.put(tx, IngressSettings.create({ ...ingressSettings(tx), ...change })));
  }

  /** Creates or replaces the service "web". */
  route(hosts: string, certificate = "acme", more: Readonly<Record<string, string>> = {}): Promise<unknown> {
    const labels = {
      "tswarm.http.host": hosts,
      "tswarm.http.port": "80",
      "tswarm.http.certificate": certificate,
      ...more,
    };
    const service = Service.fromPartial({ id: "web", spec: { annotations: { name: "web", labels } } });
    return this.store.update((tx) => {
      const before = tx.get("service", "web");
      return before ? tx.update("service", { ...service, meta: before.meta }) : tx.create("service", service);
    });
  }

  unroute(): Promise<unknown> {
    return this.store.update((tx) => tx.remove("service", "web"));
  }

  addSecret(name: string, data: string | Buffer): Promise<unknown> {
    const secret = Secret.fromPartial({ id: name, spec: { annotations: { name }, data: Buffer.from(data) } });
    return this.store.update((tx) => tx.create("secret", secret));
  }

  status(host: string): CertificateStatus | undefined {
    return this.leader.statuses().find((one) => one.host === host);
  }

  /** Returns the chain and the key that the proxies get for a host; empty without them, and while the self-signed ones stand in. */
  pem(host: string): string {
    const pem = this.leader.served().get(host)?.pem.toString();
    return !pem || new X509Certificate(pem).subject === INTERIM ? "" : pem;
  }

  /** Waits for a certificate, or for another one than `before`. */
  async untilServed(host: string, before = ""): Promise<X509Certificate> {
    await until(`a certificate for ${host}`, () => ![before, ""].includes(this.pem(host)), {
      explain: () => JSON.stringify([this.status(host), this.lines]),
    });
    return new X509Certificate(this.pem(host));
  }

  async untilProblem(host: string, cause: CertificateCause, text = /./): Promise<CertificateStatus> {
    const holds = ({ problem }: Partial<CertificateStatus> = {}) => problem?.cause === cause && text.test(problem.text);
    let status: CertificateStatus | undefined;
    await until(`a problem of ${host}`, () => {
      status = this.status(host);
      return holds(status);
    }).catch((error: Error) => {
      throw new Error(`${error.message}: ${JSON.stringify([status, this.lines])}`);
    });
    return status!;
  }

  /** Lists the actions of a host's events in the history. */
  actions(host: string): readonly string[] {
    return this.store.view(keptEvents).flatMap(({ id, action }) => (id === host ? [action] : []));
  }
}
