/** Keeps a node's certificate valid. */
import type { TimerClock } from "../../async/clock.js";
import { DeadlineTimer } from "../../async/deadline-timer.js";
import { abortable } from "../../async/timeout.js";
import { checkChain } from "../pki/chain.js";
import { makeCsr, requestForKey } from "../pki/csr.js";
import { roleOfOrganizationalUnit } from "../pki/distinguished-name.js";
import { parseCertificatePem } from "../pki/parse-certificate.js";
import { acceptCertificate, type CertificateAnswer } from "./accept-certificate.js";
import type { CertificateStore } from "./certificate-store.js";
import type { NodeCertificate } from "./node-certificate.js";
import { nextRenewal, retryDelay } from "./renewal-times.js";

export interface CertificateRenewerOptions {
  readonly store: Pick<CertificateStore, "save" | "saveRoots">;
  /** The certificate that the store holds. */
  readonly certificate: NodeCertificate;
  /** Requests a certificate for the same node and role from a manager. The signal is aborted when the answer is no longer needed. */
  readonly request: (csrPem: string, signal: AbortSignal) => Promise<CertificateAnswer>;
  /** Returns the key to request a certificate for; when absent, each attempt has a new one. */
  readonly nextKey?: () => Promise<string>;
  /** Checks a new certificate further before it replaces the present one. @throws Error, which fails the attempt */
  readonly check?: (certificate: NodeCertificate) => Promise<void>;
  /** Accepts a certificate of another role than the present one. */
  readonly acceptsEitherRole?: boolean;
  readonly clock: TimerClock;
  /** Returns a random number in [0, 1). */
  readonly random: () => number;
  /** Called when an attempt has failed. The next one follows after `retryInMs`. */
  readonly onFailure?: (error: unknown, retryInMs: number) => void;
}

/** The time limit of an attempt. It is longer than a manager takes to sign, with an external authority and a change of leaders. */
const MAX_ATTEMPT_MS = 120_000;
/**
 * After a failure managers are not asked more often than this, even when a renewal is requested over and over. It equals the shortest regular
 * backoff.
 */
const MIN_RETRY_MS = 2_500;
/**
 * The shortest time between two renewals. A new certificate may be close to its end already, as when its root is, and must not be renewed
 * over and over.
 */
const MIN_GAP_MS = 60_000;

/** Renews a certificate, with one attempt at a time. It does nothing before {@link start}, and nothing more after {@link stop}. */
export class CertificateRenewer {
  readonly #options: CertificateRenewerOptions;
  readonly #listeners = new Set<(certificate: NodeCertificate) => void>();
  #current: NodeCertificate;
  /** The newest roots that were received; they may not be on the disk yet. */
  #roots: string;
  #failures = 0;
  /** When the next attempt is due, by the wall clock. */
  #dueMs = Number.POSITIVE_INFINITY;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  readonly #timer: DeadlineTimer;
  #attempt: { readonly abort: AbortController; readonly done: Promise<void> } | undefined;
  #outcome: Outcome | undefined;
  /** Resolves when no roots are being written to the disk; never rejects. */
  #saved: Promise<unknown> = Promise.resolve();
  #isStopped = false;

  constructor(options: CertificateRenewerOptions) {
    this.#options = options;
    this.#current = options.certificate;
    this.#roots = options.certificate.rootPem;
    this.#timer = new DeadlineTimer(options.clock, () => this.#wait());
  }

  get current(): NodeCertificate {
    return this.#current;
  }

  /** When the next attempt is due, in milliseconds since 1970; in the past while an attempt is in progress. */
  get dueMs(): number {
    return this.#dueMs;
  }

