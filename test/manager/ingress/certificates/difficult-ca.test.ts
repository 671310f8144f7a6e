/** Tests what pebble 2.4 never does: rate limits, outages, renewal information and wrong answers. `test/https/orders.test.ts` has the real CA. */
import { createPublicKey, type KeyObject, X509Certificate } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import { createServer } from "node:https";
import { text } from "node:stream/consumers";
import test, { type ExecutionContext } from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import { CertificateCause as Cause } from "../../../../src/api/generated/tswarm/v1/ingress.js";
import { timestampMs } from "../../../../src/api/time.js";
import { certificateId } from "../../../../src/manager/features/ingress/acme/acme-client.js";
import { retryAfterMs } from "../../../../src/manager/features/ingress/acme/answers.js";
import { DAY_MS, HOUR_MS } from "../../../../src/manager/features/ingress/certificates/limits.js";
import { CERTIFICATES } from "../../../../src/manager/features/ingress/certificates/records.js";
import { readCsr } from "../../../../src/security/pki/csr.js";
import { newPrivateKey } from "../../../../src/security/pki/new-key.js";
import { encodePem } from "../../../../src/security/pki/pem.js";
import { issueServerCertificate } from "../../../../src/security/pki/server-certificate.js";
import { Bed, ChallengeServer, close, listen } from "./bed.js";
import { certificateOf, ISSUER_PEM, NOW_MS, pemOf, ROOT } from "./made-certificates.js";

const HOST = "shop.test";

interface Answer {
  readonly status?: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: unknown;
}

type Payload = { readonly csr?: string; readonly replaces?: string };
/** Answers in the CA's place, or returns undefined to let it answer. */
type Script = Record<string, (ca: Ca, payload: Payload) => Answer | undefined>;

/** A CA for one order at a time, which needs no challenge. */
class Ca {
  origin = "";
  readonly paths: string[] = [];
  readonly orders: Payload[] = [];
  /** Those of the last POST. */
  headers: IncomingHttpHeaders = {};
  key: KeyObject | undefined;

  get directory(): object {
    const [newNonce, newAccount, newOrder, renewalInfo] = ["nonce", "account", "new", "ari"].map(
      (path) => `${this.origin}/${path}`,
    );
    return { newNonce, newAccount, newOrder, renewalInfo };
  }

  order(status = this.key ? "valid" : "ready"): object {
    const [authorization, finalize, certificate] = ["authorization", "finalize", "certificate"].map(
      (path) => `${this.origin}/${path}`,
    );
    return { status, authorizations: [authorization], finalize, certificate };
  }

  answer(path: string, payload: Payload): Answer {
    if (path === "dir") return { body: this.directory };
    if (path === "account") return { status: 201, headers: { location: `${this.origin}/account/1` } };
    if (path === "certificate") return { body: certificateOf({ key: this.key!, hosts: [HOST] }) + ISSUER_PEM };
    if (path === "new") {
      this.key = undefined;
      this.orders.push(payload);
    } else if (path === "finalize") {
      const { publicKey } = readCsr(encodePem("CERTIFICATE REQUEST", Buffer.from(payload.csr!, "base64url")));
      this.key = createPublicKey({ key: publicKey, format: "der", type: "spki" });
    }
    return { headers: { location: `${this.origin}/order` }, body: this.order() };
  }
}

async function leading(t: ExecutionContext, script: Script): Promise<{ readonly bed: Bed; readonly ca: Ca }> {
  const ca = new Ca();
  const key = newPrivateKey();
  const validity = { notBeforeMs: NOW_MS - DAY_MS, notAfterMs: NOW_MS + DAY_MS };
  const cert = issueServerCertificate({ ca: ROOT, key, hosts: ["ca.test"], ...validity });
  const server = createServer({ cert, key: pemOf(key) }, async (request, response) => {
    const path = request.url!.split("/")[1]!;
    const { payload: encoded = "" } = JSON.parse((await text(request).catch(() => "")) || "{}");
    const payload = JSON.parse(Buffer.from(encoded, "base64url").toString() || "{}");
    ca.paths.push(path);
    if (request.method === "POST") ca.headers = request.headers;
    const { status = 200, headers, body = "" } = script[path]?.(ca, payload) ?? ca.answer(path, payload);
    response.writeHead(status, { "replay-nonce": "nonce", ...headers });
    response.end(typeof body === "string" ? body : JSON.stringify(body));
  });
  t.teardown(() => close(server));
  ca.origin = `https://ca.test:${await listen(server, "127.0.0.1")}`;
  const settings = { acmeDirectory: `${ca.origin}/dir`, acmeRoots: ROOT.certificatePem, skipsUrlTest: true };
  const bed = await Bed.create(t, { settings, proxy: new ChallengeServer(), lookUp: async () => ["127.0.0.1"] });
  bed.lead();
  await bed.route(HOST);
  return { bed, ca };
}

