/** Obtains and renews the certificates of all routed hosts for one term: it plans whenever something changes or is due, and starts the jobs. */
import type { AuthorityFailure, CertificateRecord } from "../../../../api/generated/tswarm/v1/certificates.js";
import {
  CertificateCause as Cause,
  type CertificateProblem,
  type CertificateStatus,
  type IngressSettings,
  type ProxyCertificate,
  type ProxyChallenge,
} from "../../../../api/generated/tswarm/v1/ingress.js";
import { timestampOf } from "../../../../api/time.js";
import type { Clock } from "../../../../async/clock.js";
import { DeadlineTimer } from "../../../../async/deadline-timer.js";
import { type LookUp, lookUpIn } from "../../../../http/look-up.js";
import { stackOf } from "../../../../log/stack-trace.js";
import { directoryOf } from "../../../../model/ingress/acme-directory.js";
import { type CertificateSource, formatCertificateSource } from "../../../../model/ingress/http-routes.js";
import type { StoreEvent } from "../../../../store/change.js";
import type { StoreReader } from "../../../../store/tables.js";
import { isTermOver } from "../../../calls/write-error.js";
import type { Dependencies } from "../../../dependencies.js";
import { recordEvent } from "../../../events/record-event.js";
import { isRehearsal } from "../../../state-restore.js";
import type { Certificates, Proxies } from "../contract.js";
import { changesRoutes, routeTable } from "../route-table.js";
import { ingressSettings, SETTINGS } from "../settings.js";
import { removeTxt } from "./dns-challenge.js";
import { failedEvent } from "./events.js";
import { HostJobs, type HostJobsOptions } from "./host-jobs.js";
import { LocalFailure } from "./job.js";
import { nextLocalFailure } from "./limits.js";
import { ownCertificate } from "./own-certificate.js";
import {
  type Action,
  type ClusterFacts,
  contactDueMs,
  type HostFacts,
  type HostPlan,
  type Memory,
  planHost,
  planRemovals,
} from "./plan.js";
import { problemOf, withEarlierIssuer } from "./problems.js";
import {
  ACCOUNTS,
  authorityKey,
  CERTIFICATES,
  keyOf,
  lostRecords,
  PRIVATE,
  PRIVATE_CA,
  TXT_RECORDS,
} from "./records.js";
import { type JobKind, RunningJobs } from "./running-jobs.js";
import { interimCertificate, type ServedCertificate } from "./served-certificate.js";
import { hostsWithoutHandshake, servedHosts, subjectOf } from "./served-hosts.js";

export interface LeaderCertificatesOptions extends Dependencies<"store" | "nodeId" | "log"> {
  /** The clock of this host, which decides the validity of certificates. */
  readonly clock: Clock;
  readonly proxies: Proxies;
  /** By default as this host resolves names. */
  readonly lookUp?: LookUp | undefined;
  /** The port at which the CA fetches challenges; by default 80. */
  readonly httpPort?: number | undefined;
  /** The port of authoritative name servers; by default 53. */
  readonly dnsPort?: number | undefined;
}

/** The keys of the jobs that belong to no host. */
const CONTACT = "contact";
const REMOVAL = "removal";
/** A local failure enters the history when it has happened this often, which takes longer than proxies need to start or to find a new leader. */
const FAILURES_BEFORE_EVENT = 6;
/** A plan looks at every host. Waiting several times as long as that takes leaves the manager time for its other work. */
const PLAN_DELAY_MS_PER_HOST = 0.05;

export class LeaderCertificates implements Certificates {
  readonly #options: LeaderCertificatesOptions;
  readonly #listeners: (() => void)[] = [];
  readonly #running = new RunningJobs(() => this.#planSoon());
  readonly #timer: DeadlineTimer;
  /** By the keys of the jobs. */
  readonly #memories = new Map<string, Memory>();
  #jobs: HostJobs | undefined;
  /** Undefined while they must be read again. */
  #sources: ReadonlyMap<string, CertificateSource> | undefined;
  #served: ReadonlyMap<string, ServedCertificate> = new Map();
  #interim: ProxyCertificate | undefined;
  #planning: NodeJS.Timeout | undefined;
  /** Undefined unless it runs. */
  #endWatch: (() => void) | undefined;