  /** Calls the listener with each new certificate, and with one whose roots have changed, once it is stored. @returns a function that removes it */
  onChange(listener: (certificate: NodeCertificate) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  start(): void {
    this.#plan();
    this.#wait();
  }

  /**
   * Renews the certificate at once, because a manager asks for that or the host was found to need it. An attempt in progress counts.
   * @returns whether there is a new certificate; if not, {@link CertificateRenewerOptions.onFailure} was told why, and attempts continue
   */
  renewNow(): Promise<boolean> {
    if (this.#isStopped) return Promise.resolve(false);
    this.#outcome ??= outcome();
    const { promise } = this.#outcome;
    if (!this.#attempt) {
      this.#dueMs = Math.max(this.#options.clock.now(), this.#notBeforeMs);
      this.#wait();
    }
    return promise;
  }

  /**
   * Adopts the roots that the cluster trusts now, and does nothing when they are the present ones.
   * @throws CertificateFilesError when the certificate does not chain to them
   */
  async trust(rootPem: string): Promise<void> {
    const before = this.#roots;
    if (this.#isStopped || rootPem === before) return;
    this.#roots = rootPem;
    const saving = this.#options.store.saveRoots(rootPem);
    this.#saved = Promise.allSettled([this.#saved, saving]);
    try {
      await saving;
    } catch (error) {
      if (this.#roots === rootPem) this.#roots = before;
      throw error;
    }
    if (!this.#isStopped) this.#change({ ...this.#current, rootPem });
  }

  /** Stops the renewal. Resolves when writes to the store that have begun are complete. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer.stop();
    this.#attempt?.abort.abort(new Error("the renewal was stopped"));
    this.#settle(false);
    await this.#attempt?.done;
    await this.#saved;
  }

  #plan(): void {
    const { clock, random } = this.#options;
    const { notBeforeMs, notAfterMs } = parseCertificatePem(this.#current.certificatePem);
    const nowMs = clock.now();
    this.#dueMs = nowMs + nextRenewal({ notBeforeMs, notAfterMs, nowMs, random: random() });
  }

  #wait(): void {
    this.#timer.stop();
    if (this.#isStopped || this.#attempt) return;
    if (this.#dueMs <= this.#options.clock.now()) this.#begin();
    else this.#timer.set(this.#dueMs);
  }

  #begin(): void {
    const abort = new AbortController();
    this.#attempt = { abort, done: this.#run(abort) };
  }

  async #run(abort: AbortController): Promise<void> {
    const { clock } = this.#options;
    const cancelLimit = clock.after(MAX_ATTEMPT_MS, () =>
      abort.abort(new Error(`no response within ${MAX_ATTEMPT_MS / 1000} s`)),
    );
    let isRenewed = false;
    try {
      const before = this.#roots;
      const answered = await this.#renewed(abort.signal);
      // Roots that arrived meanwhile are newer than those in the answer.
      const roots = this.#roots;
      const certificate = roots !== before && chains(answered, roots) ? { ...answered, rootPem: roots } : answered;
      await this.#options.store.save(certificate);
      if (this.#roots === roots) this.#roots = certificate.rootPem;
      this.#failures = 0;
      isRenewed = true;
      this.#current = certificate;
    } catch (error) {
      if (!this.#isStopped) this.#failed(error);
    } finally {
      cancelLimit();
    }
    this.#attempt = undefined;
    if (isRenewed) {
      this.#plan();
      this.#dueMs = Math.max(this.#dueMs, clock.now() + MIN_GAP_MS);
    }
    this.#settle(isRenewed);
    this.#wait();
    if (isRenewed && !this.#isStopped) this.#change(this.#current);
  }

  async #renewed(signal: AbortSignal): Promise<NodeCertificate> {
    const { organization, organizationalUnit, commonName } = parseCertificatePem(this.#current.certificatePem).subject;
    const expected = {
      clusterId: organization,
      nodeId: commonName,
      role: this.#options.acceptsEitherRole ? undefined : roleOfOrganizationalUnit(organizationalUnit),
    };
    const { nextKey } = this.#options;
    const keyPem = nextKey ? await nextKey() : makeCsr().keyPem;
    const csrPem = requestForKey(keyPem);
    const answer = await abortable(this.#options.request(csrPem, signal), signal);
    const nowMs = this.#options.clock.now();
    const certificate = acceptCertificate({ keyPem, answer, expected, nowMs });
    await this.#options.check?.(certificate);
    return certificate;
  }

  #failed(error: unknown): void {
    const { clock, random, onFailure } = this.#options;
    this.#failures++;
    const delayMs = retryDelay(this.#failures, random());
    const nowMs = clock.now();
    this.#dueMs = nowMs + delayMs;
    this.#notBeforeMs = nowMs + MIN_RETRY_MS;
    onFailure?.(error, delayMs);
  }

  #change(certificate: NodeCertificate): void {
    this.#current = certificate;
    for (const listener of this.#listeners) listener(certificate);
  }

  #settle(isRenewed: boolean): void {
    this.#outcome?.resolve(isRenewed);
    this.#outcome = undefined;
  }
}

interface Outcome {
  readonly promise: Promise<boolean>;
  readonly resolve: (isRenewed: boolean) => void;
}

function outcome(): Outcome {
  let resolve: (isRenewed: boolean) => void = () => undefined;
  const promise = new Promise<boolean>((settle) => {
    resolve = settle;
  });
  return { promise, resolve };
}

function chains({ certificatePem }: NodeCertificate, rootPem: string): boolean {
  try {
    checkChain({ certificatePem, rootPem });
    return true;
  } catch {
    return false;
  }
}
