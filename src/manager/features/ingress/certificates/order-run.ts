/**
 * Takes one order to its end, from wherever an earlier leader has left it. The CA's view of the order says which step is next, and what a step needs
 * is committed before the CA hears of it. So a leader that was deposed, and can commit nothing, starts no step that its successor does not know.
 */

import type { CertificateOrder, CertificateRecord } from "../../../../api/generated/tswarm/v1/certificates.js";
import type { ProxyChallenge } from "../../../../api/generated/tswarm/v1/ingress.js";
import { utcText } from "../../../../api/time.js";
import { exponentialBackoffMs } from "../../../../async/exponential-backoff.js";
import { CertificateError } from "../../../../security/pki/certificate-error.js";
import { newPrivateKey } from "../../../../security/pki/new-key.js";
import { readServerBundle, type ServerBundle } from "../../../../security/pki/server-bundle.js";
import { BACKDATE_MS } from "../../../../security/pki/sign-certificate.js";
import type { Transaction } from "../../../../store/transaction.js";
import type { Account, AcmeClient } from "../acme/acme-client.js";
import { AcmeError, type Authorization, type ChallengeType, type Order } from "../acme/answers.js";
import { keyAuthorization } from "../acme/signing.js";
import { EARLY, refusalProblem } from "./ca-problems.js";
import { failedEvent, obtainedEvent } from "./events.js";
import { commit, type Job, pause } from "./job.js";
import { DAY_MS, MINUTE_MS, nextFailure, withFinalization, withOrder } from "./limits.js";
import { obtainedOf } from "./obtained.js";
import { type RecordTarget, withRecordTarget } from "./record-target.js";
import { CERTIFICATES, changeAccount, changeRecord, keyOf, type Subject } from "./records.js";
import { sealKey, unsealKey } from "./sealed-keys.js";

export interface OrderOptions {
  readonly job: Job;
  readonly subject: Subject;
  readonly client: AcmeClient;
  readonly account: Account;
  readonly challengeType: ChallengeType;
  /** For the advice after a failed validation. */
  readonly target: RecordTarget;
  /** Whether the URL test has failed. A failure is then expected, and must not lengthen the wait of an order whose test passes. */
  readonly isUntested: boolean;
  /** Resolves when the CA would find the answer. One for HTTP-01 is stored by then. @throws LocalFailure */
  readonly untilReachable: (challenge: ProxyChallenge) => Promise<void>;
}

/** The type of the error for an order that has ended without one. */
const LAPSED = "lapsed";
const POLLS = { firstMs: 100, maxMs: 5000 };
/** After this time an order makes room for others, and is continued later. */
const RUN_MS = 3 * MINUTE_MS;
/** Let's Encrypt reads from replicas of its database, which may not have an order, an authorization or a certificate yet. */
const NOT_FOUND_WAITS_MS: readonly number[] = [100, 1000, 3000];

export class OrderRun {
  readonly #options: OrderOptions;
  readonly #job: Job;
  #endMs: number;
  #polls = 0;
  /** Whether the order is known to give no certificate. */
  #isVoid = false;
  /** Why a validation has failed that the CA says it will repeat. */
  #validationError: AcmeError | undefined;
  /** The requests that this run has made, and does not repeat while the CA is slow to show their effect. */
  readonly #done = new Set<"order" | "validate" | "finalize">();

  constructor(options: OrderOptions) {
    this.#options = options;
    this.#job = options.job;
    this.#endMs = options.job.clock.now() + RUN_MS;
  }

