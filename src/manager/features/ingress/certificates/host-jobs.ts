/** Carries out the actions of the plan, for as long as the settings name one CA. */

import { randomBytes } from "node:crypto";
import { CertificateCause as Cause, type ProxyChallenge } from "../../../../api/generated/tswarm/v1/ingress.js";
import type { LookUp } from "../../../../http/look-up.js";
import { NoAnswerError } from "../../../../http/timed-request.js";
import { isLetsEncrypt } from "../../../../model/ingress/acme-directory.js";
import { AcmeClient } from "../acme/acme-client.js";
import { txtValue } from "../acme/signing.js";
import type { Proxies } from "../contract.js";
import { ingressSettings } from "../settings.js";
import { AccountRegistrar } from "./account.js";
import { unreachableProblem } from "./ca-problems.js";
import { testUrl } from "./challenge-url.js";
import { publishTxt } from "./dns-challenge.js";
import { isByDns } from "./dns-domains.js";
import { type Job, LocalFailure } from "./job.js";
import { OrderRun } from "./order-run.js";
import { type Action, type HostFacts, type Memory, needsTest, ordersUntested, STRICT_TESTS } from "./plan.js";
import { signPrivately } from "./private-ca.js";
import { problemOf } from "./problems.js";
import { type RecordTarget, recordTarget } from "./record-target.js";
import { askAdvice } from "./renewal-advice.js";

export interface HostJobsOptions extends Omit<Job, "signal"> {
  readonly directory: string;
  readonly rootsPem: string;
  readonly version: string;
  readonly proxies: Proxies;
  readonly lookUp: LookUp;
  readonly httpPort: number;
  readonly dnsPort: number;
  /** Tells the proxies that {@link HostJobs.probe} has changed. */
  readonly onProbe: () => void;
}

const NO_PROXY = problemOf(
  Cause.CERTIFICATE_NO_PROXY,
  "no HTTPS proxy is running to answer the CA's challenge",
  "see the state of the nodes in 'tsctl ingress inspect --pretty'",
);

export class HostJobs {
  readonly options: HostJobsOptions;
  readonly #ended = new AbortController();
  readonly #accounts: AccountRegistrar;
  #probe: ProxyChallenge | undefined;

  constructor(options: HostJobsOptions) {
    this.options = options;
    this.#accounts = new AccountRegistrar(new AcmeClient(options), this.#jobWith(this.#ended.signal));
  }

  /** The challenge of the URL test. It stays the same from one test to the next, so that tests do not change the proxies. */
  get probe(): ProxyChallenge | undefined {
    return this.#probe;
  }

  /** Withdraws the probe, when no test is to come. */
  dropProbe(): void {
    if (!this.#probe) return;
    this.#probe = undefined;
    this.options.onProbe();
  }

  /** @returns what there is to remember of the host @throws LocalFailure */
  async run(action: Action, facts: HostFacts, signal: AbortSignal): Promise<Memory> {
    const job = this.#jobWith(signal);
    const { advice, testedMs } = facts.memory;
    switch (action) {
      case "sign":
        await signPrivately(job, facts.host);
        return {};
      case "test":
        await this.#test(job, facts);
        return { advice, testedMs: job.clock.now() };
      case "order":
        await this.#reaching(() => this.#order(job, facts));
        return { advice };
      case "ask":
        return { testedMs, advice: await askAdvice(job, this.#accounts.client, facts.record!.obtained!, advice) };
    }
  }

  /** @throws LocalFailure */
  updateContact(): Promise<void> {
    return this.#reaching(() => this.#accounts.updateContact());
  }

  close(): void {
    this.#ended.abort();
    this.#accounts.client.close();
    this.dropProbe();
  }

  async #order(job: Job, facts: HostFacts): Promise<void> {
    const { host, authority } = facts;
    const account = await this.#accounts.account(host);
    if (!account) return;
    const subject = { host, authority };
    const settings = job.store.view(ingressSettings);
    const challengeType = isByDns(host, settings) ? "dns-01" : "http-01";
    const { lookUp, dnsPort } = this.options;
    const untilReachable = async ({ token, answer }: ProxyChallenge) => {
      if (challengeType === "dns-01") return publishTxt({ ...job, lookUp, dnsPort }, subject, txtValue(answer));
      await this.#untilAnswered(token, job.signal);
      // An order of an earlier leader is continued without a test, in case it needs no challenge any more.
      if (needsTest(facts, settings, job.clock.now())) await this.#test(job, facts);
    };
    const isUntested = ordersUntested(facts, job.clock.now());
    const { client } = this.#accounts;
    const target = this.#recordTarget();
    await new OrderRun({ job, subject, client, account, challengeType, target, isUntested, untilReachable }).run();
  }

  async #test({ signal }: Job, { host, memory }: HostFacts): Promise<void> {
    const { proxies, lookUp, httpPort, onProbe } = this.options;
    if (!this.#probe) {
      const token = randomBytes(32).toString("base64url");
      const secret = randomBytes(32).toString("base64url");
      this.#probe = { token, answer: `${token}.${secret}` };
      onProbe();
    }
    const probe = this.#probe;
    await this.#untilAnswered(probe.token, signal);
    const isLenient = (memory.localFailure?.count ?? 0) >= STRICT_TESTS;
    const test = { host, probe, proxies: proxies.nodes(), target: this.#recordTarget(), isLenient };
    const problem = await testUrl({ ...test, lookUp, httpPort, signal });
    if (problem) throw new LocalFailure(problem);
  }

  #recordTarget(): RecordTarget {
    return recordTarget(this.options.proxies.nodes(), isLetsEncrypt(this.options.directory));
  }

  async #untilAnswered(token: string, signal: AbortSignal): Promise<void> {
    if ((await this.options.proxies.untilAnswered(token, signal)) === 0) throw new LocalFailure(NO_PROXY);
  }

  async #reaching(calls: () => Promise<void>): Promise<void> {
    try {
      await calls();
    } catch (error) {
      throw error instanceof NoAnswerError
        ? new LocalFailure(unreachableProblem(error, this.options.directory))
        : error;
    }
  }

  #jobWith(signal: AbortSignal): Job {
    const { store, clock, log } = this.options;
    return { store, clock, log, signal };
  }
}
