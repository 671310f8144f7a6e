/** Tests the private CA, certificates from secrets, and changes between sources. */
import { execFile } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { writeFileSync } from "node:fs";
import { createServer } from "node:https";
import { join } from "node:path";
import { promisify } from "node:util";
import test from "ava";
import { CertificateCause as Cause, DnsSettings } from "../../../../src/api/generated/tswarm/v1/ingress.js";
import { DAY_MS } from "../../../../src/manager/features/ingress/certificates/limits.js";
import { ROOT_VALIDITY_MS } from "../../../../src/security/pki/root-ca.js";
import { temporaryDirectory } from "../../../temporary-directory.js";
import { Bed, close, INTERIM, listen } from "./bed.js";
import { bundleFor } from "./made-certificates.js";

test("curl accepts the private CA's certificates for names, wildcards and long names, under one root", async (t) => {
  const bed = await Bed.create(t);
  t.is(bed.lead().privateRoot(), "");
  const hosts = ["wiki", "*.apps.internal", `${"long".repeat(15)}.apps.internal`];
  await bed.route(hosts.join(), "private");
  const root = join(temporaryDirectory(t), "root.pem");
  for (const host of hosts) {
    await bed.untilServed(host);
    writeFileSync(root, bed.leader.privateRoot());
    const server = createServer({ cert: bed.pem(host), key: bed.pem(host) }, (_request, response) =>
      response.end("served"),
    );
    t.teardown(() => close(server));
    const target = `${host.replace("*", "any")}:${await listen(server, "127.0.0.1")}`;
    const flags = ["-sS", "--noproxy", "*", "--cacert", root, "--resolve", `${target}:127.0.0.1`];
    t.is((await promisify(execFile)("curl", [...flags, `https://${target}/`])).stdout, "served");
  }
});

test("the private CA renews under the same root after a change of leader, and makes a new root before that expires", async (t) => {
  const bed = await Bed.create(t);
  bed.lead();
  await bed.route("wiki", "private");
  await bed.untilServed("wiki");
  const root = new X509Certificate(bed.leader.privateRoot());
  const renewedAfter = (ms: number) => {
    const before = bed.pem("wiki");
    bed.clock.skip(ms);
    return bed.untilServed("wiki", before);
  };
  await bed.changeLeader();
  t.true((await renewedAfter(60 * DAY_MS)).verify(root.publicKey));
  const last = await renewedAfter(ROOT_VALIDITY_MS - 100 * DAY_MS);
  t.false(last.verify(root.publicKey));
  t.true(last.verify(new X509Certificate(bed.leader.privateRoot()).publicKey));
  t.deepEqual(bed.actions("wiki"), ["issued", "renewed", "renewed"]);
});

test("certificates are made anew when a leader of an earlier release has dropped the sealing key", async (t) => {
  const bed = await Bed.create(t);
  bed.lead();
  await bed.route("wiki", "private");
  await bed.untilServed("wiki");
  const before = bed.pem("wiki");
  await bed.leader.stop();
  await bed.store.update((tx) => tx.update("cluster", { ...tx.all("cluster")[0]!, unlockKeys: [] }));
  bed.lead();
  const certificate = await bed.untilServed("wiki", before);
  t.true(certificate.verify(new X509Certificate(bed.leader.privateRoot()).publicKey));
  t.regex(bed.lines.join(), /private keys is lost/);
});

test("a secret is served from its creation on, also after it has expired, which its status says", async (t) => {
  const bed = await Bed.create(t);
  let changes = 0;
  bed.lead().onChange(() => changes++);
  await bed.route("*.shop.test", "secret:tls");
  await bed.untilProblem("*.shop.test", Cause.CERTIFICATE_BAD_SECRET, /^secret tls not found$/);
  const bundle = bundleFor(["*.shop.test"]);
  const seen = changes;
  await bed.addSecret("tls", bundle);
  t.true(changes > seen);
  t.like(bed.status("*.shop.test"), {
    source: "secret:tls",
    issuer: "Issuer",
    nextAttempt: undefined,
    problem: undefined,
  });
  bed.clock.skip(90 * DAY_MS);
  await bed.untilProblem("*.shop.test", Cause.CERTIFICATE_BAD_SECRET, /expired/);
  t.is(bed.pem("*.shop.test"), bundle);
});

test("a host keeps its certificate until its new source has one, and plain HTTP has none", async (t) => {
  const bed = await Bed.create(t);
  const bundle = bundleFor(["db.internal"]);
  bed.lead();
  await bed.addSecret("tls", bundle);
  await bed.route("db.internal", "secret:tls");
  t.is(bed.pem("db.internal"), bundle);
  await bed.route("db.internal", "acme");
  const { problem } = await bed.untilProblem("db.internal", Cause.CERTIFICATE_REFUSED, /not a public name/);
  t.regex(problem!.remedy, /tswarm.http.certificate to private/);
  t.is(bed.pem("db.internal"), bundle);
  await bed.route("db.internal", "private");
  t.regex((await bed.untilServed("db.internal", bundle)).issuer, /tswarm private CA/);
  await bed.route("db.internal", "acme");
  await bed.untilProblem(
    "db.internal",
    Cause.CERTIFICATE_REFUSED,
    /^it still has a certificate from tswarm private CA/,
  );
  await bed.route("db.internal", "none");
  t.deepEqual([bed.leader.served().size, bed.leader.statuses()], [0, []]);
});

test("without a proxy, no name is looked up and no CA is asked", async (t) => {
  const lookUp = () => Promise.reject(t.fail("a name was looked up"));
  const bed = await Bed.create(t, { settings: { acmeDirectory: "https://ca.test/dir" }, lookUp });
  bed.lead();
  await bed.route("shop.test");
  t.truthy(await bed.untilProblem("shop.test", Cause.CERTIFICATE_NO_PROXY, /^no HTTPS proxy is running/));
});

test("a host that waits for an HTTP-01 challenge is served a self-signed certificate, unless a wildcard covers it", async (t) => {
  const bed = await Bed.create(t, { settings: { dns: DnsSettings.create({ domains: ["dns.test"] }) } });
  bed.lead();
  await bed.addSecret("tls", bundleFor(["*.shop.test"]));
  const wildcard = { "tswarm.http.routes.any.host": "*.shop.test", "tswarm.http.routes.any.certificate": "secret:tls" };
  await bed.route("new.test,a.shop.test,a.dns.test", "acme", wildcard);
  const served = bed.leader.served();
  t.deepEqual([...served.keys()], ["*.shop.test", "new.test"]);
  t.is(new X509Certificate(served.get("new.test")!.pem).subject, INTERIM);
  t.like(bed.status("new.test"), { issuer: "", notAfter: undefined });
});