function refusal(status: number, type: string, detail: string, headers = {}): Answer {
  return { status, headers, body: { type: `urn:ietf:params:acme:error:${type}`, detail } };
}

const pending = (ca: Ca) => ({ body: ca.order("pending") });
const offering = (ca: Ca, type: string, token: string) => ({
  body: { status: "pending", challenges: [{ type, token, status: "pending", url: `${ca.origin}/challenge` }] },
});

/** Lets the validation fail, and the authorization stay pending. */
const failing = (status: string): Script => ({
  order: pending,
  authorization(ca) {
    const { body } = offering(ca, "http-01", "a".repeat(30));
    if (!ca.paths.includes("challenge")) return { body };
    const challenges = [{ ...body.challenges[0], status, error: refusal(400, "connection", "no connection").body }];
    return { body: { ...body, challenges }, headers: { "retry-after": status === "pending" ? "1" : "600" } };
  },
});

const recordOf = (bed: Bed) => bed.store.view((read) => CERTIFICATES.all(read))[0]!;
const failedOrder = (type: string): Script => ({
  order: (ca) => ca.key && { body: { ...ca.order("invalid"), error: refusal(500, type, "not signed").body } },
});

/** Lets the CA give this answer only to the first request. */
function once(answer: Answer): Script[string] {
  const answers = [answer];
  return () => answers.pop();
}

