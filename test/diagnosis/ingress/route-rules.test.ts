/** Tests how named routes, redirects, upstreams and access rules are explained and listed. */
import test from "ava";
import { backendsText, detailsText, routeRows } from "../../../src/cli/ingress/route-rows.js";
import { routeRows as dashboardRows } from "../../../src/dashboard/views/ingress.js";
import { describe } from "../../../src/diagnosis/explain/describe.js";
import { findProblems } from "../../../src/diagnosis/find-problems.js";
import { type ClusterObjects, snapshotOf } from "../../../src/operations/snapshot/cluster-snapshot.js";
import { NOW_MS, problemLine } from "../sample-cluster.js";
import { routed, SHOP, serving } from "../sample-ingress.js";

const WEB = routed("web", { "routes.admin.path": "/admin", "routes.admin.port": "9000" });
const NAS = routed(
  "nas",
  {
    host: "nas.test",
    "routes.a.host": "old.test",
    "routes.a.redirect": "https://new.test",
    redirect: "https://x.test",
    "routes.b.host": "b.test",
    "routes.b.upstream": "http://192.0.2.1",
  },
  0,
);
const lines = (objects: ClusterObjects) => findProblems(snapshotOf(objects), NOW_MS).map(problemLine);
const ofHost = (objects: ClusterObjects, id: string) => describe(snapshotOf(objects), { kind: "host", id }, NOW_MS);
const statuses = (objects: ClusterObjects) =>
  dashboardRows(snapshotOf(objects), {}, NOW_MS).rows.map(({ name, status }) => `${name} ${status.text}`);

test("a redirect and an upstream need no task", (t) => {
  const objects = serving([NAS]);
  t.deepEqual(lines(objects), []);
  t.deepEqual(statuses(objects), ["b.test Routed", "nas.test Serving", "old.test Serving"]);
  const { summary, isChanging, findings } = ofHost(objects, "old.test");
  t.deepEqual([summary, isChanging], ["redirected to https://new.test", false]);
  t.like(findings[0], {
    isWrong: false,
    text: "https://old.test → redirect to https://new.test (service nas, route a)",
  });
  t.is(ofHost(objects, "b.test").summary, "routed to http://192.0.2.1");
  t.is(
    routeRows(objects.ingress)
      .map((row) => `${backendsText(row)} ${detailsText(row)}`)
      .at(-1),
    "- b: upstream http://192.0.2.1",
  );
});

test("a route is shown with its name, its port and what protects it", (t) => {
  const objects = serving([WEB], { rules: { admin: { allowed: ["10.0.0.0/8"], basicAuth: { secretId: "s" } } } });
  const text = `https://${SHOP}/admin → web:9000 (route admin, 1 active task, allow, basic-auth)`;
  t.is(ofHost(objects, `${SHOP}/admin/x`).findings[0]?.text, text);
  t.deepEqual(routeRows(objects.ingress).map(detailsText), ["", "admin: allow, basic-auth"]);
  t.deepEqual(dashboardRows(snapshotOf(objects), {}, NOW_MS).rows[1]?.shares[0]?.details, [
    "route admin",
    "allow",
    "basic-auth",
  ]);
});

test("a closed route is one problem, with the command that opens it", (t) => {
  const closedBecause = 'there is no policy sso: create it with "tsctl ingress policy set sso KEY=VALUE"';
  const closure = { closedBecause, text: "there is no policy sso", command: "tsctl ingress policy set sso KEY=VALUE" };
  const unmet = [
    { serviceId: WEB.id, text: `route ${SHOP}/admin is closed, and answers 503: ${closedBecause}`, closure },
  ];
  const objects = serving([WEB], { rules: { admin: { closedBecause } }, unmet, lastMinute: [100, 100] });
  t.deepEqual(lines(objects), [
    `error web | ${SHOP}/admin is closed and answers 503 | there is no policy sso | tsctl ingress policy set sso KEY=VALUE`,
  ]);
  t.true(statuses(objects).includes(`${SHOP}/admin Closed`));
});

test("a login service without tasks is a problem of the routes that ask it", (t) => {
  const login = routed("sso", { host: "sso.test" }, 0);
  const objects = serving([WEB, login], { rules: { admin: { forwardAuth: { serviceId: login.id } } } });
  t.true(
    lines(objects).includes(
      `error web | nobody can log in to ${SHOP}/admin | its login service sso has no active task | tsctl why sso`,
    ),
  );
  t.true(statuses(objects).includes(`${SHOP}/admin No login service`));
});
