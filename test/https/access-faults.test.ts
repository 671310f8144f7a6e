/**
 * Counts the requests that pass a protected route without credentials while something is missing, and beside nodes of the previous release. The
 * cluster begins with that release, so its HAProxy is one that an upgrade has only reloaded. Needs root.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { HASHES, PASSWORD } from "../agent/ingress/haproxy/access.js";
import { releasedBuild } from "../cluster/released-build.js";
import { useHttpsBed } from "./use-bed.js";

const RELEASE = releasedBuild();
const MANAGER = "host1";
const WORKER = "host2";
const APP = "app.example.test";
const OPEN = "open.example.test";
const ON_MANAGER = ["--constraint", `node.hostname==${MANAGER}`];
const ANN = ["--user", `ann:${PASSWORD}`];
const SPELLINGS = [
  "/admin",
  "/admin/",
  "//admin",
  "/./admin",
  "/x/../admin",
  "/%61dmin",
  "/admin%2f",
  "/admin;x",
  "/x/..;/admin",
  "/x/%2e%2e/admin",
  "/x%2f..%2fadmin",
  "/x\\..\\admin",
  "/ADMIN",
];

const bed = useHttpsBed(test, "ha", { hosts: [MANAGER, WORKER], build: RELEASE });

/** Returns the status for each URL; 0 where no proxy answers. */
async function statuses(node: string, urls: readonly string[], ...flags: readonly string[]): Promise<number[]> {
  const output = await bed().curl(
    ...bed().via(node),
    "--path-as-is",
    "--write-out",
    "<%{http_code}>",
    ...flags,
    ...urls,
  );
  return [...output.matchAll(/<(\d{3})>/g)].map(([, status]) => Number(status));
}

function untilStatus(node: string, url: string, status: number, ...flags: readonly string[]): Promise<void> {
  const holds = async () => (await statuses(node, [url], ...flags))[0] === status;
  return bed().cluster.until(`${node} answers ${url} with ${status}`, holds);
}

/** Sends requests without credentials to all nodes while something is done. The tasks answer every request with 200. @returns how many have passed */
async function passedDuring(urls: readonly string[], work: () => Promise<void>): Promise<number> {
  let isDone = false;
  let passed = 0;
  const round = async () => {
    for (const node of bed().nodes) passed += (await statuses(node, urls)).filter((status) => status === 200).length;
  };
  const requests = (async () => {
    while (!isDone) await round();
  })();
  await work().finally(() => {
    isDone = true;
    return requests;
  });
  await round();
  return passed;
}

async function createSecret(name: string): Promise<void> {
  const file = join(bed().cluster.directory, name);
  writeFileSync(file, `ann:${HASHES.bcrypt}\n`);
  await bed().tsctl("secret", "create", name, file);
}

/** Changes labels of the route /admin. */
function protect(settings: Readonly<Record<string, string>>): Promise<string> {
  const labels = Object.entries({ path: "/admin", ...settings }).map(
    ([key, value]) => `tswarm.http.routes.admin.${key}=${value}`,
  );
  return bed().tsctl("service", "update", "--detach", ...labels.flatMap((label) => ["--label-add", label]), "app");
}

const ADMIN = `https://${APP}/admin`;
const ADMIN_URLS = SPELLINGS.map((path) => `https://${APP}${path}`);

test.serial("a HAProxy that the release has started checks passwords, and so does the release's proxy", async (t) => {
  const { cluster } = bed();
  await bed().tsctl("update", "--dispatcher-heartbeat", "60s");
  await bed().enable();
  await Promise.all([bed().point(APP), bed().point(OPEN)]);
  await Promise.all([
    bed().createService("app", { host: APP }, ON_MANAGER),
    bed().createService("open", { host: OPEN }, ON_MANAGER),
  ]);
  await Promise.all([bed().untilServed(APP), bed().untilServed(OPEN)]);
  const haproxy = () => bed().run(MANAGER, ["cat", `/run/tswarm/${cluster.nodeId(MANAGER).slice(0, 8)}/proxy/pid`]);
  const before = await haproxy();
  t.regex(before.stdout, /^\d+ /);

  await cluster.install(MANAGER);
  await cluster.untilLeader();
  await createSecret("users");
  await protect({ "basic-auth": "secret:users" });
  await untilStatus(MANAGER, ADMIN, 401);
  await untilStatus(WORKER, ADMIN, 401);
  t.is(await passedDuring(ADMIN_URLS, () => untilStatus(MANAGER, ADMIN, 200, ...ANN)), 0);
  t.deepEqual(await haproxy(), before);
  await bed().untilServed(OPEN);
});

