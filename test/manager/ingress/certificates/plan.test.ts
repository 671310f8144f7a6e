/** Tests what is due for a host, and the waits that keep a cluster within Let's Encrypt's limits. */
import test from "ava";
import {
  AcmeAccount,
  type AuthorityFailure,
  CertificateOrder,
  CertificateRecord,
  ObtainedCertificate,
} from "../../../../src/api/generated/tswarm/v1/certificates.js";
import {
  CertificateCause as Cause,
  DnsSettings,
  IngressSettings,
} from "../../../../src/api/generated/tswarm/v1/ingress.js";
import {
  DAY_MS,
  HOUR_MS,
  MINUTE_MS,
  nextFailure,
  nextLocalFailure,
  withOrder,
} from "../../../../src/manager/features/ingress/certificates/limits.js";
import {
  contactDueMs,
  type HostPlan,
  type Memory,
  planHost,
  planRemovals,
} from "../../../../src/manager/features/ingress/certificates/plan.js";
import { problemOf } from "../../../../src/manager/features/ingress/certificates/problems.js";
import { PRIVATE } from "../../../../src/manager/features/ingress/certificates/records.js";
import { LETS_ENCRYPT } from "../../../../src/model/ingress/acme-directory.js";

const NOW = 1000 * DAY_MS;
const OTHER_CA = "https://ca.internal/dir";
const EMAIL = "admin@shop.org";
const CLOSED = problemOf(Cause.CERTIFICATE_PORT_CLOSED, "closed");
const REFUSED = problemOf(Cause.CERTIFICATE_REFUSED, "refused");
const ORDER = CertificateOrder.create({ url: "order", startedMs: NOW });

/** Returns a certificate for 90 days of this age. */
function aged(days: number): ObtainedCertificate {
  const obtainedMs = NOW - days * DAY_MS;
  return ObtainedCertificate.create({ obtainedMs, notBeforeMs: obtainedMs, notAfterMs: obtainedMs + 90 * DAY_MS });
}

const failure = (inMs: number, problem = REFUSED): AuthorityFailure => ({ problem, count: 1, retryMs: NOW + inMs });
const advised = (days: number, suggestedMs?: number): Memory => ({
  advice: { obtainedMs: aged(days).obtainedMs, suggestedMs, askMs: NOW + HOUR_MS },
});

interface Facts {
  readonly host?: string;
  readonly authority?: string;
  readonly record?: Partial<CertificateRecord>;
  readonly memory?: Memory;
  readonly served?: ObtainedCertificate;
  readonly settings?: Partial<IngressSettings>;
  readonly account?: Partial<AcmeAccount>;
}

type Expected = Omit<HostPlan, "problem"> & { readonly cause?: Cause };

function clusterOf({ settings, account }: Facts) {
  return {
    settings: IngressSettings.create({ isEnabled: true, email: EMAIL, ...settings }),
    account: account && AcmeAccount.create(account),
    nowMs: NOW,
  };
}

const now = (action: HostPlan["action"], cause?: Cause): Expected => ({
  action: action!,
  attemptMs: NOW,
  ...(cause && { cause }),
});
const waits = (ms: number, cause: Cause): Expected => ({ wakeMs: NOW + ms, attemptMs: NOW + ms, cause });
const failing = (count: number, problem = CLOSED): Memory => ({ localFailure: { ...failure(-1, problem), count } });
const BY_DNS = { dns: DnsSettings.create({ domains: ["shop.org"] }) };
const EXAMPLE = { email: "me@example.com" };
const FIVE = [6, 5, 4, 3, 2].map((days) => NOW - days * DAY_MS);
const MANY = Array<number>(280).fill(NOW - HOUR_MS);

