import test from "ava";
import { CertificateStatus, IngressStatus } from "../../src/api/generated/tswarm/v1/ingress.js";
import { timestampOf } from "../../src/api/time.js";
import { certificateText, remarkLines, routeRows } from "../../src/cli/ingress/route-rows.js";

const NOW_MS = Date.UTC(2026, 0, 1);
const inHours = (hours: number) => timestampOf(NOW_MS + hours * 3_600_000);
const CLOSED = { cause: 0, text: "port 80 is closed", remedy: "open it" };

function statusWith(...certificates: readonly Partial<CertificateStatus>[]): IngressStatus {
  const hosts = certificates.map((one, at) =>
    CertificateStatus.fromPartial({ host: `h${at}.test`, source: "acme", ...one }),
  );
  return IngressStatus.fromPartial({
    settings: { isEnabled: true },
    proxies: [{ isCurrent: true }],
    certificates: hosts,
    routes: hosts.map(({ host }) => ({ route: { host, path: "/", shares: [{ weight: 100 }] }, backends: [{}] })),
  });
}

test("the cell of a certificate has its source and the time that is left", (t) => {
  const status = statusWith(
    {},
    { problem: CLOSED },
    { notAfter: inHours(89.5 * 24) },
    { source: "private", notAfter: inHours(30) },
    { source: "secret:wildcard", notAfter: inHours(-1) },
  );
  t.deepEqual(
    routeRows(status).map((row) => certificateText(row, NOW_MS)),
    ["acme, pending", "acme, missing", "acme, 89 days", "private, 30 hours", "secret, expired"],
  );
});

test("remarks say why a certificate is missing or old, once for all hosts with the same cause", (t) => {
  const missing = { problem: CLOSED, nextAttempt: inHours(0.25) };
  const status = statusWith({}, missing, missing, { problem: { ...CLOSED, remedy: "" }, notAfter: inHours(100) });
  const unmet = [{ serviceId: "s1", serviceName: "old", text: "route h0.test/ is served by service web" }];
  t.deepEqual(remarkLines({ ...status, unmet }, NOW_MS), [
    "service old: route h0.test/ is served by service web",
    "h1.test, h2.test: no certificate: port 80 is closed; open it (next attempt in 15 minutes)",
    "h3.test: not renewed: port 80 is closed",
  ]);
});