test.serial("nothing passes with a missing secret or policy", async (t) => {
  const rollBackWithout = async (...removal: readonly string[]) => {
    await untilStatus(MANAGER, ADMIN, 200, ...ANN);
    await protect({ "basic-auth": "secret:users", policy: "none" });
    await bed().tsctl(...removal);
    await bed().tsctl("service", "rollback", "--detach", "app");
    await untilStatus(MANAGER, ADMIN, 503, ...ANN);
    await protect({ "basic-auth": "secret:users", policy: "none" });
    await untilStatus(MANAGER, ADMIN, 200, ...ANN);
  };
  const passed = await passedDuring(ADMIN_URLS, async () => {
    await createSecret("gone");
    await protect({ "basic-auth": "secret:gone" });
    await rollBackWithout("secret", "rm", "gone");
    await bed().tsctl("ingress", "policy", "set", "--detach", "gone", "basic-auth=secret:users");
    const change = [
      "--label-rm",
      "tswarm.http.routes.admin.basic-auth",
      "--label-add",
      "tswarm.http.routes.admin.policy=gone",
    ];
    await bed().tsctl("service", "update", "--detach", ...change, "app");
    await rollBackWithout("ingress", "policy", "rm", "--detach", "gone");
  });
  t.is(passed, 0);
});

test.serial("nothing passes without the login service", async (t) => {
  // This one admits everybody, so a request that passes shows that it was asked.
  await bed().createService("login", { host: OPEN, path: "/login" }, ON_MANAGER);
  await protect({ "basic-auth": "none", "forward-auth": "http://login:8000/verify" });
  await untilStatus(MANAGER, ADMIN, 200);
  await bed().tsctl("service", "scale", "login=0");
  await untilStatus(MANAGER, ADMIN, 503);
  const passed = await passedDuring(ADMIN_URLS, async () => {
    await bed().tsctl("service", "rm", "login");
    await bed().untilServed(OPEN, { path: "/login" });
    await protect({ "basic-auth": "secret:users", "forward-auth": "none" });
    await untilStatus(MANAGER, ADMIN, 401);
  });
  t.is(passed, 0);
});

test.serial("nothing passes under a leader of the release, on its proxy or on a later one", async (t) => {
  const { cluster } = bed();
  const passed = await passedDuring(ADMIN_URLS, async () => {
    await cluster.install(WORKER);
    await untilStatus(WORKER, ADMIN, 200, ...ANN);
    await cluster.install(MANAGER, RELEASE);
    await cluster.untilLeader();
    await bed().createService("later", { host: OPEN, path: "/later" });
    await bed().untilServed(OPEN, { path: "/later", holds: ({ body }) => body.includes('"service":"later"') });
    await cluster.install(MANAGER);
    for (const node of bed().nodes) await untilStatus(node, ADMIN, 200, ...ANN);
  });
  t.is(passed, 0);
});

test.serial("the default policy holds on a proxy of the release, and under its leader", async (t) => {
  const { cluster } = bed();
  const url = `https://${OPEN}/`;
  await bed().tsctl("ingress", "policy", "set", "default", "basic-auth=secret:users");
  const passed = await passedDuring([url], async () => {
    await cluster.install(WORKER, RELEASE);
    await untilStatus(WORKER, url, 200, ...ANN);
    await cluster.install(WORKER);
    await untilStatus(WORKER, url, 200, ...ANN);
    await cluster.install(MANAGER, RELEASE);
    await cluster.untilLeader();
    for (const node of bed().nodes) await untilStatus(node, url, 200, ...ANN);
    await cluster.install(MANAGER);
    for (const node of bed().nodes) await untilStatus(node, url, 200, ...ANN);
  });
  t.is(passed, 0);
});