const FAULTS: readonly (readonly [string, Script, Cause, RegExp])[] = [
  [
    "an external account",
    { dir: (ca) => ({ body: { ...ca.directory, meta: { externalAccountRequired: true } } }) },
    Cause.CERTIFICATE_REFUSED,
    /external account binding/,
  ],
  ["a web page", { dir: () => ({ body: "<html>" }) }, Cause.CERTIFICATE_OTHER, /not an ACME directory$/],
  [
    "a redirect",
    { dir: () => ({ status: 302, headers: { location: "https://other.test/" } }) },
    Cause.CERTIFICATE_OTHER,
    /302, a redirect to https:\/\/other.test\/$/,
  ],
  [
    "a URL elsewhere",
    { dir: (ca) => ({ body: { ...ca.directory, newOrder: "https://other.test/" } }) },
    Cause.CERTIFICATE_OTHER,
    /newOrder URL is not at https:\/\/ca.test/,
  ],
  ["a huge answer", { order: () => ({ body: "x".repeat(200_000) }) }, Cause.CERTIFICATE_OTHER, /too large$/],
  ["no nonce is good", { new: () => refusal(400, "badNonce", "stale") }, Cause.CERTIFICATE_CA_UNREACHABLE, /stale$/],
  [
    "too much load",
    { new: () => refusal(503, "rateLimited", "Service busy") },
    Cause.CERTIFICATE_CA_UNREACHABLE,
    /^the CA is not available: Service busy$/,
  ],
  [
    "a paused name",
    { new: () => refusal(429, "rateLimited", `${"prevented ".repeat(20)}https://ca.test/?jwt=${"j".repeat(400)}`) },
    Cause.CERTIFICATE_RATE_LIMITED,
    /jwt=j{400}$/,
  ],
  [
    "control characters",
    { new: () => refusal(403, "caa", `a\n\x1b[2J\u202eb${"c".repeat(9999)}`) },
    Cause.CERTIFICATE_REFUSED,
    /^the CA refuses: a \[2J bc{300,400}…$/,
  ],
  [
    "a token with a line break",
    { order: pending, authorization: (ca) => offering(ca, "http-01", `${"a".repeat(30)}\nb`) },
    Cause.CERTIFICATE_OTHER,
    /no valid token$/,
  ],
  [
    "only DNS challenges",
    { order: pending, authorization: (ca) => offering(ca, "dns-01", "a".repeat(30)) },
    Cause.CERTIFICATE_REFUSED,
    /no http-01 challenge$/,
  ],
  [
    "step-ca's pending challenge with an error",
    failing("pending"),
    Cause.CERTIFICATE_PORT_CLOSED,
    /the name: no connection$/,
  ],
  [
    "a validation that is repeated too late",
    failing("processing"),
    Cause.CERTIFICATE_PORT_CLOSED,
    /the name: no connection$/,
  ],
  ["a refused request", { finalize: () => refusal(400, "badCSR", "bad key") }, Cause.CERTIFICATE_REFUSED, /bad key$/],
  [
    "another name",
    { certificate: (ca) => ({ body: certificateOf({ key: ca.key!, hosts: ["other.test"] }) }) },
    Cause.CERTIFICATE_OTHER,
    /for another name$/,
  ],
  [
    "another key",
    { certificate: () => ({ body: certificateOf({ key: newPrivateKey(), hosts: [HOST] }) }) },
    Cause.CERTIFICATE_OTHER,
    /for another key$/,
  ],
  [
    "an expired certificate",
    { certificate: (ca) => ({ body: certificateOf({ key: ca.key!, hosts: [HOST], notAfterMs: NOW_MS - 1000 }) }) },
    Cause.CERTIFICATE_OTHER,
    /has already expired/,
  ],
];

for (const [fault, script, cause, expected] of FAULTS) {
  test.serial(`a fault of the CA is stored as one line, and nothing is served: ${fault}`, async (t) => {
    const { bed } = await leading(t, script);
    const status = await bed.untilProblem(HOST, cause, expected);
    await bed.changeLeader();
    t.deepEqual([bed.status(HOST)?.problem, bed.pem(HOST), bed.actions(HOST)], [status.problem, "", ["failed"]]);
  });
}

test.serial("a rate limit is obeyed until its Retry-After, also by the next leader", async (t) => {
  const script: Script = { new: () => refusal(429, "rateLimited", "too many", { "retry-after": "7200" }) };
  const startMs = Date.now();
  const { bed, ca } = await leading(t, script);
  const { nextAttempt } = await bed.untilProblem(HOST, Cause.CERTIFICATE_RATE_LIMITED, /too many$/);
  t.true(timestampMs(nextAttempt) >= startMs + 2 * HOUR_MS);
  await bed.changeLeader();
  t.deepEqual(bed.status(HOST)?.nextAttempt, nextAttempt);
  delete script.new;
  bed.clock.skip(2 * HOUR_MS);
  await bed.untilServed(HOST);
  t.is(ca.paths.filter((path) => path === "new").length, 2);
});

const DELAYS: Readonly<Record<string, Script>> = {
  "an outage": { certificate: () => ({ status: 503 }) },
  "a long wait": { order: (ca) => ca.key && { body: ca.order("processing"), headers: { "retry-after": "3600" } } },
};

for (const [what, delay] of Object.entries(DELAYS)) {
  test.serial(`an order is continued after ${what}`, async (t) => {
    const script = { ...delay };
    const { bed, ca } = await leading(t, script);
    await bed.untilProblem(HOST, Cause.CERTIFICATE_CA_UNREACHABLE);
    for (const path of Object.keys(script)) delete script[path];
    bed.clock.skip(HOUR_MS);
    await bed.untilServed(HOST);
    t.deepEqual([ca.orders.length, ca.paths.filter((path) => path === "finalize").length], [1, 1]);
  });
}

const UNSIGNED: readonly (readonly [string, Script, Cause])[] = [
  ["its own error", failedOrder("serverInternal"), Cause.CERTIFICATE_CA_UNREACHABLE],
  ["a rate limit", failedOrder("rateLimited"), Cause.CERTIFICATE_RATE_LIMITED],
  ["a CAA record", { finalize: () => refusal(403, "caa", "not signed") }, Cause.CERTIFICATE_REFUSED],
];

for (const [what, script, cause] of UNSIGNED) {
  test.serial(`an order that the CA ends for ${what} is dropped, and counts as no certificate`, async (t) => {
    const { bed } = await leading(t, script);
    await bed.untilProblem(HOST, cause, /not signed$/);
    t.like(recordOf(bed), { order: undefined, finalizedMs: [] });
  });
}

test.serial("a leader whose clock is behind waits for its certificate, and orders no other", async (t) => {
  const notBeforeMs = Date.now() + 3 * HOUR_MS;
  const { bed, ca } = await leading(t, {
    certificate: ({ key }) => ({ body: certificateOf({ key: key!, hosts: [HOST], notBeforeMs }) }),
  });
  const { problem } = await bed.untilProblem(
    HOST,
    Cause.CERTIFICATE_OTHER,
    /in the future according to the leader's clock$/,
  );
  t.is(problem!.remedy, "correct the managers' clocks");
  bed.clock.skip(3 * HOUR_MS);
  await bed.untilServed(HOST);
  t.deepEqual([ca.orders.length, recordOf(bed).finalizedMs.length], [1, 1]);
});

test.serial("neither a replica that lags nor a validation that is under way fails an order", async (t) => {
  const notFound = refusal(404, "malformed", "not found");
  const order = once(notFound);
  const authorization = once(notFound);
  const { bed, ca } = await leading(t, {
    order: (ca, payload) => order(ca, payload) ?? (ca.paths.includes("challenge") ? undefined : pending(ca)),
    authorization: (ca, payload) => authorization(ca, payload) ?? offering(ca, "http-01", "a".repeat(43)),
    challenge: () => refusal(409, "conflict", "being validated"),
    certificate: once(notFound),
  });
  await bed.untilServed(HOST);
  t.deepEqual([ca.orders.length, bed.actions(HOST)], [1, ["issued"]]);
  t.regex(ca.headers["user-agent"] ?? "", /^tswarm\/0\.9\.1 Node\.js\/\d/);
  t.regex(ca.headers["content-length"] ?? "", /^\d+$/, "Let's Encrypt refuses a body in chunks");
});

test.serial(
  "a certificate is renewed early when the CA suggests it, and the order names it if the CA lets it",
  async (t) => {
    const suggestedWindow = { start: new Date(NOW_MS - DAY_MS), end: new Date(NOW_MS - HOUR_MS) };
    const script: Script = { ari: () => ({ body: { suggestedWindow } }) };
    const { bed, ca } = await leading(t, script);
    const renew = async () => {
      const before = bed.pem(HOST);
      await until("the suggestion is known", () => timestampMs(bed.status(HOST)?.nextAttempt) < NOW_MS + DAY_MS);
      bed.clock.skip(HOUR_MS);
      await bed.untilServed(HOST, before);
      return before;
    };
    await bed.untilServed(HOST);
    const first = await renew();
    script.new = (_ca, { replaces }) => (replaces ? refusal(409, "alreadyReplaced", "replaced") : undefined);
    await renew();
    t.deepEqual(
      ca.orders.map(({ replaces }) => replaces),
      [undefined, certificateId(first), undefined],
    );
  },
);

test("a certificate's name has the bytes of its serial number, and one that only OpenSSL reads has none", (t) => {
  const { raw, serialNumber } = new X509Certificate(ISSUER_PEM);
  // The serial number follows the version.
  const at = raw.indexOf(Buffer.from("a00302010202", "hex")) + 7;
  t.true(raw.toString("hex", at, at + raw[at - 1]!).endsWith(serialNumber.toLowerCase()));
  const serialOf = (start: string) => {
    const der = Buffer.from(raw);
    der.write(start, at, "hex");
    const serial = certificateId(encodePem("CERTIFICATE", der))?.split(".")[1];
    return serial && Buffer.from(serial, "base64url").toString("hex", 0, 2);
  };
  t.deepEqual(["0087", "0387", "7f00", "8700"].map(serialOf), ["0087", "0387", "7f00", undefined]);
});

test("Retry-After has seconds or a date, and a limit", (t) => {
  const headers = ["120", "Thu, 01 Jan 1970 00:01:00 GMT", "99999999999", "soon", undefined];
  t.deepEqual(
    headers.map((header) => retryAfterMs(header, 1000)),
    [120_000, 59_000, 8 * DAY_MS, undefined, undefined],
  );
});