const PLANS: readonly (readonly [string, Facts, Expected])[] = [
  ["a new host is tested first", {}, now("test")],
  ["a stored example address is explained", { settings: EXAMPLE }, { cause: Cause.CERTIFICATE_REFUSED }],
  ["an example address does not stop an account", { settings: EXAMPLE, account: { url: "u" } }, now("test")],
  ["an example address does not stop the private CA", { settings: EXAMPLE, authority: PRIVATE }, now("sign")],
  ["the private CA needs no email address", { settings: { email: "" }, authority: PRIVATE }, now("sign")],
  ["no other CA is asked without an email address", { settings: { email: "" } }, { cause: Cause.CERTIFICATE_OTHER }],
  ["a tested host is ordered", { memory: { testedMs: NOW - 1000 } }, now("order")],
  ["an old test is repeated", { memory: { testedMs: NOW - HOUR_MS } }, now("test")],
  ["the test can be skipped", { settings: { skipsUrlTest: true } }, now("order")],
  ["an order is continued", { record: { order: ORDER } }, now("order")],
  ["an order that the CA has suggested is continued", { record: { order: ORDER, obtained: aged(1) } }, now("order")],
  [
    "nothing is ordered while the ingress is off",
    { settings: { isEnabled: false }, record: { order: ORDER } },
    { cause: Cause.CERTIFICATE_NO_PROXY },
  ],
  ["nor is the CA asked then", { settings: { isEnabled: false }, record: { obtained: aged(1) } }, {}],
  ...["db.internal", "nas.local", "wiki", "shop.example.com", "box.home.arpa"].map(
    (host) => [`Let's Encrypt is not asked for ${host}`, { host }, { cause: Cause.CERTIFICATE_REFUSED }] as const,
  ),
  ["a name that only resembles those is public", { host: "myexample.com" }, now("test")],
  ["another CA may take an internal name", { host: "db.internal", authority: OTHER_CA }, now("test")],
  ["the private CA signs at once", { host: "*.db.internal", authority: PRIVATE }, now("sign")],
  [
    "the private CA is asked for no advice",
    { authority: PRIVATE, record: { obtained: aged(59) } },
    { attemptMs: NOW + DAY_MS, wakeMs: NOW + DAY_MS },
  ],
  ["the private CA renews", { authority: PRIVATE, record: { obtained: aged(60) } }, now("sign")],
  [
    "a new leader asks when to renew",
    { record: { obtained: aged(10) } },
    { action: "ask", attemptMs: NOW + 50 * DAY_MS },
  ],
  [
    "it asks again when the CA says",
    { record: { obtained: aged(10) }, memory: advised(10) },
    { attemptMs: NOW + 50 * DAY_MS, wakeMs: NOW + HOUR_MS },
  ],
  ["two thirds are over", { record: { obtained: aged(60) }, memory: advised(60) }, now("test")],
  ["an earlier suggestion counts", { record: { obtained: aged(10) }, memory: advised(10, NOW - 1) }, now("test")],
  ["a later suggestion does not", { record: { obtained: aged(60) }, memory: advised(60, NOW + DAY_MS) }, now("test")],
  [
    "nor one about an earlier certificate",
    { record: { obtained: aged(1) }, memory: advised(10, 0) },
    { action: "ask", attemptMs: NOW + 59 * DAY_MS },
  ],
  [
    "a new certificate is kept for an hour",
    { record: { obtained: aged(0) }, memory: advised(0, 0) },
    { attemptMs: NOW + HOUR_MS, wakeMs: NOW + HOUR_MS },
  ],
  ["a failed test waits", { memory: { localFailure: failure(500, CLOSED) } }, waits(500, CLOSED.cause)],
  ["its problem stays during the next", { memory: { localFailure: failure(-1, CLOSED) } }, now("test", CLOSED.cause)],
  ["a host without a certificate keeps testing", { memory: failing(99) }, now("test", CLOSED.cause)],
  [
    "a renewal tests for five minutes",
    { record: { obtained: aged(60) }, memory: failing(11) },
    now("test", CLOSED.cause),
  ],
  ["and then asks the CA anyway", { record: { obtained: aged(60) }, memory: failing(12) }, now("order", CLOSED.cause)],
  ["at once in the last quarter", { record: { obtained: aged(70) }, memory: failing(1) }, now("order", CLOSED.cause)],
  [
    "another source's certificate counts only then",
    { served: aged(60), memory: failing(99) },
    now("test", CLOSED.cause),
  ],
  ["since it would expire too", { served: aged(70), memory: failing(1) }, now("order", CLOSED.cause)],
  [
    "another local failure is no failed test",
    { record: { obtained: aged(70) }, memory: failing(99, REFUSED) },
    now("test", REFUSED.cause),
  ],
  ...(
    [
      [70, 23, "test"],
      [70, 24, "order"],
      [89.9, 0.9, "test"],
      [89.9, 1, "order"],
      [200, 23, "test"],
    ] as const
  ).map(
    ([days, hours, action]) =>
      [
        `${hours} hours after the CA has failed too, a certificate of ${days} days gets another ${action}`,
        { record: { obtained: aged(days), failure: failure(-hours * HOUR_MS) }, memory: failing(99) },
        now(action, CLOSED.cause),
      ] as const,
  ),
  ["a DNS domain is not tested", { settings: BY_DNS }, now("order")],
  ["nor is its wildcard", { host: "*.shop.org", settings: BY_DNS }, now("order")],
  ["a name that only ends like it is", { host: "myshop.org", settings: BY_DNS }, now("test")],
  [
    "another wildcard needs DNS-01",
    { host: "*.other.org", settings: BY_DNS },
    { cause: Cause.CERTIFICATE_DNS_CHALLENGE },
  ],
  ["a stored failure waits", { record: { failure: failure(HOUR_MS), order: ORDER } }, waits(HOUR_MS, REFUSED.cause)],
  [
    "the newer problem is shown",
    { record: { failure: failure(-HOUR_MS) }, memory: { localFailure: failure(1, CLOSED) } },
    waits(1, CLOSED.cause),
  ],
  [
    "a refused account holds every host",
    { account: { failure: failure(9), failedEmail: EMAIL } },
    waits(9, REFUSED.cause),
  ],
  ["but not with another address", { account: { failure: failure(9), failedEmail: "old" } }, now("test")],
  ["a refused update holds none", { account: { url: "u", failure: failure(9), failedEmail: EMAIL } }, now("test")],
  [
    "a sixth certificate waits for the week to end",
    { record: { finalizedMs: FIVE } },
    waits(DAY_MS, Cause.CERTIFICATE_RATE_LIMITED),
  ],
  ["a fifth does not", { record: { finalizedMs: FIVE.slice(1) } }, now("test")],
  ["the fifth is collected", { record: { finalizedMs: FIVE, order: ORDER } }, now("order")],
  [
    "many orders wait for three hours to end",
    { account: { url: "u", orderedMs: MANY } },
    waits(2 * HOUR_MS, Cause.CERTIFICATE_RATE_LIMITED),
  ],
  [
    "other CAs state their own limits",
    { authority: OTHER_CA, account: { url: "u", orderedMs: MANY }, record: { finalizedMs: FIVE } },
    now("test"),
  ],
];