  /**
   * Stores the certificate, or the CA's refusal. It drops an order that has lapsed, so that the plan starts another.
   * @throws LocalFailure or NoAnswerError, after which the order can be continued
   */
  async run(): Promise<void> {
    try {
      if (!this.#record()?.order) await this.#begin();
      for (let waitMs = await this.#step(); waitMs !== undefined; waitMs = await this.#step()) await this.#wait(waitMs);
    } catch (error) {
      if (!(error instanceof AcmeError)) throw error;
      await this.#fail(error);
    }
  }

  async #begin(): Promise<void> {
    const { client, account, subject } = this.#options;
    const url = await client.newOrder(account, subject.host, this.#record()?.obtained?.chain, this.#job.signal);
    this.#done.add("order");
    const key = newPrivateKey();
    const startedMs = this.#job.clock.now();
    await commit(this.#job, (tx) => {
      const order = { url, sealedKey: sealKey(tx, key), startedMs, challenge: undefined, isFinalized: false };
      changeRecord(tx, subject, () => ({ order }));
      changeAccount(tx, subject.authority, ({ orderedMs }) => ({ orderedMs: withOrder(orderedMs, startedMs) }));
    });
  }

  /** @returns how long the CA wants to be left alone before the next step; undefined at the end */
  async #step(): Promise<number | undefined> {
    const order = await this.#readOrder();
    this.#validationError = undefined;
    if (order.certificate !== undefined) {
      await this.#collect(order.certificate);
      return undefined;
    }
    if (order.status === "pending") return (await this.#authorize(order)) ?? order.retryAfterMs ?? 0;
    if (order.status === "ready") return (await this.#finalize(order)) ?? 0;
    if (order.status === "processing") return order.retryAfterMs ?? 0;
    this.#isVoid = true;
    const { error } = await this.#readAuthorization(order);
    throw error ?? order.error ?? new AcmeError(`the order is ${order.status}`, { type: LAPSED });
  }

  async #authorize(order: Order): Promise<number | undefined> {
    const { client, account, challengeType, untilReachable } = this.#options;
    const { status, challenge, error, retryAfterMs } = await this.#readAuthorization(order);
    if (status === "valid") return undefined;
    // step-ca leaves a challenge pending after a failure, and does not try it again by itself.
    const hasFailed = error && challenge?.status === "pending" && this.#done.has("validate");
    if (hasFailed || (status !== "pending" && status !== "processing")) {
      this.#isVoid = true;
      throw error ?? new AcmeError(`the authorization is ${status}`, { type: LAPSED });
    }
    if (!challenge) throw new AcmeError(`it offers no ${challengeType} challenge`, { type: "rejectedIdentifier" });
    this.#validationError = challenge.status === "processing" ? error : undefined;
    if (status !== "pending" || challenge.status !== "pending" || this.#done.has("validate")) return retryAfterMs;
    const { token } = challenge;
    const answer = keyAuthorization(token, account.key);
    if (challengeType === "http-01")
      await commit(this.#job, (tx) => this.#changeOrder(tx, { challenge: { token, answer } }));
    await untilReachable({ token, answer });
    this.#endMs = this.#job.clock.now() + RUN_MS;
    return this.#once("validate", () => client.validate(account, challenge.url, this.#job.signal));
  }

  async #finalize({ finalize: url, retryAfterMs }: Order): Promise<number | undefined> {
    if (this.#done.has("finalize")) return retryAfterMs;
    const { client, account, subject } = this.#options;
    const { sealedKey, isFinalized } = this.#order();
    await commit(this.#job, (tx) => {
      this.#changeOrder(tx, { challenge: undefined, txtId: undefined, isFinalized: true });
      if (isFinalized) return;
      const nowMs = this.#job.clock.now();
      changeRecord(tx, subject, ({ finalizedMs }) => ({ finalizedMs: withFinalization(finalizedMs, nowMs) }));
    });
    const key = this.#job.store.view((read) => unsealKey(read, sealedKey));
    return this.#once("finalize", () => client.finalize(account, url, { host: subject.host, key }, this.#job.signal));
  }

  /** Makes a request that the CA refuses when an earlier leader's has arrived just before it. */
  async #once(step: "validate" | "finalize", request: () => Promise<number | undefined>): Promise<number | undefined> {
    this.#done.add(step);
    this.#polls = 0;
    try {
      return await request();
    } catch (error) {
      if (!(error instanceof AcmeError) || error.isTemporary) throw error;
      // Let's Encrypt shows a challenge as pending while it validates it, and calls a second request a conflict.
      if (error.facts.status === 409 || (await this.#hasHappened(step))) return undefined;
      this.#isVoid = true;
      throw error;
    }
  }

  async #hasHappened(step: "validate" | "finalize"): Promise<boolean> {
    const order = await this.#readOrder();
    if (step === "finalize") return order.status === "processing" || order.status === "valid";
    return (await this.#readAuthorization(order)).challenge?.status !== "pending";
  }

  #readOrder(): Promise<Order> {
    const { client, account } = this.#options;
    return this.#read(() => client.order(account, this.#order().url, this.#job.signal));
  }

  #readAuthorization({ authorization: url }: Order): Promise<Authorization> {
    const { client, account, challengeType } = this.#options;
    return this.#read(() => client.authorization(account, url, challengeType, this.#job.signal));
  }

  async #read<T>(request: () => Promise<T>): Promise<T> {
    for (const waitMs of NOT_FOUND_WAITS_MS) {
      try {
        return await request();
      } catch (error) {
        if (!(error instanceof AcmeError) || error.facts.status !== 404) throw error;
      }
      await pause(this.#job, waitMs);
    }
    return request();
  }

  async #collect(url: string): Promise<void> {
    const { client, account, subject } = this.#options;
    const { store, clock, signal } = this.#job;
    const chain = await this.#read(() => client.download(account, url, signal));
    const { sealedKey } = this.#order();
    const keyPem = store.view((read) => unsealKey(read, sealedKey)).export({ type: "pkcs8", format: "pem" });
    const obtained = obtainedOf(
      checkedBundle(`${chain}\n${keyPem}`, subject.host, clock.now()),
      sealedKey,
      clock.now(),
    );
    const change = () => ({ obtained, order: undefined, failure: undefined });
    const event = obtainedEvent(subject.host, obtained, this.#record());
    await commit(this.#job, (tx) => changeRecord(tx, subject, change), event);
  }

  async #wait(askedMs: number): Promise<void> {
    const waitMs = Math.max(askedMs, exponentialBackoffMs(POLLS, this.#polls++));
    if (this.#job.clock.now() + waitMs > this.#endMs) {
      throw (
        this.#validationError ??
        new AcmeError("it has not completed the order yet", { status: 503, retryAfterMs: askedMs })
      );
    }
    await pause(this.#job, waitMs);
  }

  async #fail(error: AcmeError): Promise<void> {
    const { subject, challengeType, isUntested } = this.#options;
    const { type, status, retryAfterMs } = error.facts;
    const nowMs = this.#job.clock.now();
    const record = this.#record();
    const isForgotten = type === "accountDoesNotExist";
    // A CA that has lost its data, or an order that has expired, says nothing about the name. Only the first time counts as no failure, so that it cannot loop.
    const hasLapsed = isForgotten || (!this.#done.has("order") && record?.order && (type === LAPSED || status === 404));
    const isFirstLapse = hasLapsed && !record?.failure;
    const problem = withRecordTarget(refusalProblem(error, challengeType), this.#options.target);
    // Another order would give another certificate that the leader's clock refuses, and use up the week's.
    const canGoOn = !this.#isVoid && (error.isTemporary || type === EARLY);
    const change = ({ order, failure, finalizedMs }: CertificateRecord) => ({
      order: order && canGoOn && nowMs < order.startedMs + DAY_MS ? order : undefined,
      // Only certificates count against the limit. Otherwise an hour in which the CA cannot sign would hold the name for a week.
      finalizedMs: this.#isVoid && order?.isFinalized ? finalizedMs.slice(0, -1) : finalizedMs,
      failure: isFirstLapse
        ? { problem: undefined, count: 0, retryMs: nowMs }
        : nextFailure(isUntested ? undefined : failure, problem, nowMs, retryAfterMs),
    });
    const write = (tx: Transaction) => {
      changeRecord(tx, subject, change);
      if (isForgotten) changeAccount(tx, subject.authority, () => ({ url: "" }));
    };
    await commit(this.#job, write, isFirstLapse ? undefined : failedEvent(subject.host, problem.text));
  }

  #changeOrder(tx: Transaction, change: Partial<CertificateOrder>): void {
    changeRecord(tx, this.#options.subject, ({ order }) => ({ order: { ...order!, ...change } }));
  }

  #record(): CertificateRecord | undefined {
    return this.#job.store.view((read) => CERTIFICATES.get(read, keyOf(this.#options.subject)));
  }

  #order(): CertificateOrder {
    this.#job.signal.throwIfAborted();
    return this.#record()!.order!;
  }
}

/** Checks that the CA has sent a current certificate for the name and the key. @throws AcmeError */
export function checkedBundle(pem: string, host: string, nowMs: number): ServerBundle {
  const unusable = (why: string) => new AcmeError(`the certificate that it has sent ${why}`);
  let bundle: ServerBundle;
  try {
    bundle = readServerBundle(Buffer.from(pem));
  } catch (error) {
    const fault = error instanceof CertificateError ? error.fault : "malformed";
    throw unusable(fault === "key-mismatch" ? "is for another key" : `cannot be served (${fault})`);
  }
  if (!bundle.names.includes(host)) throw unusable("is for another name");
  if (!(nowMs < bundle.notAfterMs)) throw unusable("has already expired according to the leader's clock");
  if (!(bundle.notBeforeMs <= nowMs + BACKDATE_MS)) {
    const text = `the new certificate is valid from ${utcText(bundle.notBeforeMs)}, which is in the future according to the leader's clock`;
    throw new AcmeError(text, { type: EARLY });
  }
  return bundle;
}
