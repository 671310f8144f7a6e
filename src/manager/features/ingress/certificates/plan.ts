/** Decides what is due for a host's certificate, and which records are of no more use. The module is pure. */
import type {
  AcmeAccount,
  AuthorityFailure,
  CertificateRecord,
  ObtainedCertificate,
} from "../../../../api/generated/tswarm/v1/certificates.js";
import {
  CertificateCause as Cause,
  type CertificateProblem,
  type IngressSettings,
} from "../../../../api/generated/tswarm/v1/ingress.js";
import { isLetsEncrypt, isPublicName } from "../../../../model/ingress/acme-directory.js";
import { contactRefusal } from "../../../../model/ingress/email-address.js";
import { HTTP_CERTIFICATE_LABEL } from "../../../../model/ingress/http-routes.js";
import { isByDns, wildcardProblem } from "./dns-domains.js";
import { countedUntilMs, DAY_MS, HOUR_MS, MINUTE_MS, rateLimitWaits, type Wait } from "./limits.js";
import { problemOf } from "./problems.js";
import { PRIVATE, type Subject } from "./records.js";

/** What the CA has said about the renewal of a certificate. */
export interface Advice {
  /** Tells which certificate it is about. */
  readonly obtainedMs: number;
  readonly suggestedMs: number | undefined;
  /** When to ask again. */
  readonly askMs: number;
}

/** What only the present leader knows of a host. A new leader finds it out again at no cost. */
export interface Memory {
  /** The last failure that the CA has not seen. */
  readonly localFailure?: AuthorityFailure | undefined;
  /** When the URL last passed its test. */
  readonly testedMs?: number | undefined;
  readonly advice?: Advice | undefined;
}

export interface HostFacts extends Subject {
  readonly record: CertificateRecord | undefined;
  readonly memory: Memory;
  /** The certificate that is served meanwhile, which may be from another source. */
  readonly served?: Pick<ObtainedCertificate, "notBeforeMs" | "notAfterMs"> | undefined;
}

export interface ClusterFacts {
  readonly settings: IngressSettings;
  /** The account at the directory of the settings. */
  readonly account: AcmeAccount | undefined;
  /** Whether no CA and no DNS provider may be called. */
  readonly isRehearsal?: boolean;
  readonly nowMs: number;
}

/** Sign with the private CA, test the URL, make or continue an order, or ask the CA when to renew. */
export type Action = "sign" | "test" | "order" | "ask";

export interface HostPlan {
  readonly action?: Action;
  /** When something will be due, if nothing is now. */
  readonly wakeMs?: number;
  /** When the certificate is next to be obtained or renewed. */
  readonly attemptMs?: number;
  readonly problem?: CertificateProblem | undefined;
}

/** After this many tests, which take five minutes, their failure is not a passing one. */
export const STRICT_TESTS = 11;
const TEST_CAUSES: readonly (Cause | undefined)[] = [
  Cause.CERTIFICATE_NO_ADDRESS,
  Cause.CERTIFICATE_POINTS_ELSEWHERE,
  Cause.CERTIFICATE_PORT_CLOSED,
];
const TEST_VALID_MS = 5 * MINUTE_MS;
const MAX_UNUSED_RECORDS = 2000;
const OFF = problemOf(Cause.CERTIFICATE_NO_PROXY, "the HTTPS proxy is off", "run 'tsctl ingress enable'");
const OWN_ADDRESS = "give your own with 'tsctl ingress enable --email'";
const NO_CONTACT = problemOf(
  Cause.CERTIFICATE_OTHER,
  "the cluster has no email address for an ACME account",
  "to give one and accept the CA's terms of service, run 'tsctl ingress enable --email ADDRESS'",
);
const REHEARSED = problemOf(
  Cause.CERTIFICATE_OTHER,
  "a rehearsal orders no certificates",
  `set the label ${HTTP_CERTIFICATE_LABEL} to private`,
);

export function planHost(facts: HostFacts, cluster: ClusterFacts): HostPlan {
  const { host, authority, record, memory } = facts;
  const { settings, nowMs } = cluster;
  const obtained = record?.obtained;
  const advice = memory.advice?.obtainedMs === obtained?.obtainedMs ? memory.advice : undefined;
  const renewMs = obtained && !record.order ? renewalMs(obtained, advice?.suggestedMs) : 0;
  if (!settings.isEnabled) return renewMs > nowMs ? {} : { problem: OFF };
  if (cluster.isRehearsal && authority !== PRIVATE)
    return (obtained?.notAfterMs ?? 0) > nowMs ? {} : { problem: REHEARSED };
  if (isLetsEncrypt(authority) && !isPublicName(host)) return { problem: notPublic(host) };
  // Only whoever gives an address has accepted the CA's terms of service.
  if (authority !== PRIVATE && settings.email === "") return renewMs > nowMs ? {} : { problem: NO_CONTACT };
  const needsDns = authority !== PRIVATE && wildcardProblem(host, settings);
  if (needsDns) return { problem: needsDns };
  if (renewMs > nowMs) {
    const askMs = authority === PRIVATE ? renewMs : Math.max(advice?.askMs ?? 0, memory.localFailure?.retryMs ?? 0);
    return { attemptMs: renewMs, ...(askMs <= nowMs ? { action: "ask" } : { wakeMs: Math.min(askMs, renewMs) }) };
  }
  // An account that exists works whatever the address is.
  const refusal = !cluster.account?.url && contactRefusal({ email: settings.email, acmeDirectory: authority });
  if (refusal) return { problem: problemOf(Cause.CERTIFICATE_REFUSED, refusal, OWN_ADDRESS) };
  const { problem, retryMs = 0 } = lastWait(facts, cluster) ?? {};
  if (retryMs > nowMs) return { wakeMs: retryMs, attemptMs: retryMs, problem };
  const canOrder = record?.order !== undefined || !needsTest(facts, settings, nowMs);
  return { action: authority === PRIVATE ? "sign" : canOrder ? "order" : "test", attemptMs: nowMs, problem };
}

