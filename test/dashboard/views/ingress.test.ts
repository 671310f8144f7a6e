/** Tests the rows of the ingress's view. */
import test from "ava";
import { CertificateCause as Cause, IngressStatus } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { snapshotOf } from "../../../src/client/cluster-snapshot.js";
import { findProblems } from "../../../src/client/diagnosis/problems.js";
import { certificateRows, routeRows } from "../../../src/dashboard/views/ingress.js";
import { assessmentOf } from "../../../src/dashboard/views/problems.js";
import { serviceRow } from "../../../src/dashboard/views/service-rows.js";
import { NOW_MS } from "../../client/diagnosis/sample-cluster.js";
import { certificate, routed, SHOP, serving } from "../../client/diagnosis/sample-ingress.js";

const WEB = routed("web", { weight: "9" });
const SERVICES = [
  WEB,
  routed("canary", { weight: "1" }),
  routed("stopped", { path: "/old" }, 0),
  routed("new", { host: "new.test" }),
  routed("moved", { host: "moved.test" }),
  routed("any", { host: "*.example.com", certificate: "secret:tls" }),
];
const SNAPSHOT = snapshotOf(
  serving(SERVICES, {
    certificates: [
      certificate(40),
      certificate(3, { host: "*.example.com", source: "secret:tls" }),
      certificate(undefined, { host: "new.test" }),
      certificate(undefined, { host: "moved.test", problem: { cause: Cause.CERTIFICATE_POINTS_ELSEWHERE } }),
    ],
  }),
);

test("routes in trouble come first, and shares are in percent", (t) => {
  const lines = routeRows(SNAPSHOT, {}, NOW_MS).rows.map(({ name, status, shares }) =>
    [name, status.text, ...shares.flatMap(({ percent }) => percent ?? [])].join(" | "),
  );
  t.deepEqual(lines, [
    "moved.test | No certificate",
    `${SHOP}/old | No active task`,
    "*.example.com | Serving",
    "new.test | Getting certificate",
    `${SHOP} | Serving | 90 | 10`,
  ]);
});

test("a certificate's status names its cause", (t) => {
  t.deepEqual(
    certificateRows(SNAPSHOT, {}, NOW_MS).rows.map(({ host, status }) => `${host} ${status.tone}: ${status.text}`),
    [
      "moved.test error: DNS points elsewhere",
      "*.example.com warning: Expires soon",
      "new.test busy: Being obtained",
      `${SHOP} ok: Valid`,
    ],
  );
});

test("a search finds routes by a service, by text, and by a URL that they serve", (t) => {
  const found = (q: string) => routeRows(SNAPSHOT, { q }, NOW_MS).rows.map(({ name }) => name);
  t.deepEqual(["canary", "ew.te", "eu.example.com", `https://${SHOP}/old/page`].map(found), [
    [SHOP],
    ["new.test"],
    ["*.example.com"],
    [`${SHOP}/old`],
  ]);
});

test("a route that is only prepared leaves its service running", (t) => {
  const snapshot = snapshotOf({ ...serving([WEB]), ingress: IngressStatus.create() });
  t.is(serviceRow(assessmentOf(snapshot, findProblems(snapshot, NOW_MS)), WEB).status.text, "Running");
});
