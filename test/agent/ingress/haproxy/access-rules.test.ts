/** The pure parts of access control. */
import test from "ava";
import { pathsOf } from "../../../../src/agent/ingress/haproxy/paths.js";
import { accessRules } from "../../../../src/agent/ingress/haproxy/rules/access.js";
import { FairQueue } from "../../../../src/agent/ingress/passwords/fair-queue.js";
import { RouteRules } from "../../../../src/api/generated/tswarm/v1/route_rules.js";

const CONTEXT = { paths: pathsOf("/run/proxy"), scope: "web", passwordFiles: [], loginBackend: "login" };
const login = (url: string) => ({ forwardAuth: { serviceId: "login", upstream: { url, skipsVerification: false } } });
const UNUSABLE: readonly Partial<RouteRules>[] = [
  { allowed: ["10.0.0.0/8", "10.0.0.1 || TRUE"] },
  { allowed: ["example.com"] },
  { rateLimit: { requests: 0, periodSeconds: 60 } },
  { rateLimit: { requests: 1, periodSeconds: 2 } },
  ...["a'b", "a\n", "a|b", "*", "a*b", "h*", "content_length", "x-forwarded-*"].map((name) => ({
    identityHeaders: [name],
  })),
  { basicAuth: { secretId: "missing" } },
  login(""),
  login("http://login/a' if FALSE '"),
];

for (const rules of UNUSABLE) {
  test(`${JSON.stringify(rules)} closes the route`, (t) => {
    const { admission, signIn, refusal } = accessRules(RouteRules.fromPartial(rules), CONTEXT);
    t.regex(refusal ?? "", /^the .* not valid$/);
    t.regex([...admission, ...signIn].join("\n"), /^http-request return status 503 [^\n]*"$/);
  });
}

test("clients take turns in the queue, and the one with the most makes room", (t) => {
  const queue = new FairQueue<string>({ each: 3, all: 4 });
  const refused = ["a1", "a2", "a3", "a4", "b1", "c1", "c2", "d1", "e1"].map((item) => queue.add(item[0]!, item));
  t.deepEqual(refused.filter(Boolean), ["a4", "a3", "c2", "a2", "e1"]);
  t.deepEqual([queue.take(), queue.take(), queue.take()], ["a1", "b1", "c1"]);
  for (const item of ["d2", "d3", "a5"]) t.is(queue.add(item[0]!, item), undefined);
  t.deepEqual(
    Array.from({ length: 5 }, () => queue.take()),
    ["d1", "a5", "d2", "d3", undefined],
  );
});