export function needsTest(facts: HostFacts, settings: IngressSettings, nowMs: number): boolean {
  if (settings.skipsUrlTest || isByDns(facts.host, settings) || ordersUntested(facts, nowMs)) return false;
  const { testedMs } = facts.memory;
  return testedMs === undefined || nowMs - testedMs > TEST_VALID_MS;
}

/**
 * Whether the CA is asked although the test fails: it may reach what the leader cannot, and a certificate is about to be lost. That is tried
 * daily, and more often around the expiry, up to once an hour.
 */
export function ordersUntested({ record, memory: { localFailure }, served }: HostFacts, nowMs: number): boolean {
  const certificate = record?.obtained ?? served;
  if (!certificate || !localFailure || !TEST_CAUSES.includes(localFailure.problem?.cause)) return false;
  const leftMs = certificate.notAfterMs - nowMs;
  const isLate = leftMs < (certificate.notAfterMs - certificate.notBeforeMs) / 4;
  if (!isLate && !(record?.obtained && localFailure.count > STRICT_TESTS)) return false;
  const restMs = Math.min(DAY_MS, Math.max(HOUR_MS, Math.abs(leftMs) / 8));
  return !record?.failure || nowMs >= record.failure.retryMs + restMs;
}

/** Returns when a certificate is renewed: at two thirds of its lifetime, or earlier when the CA suggests it. */
export function renewalMs({ notBeforeMs, notAfterMs, obtainedMs }: ObtainedCertificate, suggestedMs?: number): number {
  const usualMs = notBeforeMs + ((notAfterMs - notBeforeMs) * 2) / 3;
  // A CA that backdates much, or calls every certificate due, must not make the leader order without pause.
  const earliestMs = obtainedMs + Math.min(HOUR_MS, (notAfterMs - obtainedMs) / 10);
  return Math.max(earliestMs, Math.min(usualMs, suggestedMs ?? usualMs));
}

/** Returns when to tell the CA of another email address; undefined when it has the present one. */
export function contactDueMs({ settings, account, isRehearsal }: ClusterFacts): number | undefined {
  if (!settings.isEnabled || isRehearsal || !account?.url || account.email === settings.email) return undefined;
  if (settings.email === "") return undefined;
  return accountFailure(account, settings)?.retryMs ?? 0;
}

/**
 * Chooses among the records that no route uses. Each is kept while a route that returns would be spared an order, or has to wait.
 * @returns the records to remove, and when the next one is due
 */
export function planRemovals(
  unused: readonly CertificateRecord[],
  nowMs: number,
): { readonly removed: readonly CertificateRecord[]; readonly wakeMs: number | undefined } {
  const sorted = unused.toSorted((a, b) => keptUntilMs(b) - keptUntilMs(a));
  const kept = sorted.filter((record) => keptUntilMs(record) > nowMs).slice(0, MAX_UNUSED_RECORDS);
  const next = kept.at(-1);
  return { removed: sorted.slice(kept.length), wakeMs: next && keptUntilMs(next) };
}

function keptUntilMs({ authority, obtained, order, failure, finalizedMs }: CertificateRecord): number {
  return Math.max(
    obtained?.notAfterMs ?? 0,
    order ? order.startedMs + DAY_MS : 0,
    failure ? failure.retryMs + HOUR_MS : 0,
    isLetsEncrypt(authority) ? countedUntilMs(finalizedMs) : 0,
  );
}

/** Returns the wait that ends last. It is also the latest news when all have ended. */
function lastWait(
  { authority, record, memory }: HostFacts,
  { settings, account, nowMs }: ClusterFacts,
): Wait | undefined {
  const isLimited = isLetsEncrypt(authority) && !record?.order;
  const waits = [
    memory.localFailure,
    record?.failure,
    authority !== PRIVATE && account?.url === "" ? accountFailure(account, settings) : undefined,
    ...(isLimited ? rateLimitWaits(account?.orderedMs ?? [], record?.finalizedMs ?? [], nowMs) : []),
  ];
  return waits.filter((wait) => wait !== undefined).sort((a, b) => b.retryMs - a.retryMs)[0];
}

/** The CA may well take another address than the one that it has refused. */
export function accountFailure(account: AcmeAccount, { email }: IngressSettings): AuthorityFailure | undefined {
  return account.failedEmail === email ? account.failure : undefined;
}

function notPublic(host: string): CertificateProblem {
  const remedy = `set the label ${HTTP_CERTIFICATE_LABEL} to private for a certificate from the cluster's private CA, or to secret:NAME for your own certificate in a secret`;
  return problemOf(
    Cause.CERTIFICATE_REFUSED,
    `${host} is not a public name, so Let's Encrypt cannot certify it`,
    remedy,
  );
}