for (const [title, facts, expected] of PLANS) {
  test(title, (t) => {
    const { host = "shop.org", authority = LETS_ENCRYPT, memory = {}, served } = facts;
    const record = facts.record && CertificateRecord.create(facts.record);
    const { problem, ...plan } = planHost({ host, authority, record, memory, served }, clusterOf(facts));
    t.deepEqual({ ...plan, ...(problem && { cause: problem.cause }) }, expected);
  });
}

test("the CA is told of another email address, and again after its refusal has waited", (t) => {
  const due = (account: Partial<AcmeAccount>, settings = {}) => contactDueMs(clusterOf({ account, settings }));
  const old = { url: "u", email: "old" };
  t.deepEqual([due(old), due({ ...old, failure: failure(9), failedEmail: EMAIL })], [0, NOW + 9]);
  t.deepEqual(
    [due({ ...old, email: EMAIL }), due({}), due(old, { isEnabled: false })],
    [undefined, undefined, undefined],
  );
});

test("a name that always fails is tried at most four times in any hour, and Retry-After only lengthens a wait", (t) => {
  const times = [0];
  for (let last: AuthorityFailure | undefined; times.length < 100; times.push(last.retryMs)) {
    last = nextFailure(last, REFUSED, times.at(-1)!);
  }
  t.is(Math.max(...times.map((start) => times.filter((ms) => ms >= start && ms <= start + HOUR_MS).length)), 4);
  t.deepEqual(
    [1000, DAY_MS].map((asked) => nextFailure(undefined, REFUSED, 0, asked).retryMs),
    [MINUTE_MS, DAY_MS],
  );
});

test("a failed test is repeated within seconds at first, and then every minute", (t) => {
  let last: AuthorityFailure | undefined;
  const waitsMs = Array.from({ length: 9 }, () => {
    last = nextLocalFailure(last, CLOSED, 0);
    return last.retryMs;
  });
  t.deepEqual(waitsMs, [500, 1000, 2000, 4000, 8000, 16_000, 32_000, 60_000, 60_000]);
  t.is(nextLocalFailure(last, REFUSED, 0).retryMs, 500);
});

test("the count of orders forgets those that are three hours old", (t) => {
  t.deepEqual(withOrder([NOW - 3 * HOUR_MS, NOW - HOUR_MS], NOW), [NOW - HOUR_MS, NOW]);
});

test("a record without a route stays while it spares an order or holds one back", (t) => {
  const records = Object.entries({
    valid: { obtained: aged(89) },
    expired: { obtained: aged(90) },
    ordering: { order: ORDER },
    abandoned: { order: { ...ORDER, startedMs: NOW - 2 * DAY_MS } },
    failed: { failure: failure(0) },
    forgiven: { failure: failure(-DAY_MS) },
    counted: { authority: LETS_ENCRYPT, finalizedMs: FIVE },
  }).map(([host, record]) => CertificateRecord.create({ host, ...record }));
  const { removed, wakeMs } = planRemovals(records, NOW);
  t.deepEqual(removed.map(({ host }) => host).sort(), ["abandoned", "expired", "forgiven"]);
  t.is(wakeMs, NOW + HOUR_MS);
});

test("of too many records without a route, those that end first are removed", (t) => {
  const records = Array.from({ length: 2001 }, (_, index) =>
    CertificateRecord.create({ obtained: aged(index === 7 ? 2 : 1) }),
  );
  t.deepEqual(planRemovals(records, NOW).removed, [records[7]!]);
});
