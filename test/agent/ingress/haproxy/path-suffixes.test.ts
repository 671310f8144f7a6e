/** The access rules of "/admin" cover "/admin.json" in a real HAProxy, and admitted requests go where they went before. */
import test from "ava";
import { withSuffixRoutes } from "../../../../src/model/ingress/path-suffixes.js";
import { HASHES } from "./access.js";
import { answerer, seenIn, send } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { Task } from "./tasks.js";
import { plain, withRules } from "./wanted.js";

const HERE = { allowed: ["127.0.0.0/8"] };
const ELSEWHERE = { allowed: ["192.0.2.0/24"] };

const ROUTES = [
  plain("a.test", "web"),
  withRules(plain("a.test/admin", "admin"), ELSEWHERE),
  plain("a.test/admin.css", "web"),
  withRules(plain("a.test/staff", "admin"), HERE),
  withRules(plain("a.test/metrics$", "admin"), { denies: true }),
  withRules(plain("a.test/earlier", "admin"), ELSEWHERE),
  withRules(plain("a.test/users", "admin"), { basicAuth: { secretId: "users" } }),
  withRules(plain("a.test/api", "web"), { stripsPrefix: true }),
  withRules(plain("a.test/api/keys", "admin"), HERE),
  withRules(plain("office.test", "web"), ELSEWHERE),
  withRules(plain("office.test/admin", "admin"), HERE),
  withRules(plain("alone.test/admin", "admin"), HERE),
  plain("*.wild.test", "web"),
  plain("*.wild.test/admin.css", "admin"),
  withRules(plain("x.wild.test/admin", "admin"), ELSEWHERE),
];

const ANSWERS: Readonly<Record<string, string | number>> = {
  "a.test/admin.json": 403,
  "a.test/admin.json?x=1": 403,
  "a.test/admin.php/x": 403,
  "a.test/admin.": 403,
  "a.test/admin%2ejson": 400,
  "a.test/ADMIN.json": 400,
  "a.test//admin.json": 400,
  "a.test/x/../admin.json": 400,
  "a.test/admins": "web",
  "a.test/admin.css": "web",
  "a.test/staff": "admin",
  "a.test/staff.json": "web",
  "a.test/metrics.json": 403,
  "a.test/earlier.json": "web",
  "a.test/users.json": 401,
  "office.test/admin.json": 403,
  "alone.test/admin.json": 404,
  "x.wild.test/admin.json": 403,
  "x.wild.test/admin.css": "admin",
  "y.wild.test/admin.json": "web",
};

test("a protected path with a suffix passes the access rules of both routes, and keeps its own route", async (t) => {
  const tasks = await Promise.all(["web", "admin"].map((name) => Task.start(t, name)));
  const proxy = await RunningHaproxy.start(t, {
    routes: withSuffixRoutes(ROUTES, (_, name) => name !== "a.test/earlier"),
    servers: Object.fromEntries(tasks.map((task) => [task.taskId, [task]])),
    passwordFiles: [{ secretId: "users", text: `ann:${HASHES.bcrypt}\n` }],
  });
  for (const [address, expected] of Object.entries(ANSWERS))
    t.is(await answerer(proxy, `http://${address}`), expected, address);
  t.like(seenIn(await send(proxy, "http://a.test/api/keys.json")), { url: "/keys.json" });
});
