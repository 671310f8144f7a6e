/** Tests the URL against real web servers on loopback addresses, and the look-up of names. */

import { createSocket } from "node:dgram";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { RequestListener } from "node:http";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { CertificateCause as Cause } from "../../../../src/api/generated/tswarm/v1/ingress.js";
import { LookUpError, lookUpIn } from "../../../../src/http/look-up.js";
import {
  judge,
  testUrl,
  type UrlOutcome,
} from "../../../../src/manager/features/ingress/certificates/challenge-url.js";
import { recordTarget } from "../../../../src/manager/features/ingress/certificates/record-target.js";
import { ownLoopbackAddress } from "../../../loopback-address.js";
import { addressedNode } from "../../../model/addressed-node.js";
import { temporaryDirectory } from "../../../temporary-directory.js";
import { serve } from "./bed.js";

const HOST = "shop.test";
const PROXIES = [addressedNode("a", { own: "10.0.0.1", label: "10.0.0.1" })];
const IN_LAN = { proxies: PROXIES, target: recordTarget(PROXIES, false) };
const probe = { token: "token", answer: "token.secret" };
/** The servers share a thread with other tests, which may compute for seconds. */
const timeoutMs = 60_000;
const { signal } = new AbortController();

async function tested(t: ExecutionContext, answer: RequestListener) {
  const address = ownLoopbackAddress();
  const httpPort = await serve(t, address, 0, answer);
  return testUrl({
    host: HOST,
    probe,
    proxies: [],
    target: recordTarget([], false),
    isLenient: false,
    lookUp: async () => [address],
    httpPort,
    timeoutMs,
    signal,
  });
}

const redirect =
  (location: string): RequestListener =>
  (_request, response) =>
    response.writeHead(302, { location }).end();

test("the URL passes when the answer comes, also after a redirect to another name", async (t) => {
  const asked: string[] = [];
  const problem = await tested(t, (request, response) => {
    asked.push(`${request.headers.host!.split(":")[0]}${request.url}`);
    if (request.url === "/moved") response.end(`${probe.answer}\n`);
    else redirect(`http://other.test:${request.socket.localPort}/moved`)(request, response);
  });
  t.deepEqual([problem, asked], [undefined, ["shop.test/.well-known/acme-challenge/token", "other.test/moved"]]);
});

const OTHERS: readonly (readonly [string, RequestListener, RegExp])[] = [
  ["a page for every path", (_request, response) => response.end("parked"), /\(HTTP status 200\)$/],
  ["an answer without end", (_request, response) => response.write("x".repeat(100_000)), /\(HTTP status 200\)$/],
  [
    "a long name with control characters",
    (_request, response) => response.writeHead(404, { server: `a\x9b\tb${"c".repeat(999)}` }).end(),
    /404 from a bc+…\)$/,
  ],
  ["another protocol", ({ socket }) => socket.end("SSH-2.0\r\n"), /\(not HTTP\)$/],
  ["a circle of redirects", redirect("/again"), /too many redirects/],
  ["a redirect to an address", redirect("http://127.0.0.1/"), /\(a redirect to http:\/\/127.0.0.1\/\)$/],
  ["a redirect to another port", redirect("http://other.test:81/"), /\(a redirect to http:\/\/other.test:81\/\)$/],
];

for (const [what, answer, text] of OTHERS) {
  test(`the name points elsewhere: ${what}`, async (t) => {
    const problem = await tested(t, answer);
    t.is(problem?.cause, Cause.CERTIFICATE_POINTS_ELSEWHERE);
    t.regex(problem!.text, text);
  });
}

const GOOD: UrlOutcome = { kind: "answered" };
const closed = (address: string): UrlOutcome => ({ kind: "closed", address, detail: "connection refused" });
const other = (address: string): UrlOutcome => ({ kind: "other", address, detail: "HTTP status 404" });
const JUDGED: readonly (readonly [string, readonly UrlOutcome[], isLenient: boolean, Cause?, RegExp?])[] = [
  ["a manager without IPv6 does not judge it", [GOOD, { kind: "untested" }], false],
  [
    "a stale AAAA record",
    [GOOD, other("2001:db8::1")],
    true,
    Cause.CERTIFICATE_POINTS_ELSEWHERE,
    /^correct or remove the AAAA record$/,
  ],
  [
    "another program on a node",
    [other("10.0.0.1")],
    false,
    Cause.CERTIFICATE_POINTS_ELSEWHERE,
    /stop the other program/,
  ],
  [
    "a CDN that redirects to HTTPS",
    [{ kind: "redirected", address: "192.0.2.1", detail: "HTTP status 526" }],
    true,
    Cause.CERTIFICATE_POINTS_ELSEWHERE,
    /^if that is a CDN, let it pass .*acme-challenge.*--dns-provider'; the CDN must .*; if it is not a CDN, point the A record .*\)$/,
  ],
  ["a node's firewall", [closed("10.0.0.1")], false, Cause.CERTIFICATE_PORT_CLOSED, /that node's firewall/],
  ["a router", [closed("192.0.2.1")], true, Cause.CERTIFICATE_PORT_CLOSED, /proxy node \(10.0.0.1\).*--skip-url-test/],
  ["one node is down", [GOOD, closed("10.0.0.1")], false, Cause.CERTIFICATE_PORT_CLOSED, /firewall/],
  ["one node stays down", [GOOD, closed("10.0.0.1")], true],
];

for (const [what, findings, isLenient, cause, remedy = /^$/] of JUDGED) {
  test(`the findings at all addresses are judged: ${what}`, (t) => {
    const problem = judge({ host: HOST, ...IN_LAN, isLenient }, findings);
    t.is(problem?.cause, cause);
    t.regex(problem?.remedy ?? "", remedy);
  });
}

test("a name is looked up in the hosts file, and then at the name server, which may not know it", async (t) => {
  const hostsFile = join(temporaryDirectory(t), "hosts");
  writeFileSync(hostsFile, "fd00::1 shop.test\n10.0.0.1\tother Shop.test # new.test\n127.0.1.1 own.test\n");
  const server = createSocket("udp4");
  t.teardown(() => server.close());
  const asked = new Set<string>();
  server.on("message", (query, { address, port }) => {
    asked.add(query.toString("latin1", 13, 16).toLowerCase());
    // The query with the flags of an answer: no such name.
    query.writeUInt16BE(0x8183, 2);
    server.send(query, port, address);
  });
  await once(server.bind(0, "127.0.0.1"), "listening");
  const lookUp = lookUpIn({ hostsFile, timeoutMs, nameServers: [`127.0.0.1:${server.address().port}`] });
  t.deepEqual(await lookUp(HOST, signal), ["10.0.0.1", "fd00::1"]);
  t.deepEqual(await lookUp("own.test", signal), ["127.0.1.1"]);
  await t.throwsAsync(lookUp("new.test", signal), {
    instanceOf: LookUpError,
    message: "new.test has no address in DNS",
  });
  t.deepEqual([...asked], ["own", "new"]);
  const problem = await testUrl({
    host: "new.test",
    probe,
    ...IN_LAN,
    isLenient: false,
    lookUp,
    httpPort: 80,
    signal,
  });
  t.like(problem, {
    cause: Cause.CERTIFICATE_NO_ADDRESS,
    remedy: "add an A or AAAA record that leads to a proxy node (10.0.0.1)",
  });
});