  constructor(options: LeaderCertificatesOptions) {
    this.#options = options;
    this.#timer = new DeadlineTimer(options.clock, () => this.#planSoon());
  }

  start(): void {
    this.#sources = undefined;
    this.#endWatch = this.#options.store.watch(
      [{ kind: "service" }, { kind: "secret" }, SETTINGS.selector, CERTIFICATES.selector, ACCOUNTS.selector],
      (events) => {
        if (events.filter((event) => this.#notice(event)).length === 0) return;
        this.#notify();
        this.#planSoon();
      },
    );
    this.#planSoon();
  }

  /** Resolves when no job runs any more. */
  async stop(): Promise<void> {
    this.#endWatch?.();
    this.#endWatch = undefined;
    clearTimeout(this.#planning);
    this.#timer.stop();
    this.#closeJobs();
    await this.#running.ended();
  }

  served(): ReadonlyMap<string, ProxyCertificate> {
    return this.#options.store.view((read) => {
      const served = new Map([...this.#chooseServed(read)].map(([host, { forProxy }]) => [host, forProxy]));
      for (const host of hostsWithoutHandshake(this.#sourcesOf(read), served, ingressSettings(read))) {
        this.#interim ??= interimCertificate(this.#options.clock.now());
        served.set(host, this.#interim);
      }
      return served;
    });
  }

  challenges(): readonly ProxyChallenge[] {
    const hosts = this.#options.store.view((read) => [...this.#hosts(read).values()]);
    const probe = this.#jobs?.probe;
    return [...hosts.flatMap(({ record }) => record?.order?.challenge ?? []), ...(probe ? [probe] : [])];
  }

  statuses(): readonly CertificateStatus[] {
    return this.#options.store.view((read) => {
      const cluster = this.#cluster(read);
      const served = this.#chooseServed(read);
      const hosts = this.#hosts(read);
      return [...this.#sourcesOf(read)].flatMap(([host, source]) => {
        if (source.kind === "none") return [];
        const subject = subjectOf(host, source, cluster.settings);
        const facts = subject && hosts.get(keyOf(subject));
        const { problem, attemptMs }: HostPlan =
          source.kind === "secret" ? ownCertificate(read, source.name, host, cluster.nowMs) : planHost(facts!, cluster);
        const certificate = served.get(host);
        const isOfEarlierSource = certificate && facts && !facts.record?.obtained;
        return {
          host,
          source: formatCertificateSource(source),
          issuer: certificate?.issuer ?? "",
          problem: problem && isOfEarlierSource ? withEarlierIssuer(problem, certificate.issuer) : problem,
          notBefore: certificate && timestampOf(certificate.notBeforeMs),
          notAfter: certificate && timestampOf(certificate.notAfterMs),
          nextAttempt: attemptMs === undefined ? undefined : timestampOf(attemptMs),
        };
      });
    });
  }

  privateRoot(): string {
    return this.#options.store.view((read) => PRIVATE_CA.get(read, PRIVATE)?.root ?? "");
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** @returns whether the event matters */
  #notice(event: StoreEvent): boolean {
    if (event.kind === "resource") {
      // Whoever has corrected a setting should not have to wait for the next try.
      if (event.object.kind === SETTINGS.kind) {
        for (const [key, { advice }] of this.#memories) this.#memories.set(key, { advice });
      }
      return true;
    }
    const matters =
      event.kind === "service"
        ? changesRoutes(event.object, event.action === "update" ? event.previous : undefined)
        : [...(this.#sources?.values() ?? [])].some(({ kind }) => kind === "secret");
    if (matters) this.#sources = undefined;
    return matters;
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }

  #planSoon(): void {
    if (!this.#endWatch) return;
    this.#planning ??= setTimeout(
      () => {
        this.#planning = undefined;
        this.#plan();
      },
      (this.#sources?.size ?? 0) * PLAN_DELAY_MS_PER_HOST,
    );
  }

  #plan(): void {
    const lost = this.#options.store.view(lostRecords);
    const times = lost.length > 0 ? [this.#removeLost(lost)] : this.#startDue();
    const wakeMs = Math.min(...times.filter((ms) => ms !== undefined));
    this.#timer.set(Number.isFinite(wakeMs) ? wakeMs : undefined);
  }

  /** @returns the times at which more is due */
  #startDue(): readonly (number | undefined)[] {
    const { store } = this.#options;
    const [cluster, hosts] = store.view((read) => [this.#cluster(read), this.#hosts(read)] as const);
    const needed = new Set(
      cluster.settings.isEnabled ? [...hosts.values()].map(({ record }) => record?.order?.txtId) : [],
    );
    // The records that a rehearsal knows are production's.
    const stale = store
      .view((read) => (cluster.isRehearsal ? [] : TXT_RECORDS.all(read)))
      .filter(({ id }) => !needed.has(id));
    const others = new Set([CONTACT, REMOVAL, ...stale.map(({ id }) => id)]);
    const isUnwanted = (key: string) => !hosts.has(key) && !others.has(key);
    this.#running.abort(isUnwanted);
    for (const key of this.#memories.keys()) if (isUnwanted(key)) this.#memories.delete(key);
    const jobs = this.#jobsFor(cluster.settings);
    const planned = [...hosts].map(([key, facts]) => ({ key, facts, ...planHost(facts, cluster) }));
    // The host that has waited longest goes first, so that hosts that fail again and again cannot take all the room.
    planned.sort((a, b) => (a.facts.memory.localFailure?.retryMs ?? 0) - (b.facts.memory.localFailure?.retryMs ?? 0));
    for (const { key, facts, action } of planned) if (jobs && action) this.#startHost(key, action, facts, jobs);
    const mayTest = planned.some(
      ({ action, facts }) => action === "test" || action === "order" || facts.memory.localFailure,
    );
    if (!mayTest) jobs?.dropProbe();
    const unused = store.view((read) => CERTIFICATES.all(read)).filter((record) => !hosts.has(keyOf(record)));
    return [
      ...planned.map(({ wakeMs }) => wakeMs),
      ...stale.map((txt) =>
        this.#startAt(0, txt.id, "clean", (signal) => removeTxt({ ...this.#outside(), signal }, txt)),
      ),
      this.#keepContact(cluster, jobs),
      this.#remove(unused, cluster),
    ];
  }

  /** Returns the options with the defaults for reaching other hosts. */
  #outside(): LeaderCertificatesOptions & Pick<HostJobsOptions, "lookUp" | "httpPort" | "dnsPort"> {
    const { lookUp = lookUpIn(), httpPort = 80, dnsPort = 53 } = this.#options;
    return { ...this.#options, lookUp, httpPort, dnsPort };
  }

  #startHost(key: string, action: Action, facts: HostFacts, jobs: HostJobs): void {
    const { store, log } = this.#options;
    this.#running.start(key, action, async (signal) => {
      const localFailure = await this.#attempt(key, signal, () => jobs.run(action, facts, signal));
      if (localFailure?.count !== FAILURES_BEFORE_EVENT) return;
      void recordEvent(store, () => failedEvent(facts.host, localFailure.problem!.text), log);
    });
  }

  /** @returns when to look again */
  #keepContact(cluster: ClusterFacts, jobs: HostJobs | undefined): number | undefined {
    const dueMs = contactDueMs(cluster);
    if (!jobs || dueMs === undefined) return undefined;
    return this.#startAt(dueMs, CONTACT, "contact", () => jobs.updateContact());
  }

  /** @returns when to look again */
  #remove(unused: readonly CertificateRecord[], { nowMs }: ClusterFacts): number | undefined {
    const { removed, wakeMs } = planRemovals(unused, nowMs);
    if (removed.length === 0) return wakeMs;
    return this.#startAt(0, REMOVAL, "remove", (signal) =>
      this.#options.store.batch(removed, (tx, record) => {
        const key = keyOf(record);
        if (!signal.aborted && CERTIFICATES.get(tx, key) === record) CERTIFICATES.remove(tx, key);
      }),
    );
  }

  /** @returns when to look again */
  #removeLost(ids: readonly string[]): number | undefined {
    const { store, log } = this.#options;
    return this.#startAt(0, REMOVAL, "remove", async () => {
      await store.batch(ids, (tx, id) => tx.get("resource", id) && tx.remove("resource", id));
      log(
        "certificates: the key that encrypts the HTTPS certificates' private keys is lost, so all certificates and the private CA are created again; clients that trust the old private CA will need the new one",
        "warning",
      );
    });
  }

  /** Starts a job that belongs to no host. @returns the time, if it has not come yet */
  #startAt(dueMs: number, key: string, kind: JobKind, run: (signal: AbortSignal) => Promise<void>): number | undefined {
    const startMs = Math.max(dueMs, this.#memories.get(key)?.localFailure?.retryMs ?? 0);
    if (startMs > this.#options.clock.now()) return startMs;
    this.#running.start(key, kind, async (signal) => {
      await this.#attempt(key, signal, () => run(signal).then(() => ({})));
    });
    return undefined;
  }

  /** Runs a job, and remembers its outcome. It never rejects. @returns the local failure, if there was one */
  async #attempt(key: string, signal: AbortSignal, run: () => Promise<Memory>): Promise<AuthorityFailure | undefined> {
    try {
      this.#memories.set(key, await run());
      return undefined;
    } catch (error) {
      if (signal.aborted) return undefined;
      const memory = this.#memories.get(key);
      const localFailure = nextLocalFailure(memory?.localFailure, this.#problemOf(error), this.#options.clock.now());
      this.#memories.set(key, { ...memory, localFailure });
      return localFailure;
    }
  }

  #problemOf(error: unknown): CertificateProblem {
    if (error instanceof LocalFailure) return error.problem;
    if (!isTermOver(error)) this.#options.log(`certificates: ${stackOf(error)}`, "warning");
    return problemOf(Cause.CERTIFICATE_OTHER, `the leader has failed: ${(error as Error).message}`, "see its log");
  }

  /** Returns the jobs for the present CA, and ends those of another. @returns undefined while the ingress is off */
  #jobsFor(settings: IngressSettings): HostJobs | undefined {
    const directory = directoryOf(settings);
    const rootsPem = settings.acmeRoots;
    const present = this.#jobs?.options;
    if (!settings.isEnabled || present?.directory !== directory || present.rootsPem !== rootsPem) this.#closeJobs();
    if (!settings.isEnabled) return undefined;
    const { store, nodeId } = this.#options;
    const version = store.view((read) => read.get("node", nodeId))?.description?.engine?.engineVersion ?? "";
    const onProbe = () => this.#notify();
    this.#jobs ??= new HostJobs({ ...this.#outside(), directory, rootsPem, version, onProbe });
    return this.#jobs;
  }

  #closeJobs(): void {
    if (this.#jobs || !this.#endWatch) this.#running.abort(() => true);
    this.#jobs?.close();
    this.#jobs = undefined;
  }

  #cluster(read: StoreReader): ClusterFacts {
    const settings = ingressSettings(read);
    const account = ACCOUNTS.get(read, authorityKey(directoryOf(settings)));
    return { settings, account, isRehearsal: isRehearsal(read), nowMs: this.#options.clock.now() };
  }

  /** Returns the names for which the cluster obtains certificates, by the keys of their records. */
  #hosts(read: StoreReader): ReadonlyMap<string, HostFacts> {
    const settings = ingressSettings(read);
    const hosts = new Map<string, HostFacts>();
    for (const [host, source] of this.#sourcesOf(read)) {
      const subject = subjectOf(host, source, settings);
      if (!subject) continue;
      const key = keyOf(subject);
      const record = CERTIFICATES.get(read, key);
      const memory = this.#memories.get(key) ?? {};
      hosts.set(key, { ...subject, record, memory, served: this.#served.get(host) });
    }
    return hosts;
  }

  #sourcesOf(read: StoreReader): ReadonlyMap<string, CertificateSource> {
    if (!this.#sources || !this.#endWatch) this.#sources = routeTable(read).sources;
    return this.#sources;
  }

  #chooseServed(read: StoreReader): ReadonlyMap<string, ServedCertificate> {
    this.#served = servedHosts(read, this.#sourcesOf(read), this.#served, this.#options.clock.now());
    return this.#served;
  }
}
