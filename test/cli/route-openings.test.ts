/** Tests that every kind of change that admits more clients to a route says so, with a real manager. */
import test, { type ExecutionContext } from "ava";
import { POLICIES } from "../../src/manager/features/ingress/policy-records.js";
import { storeUnchecked } from "../manager/allow-lists/bed.js";
import { TestCluster } from "../manager/test-cluster.js";
import { execute, start } from "./run.js";

const USERS = "anna:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n";

/** Returns a service's command line. @param keys those of its routes, as "KEY=VALUE KEY=VALUE" */
function create(name: string, keys: string, flags = ""): string {
  const labels = `host=a.test port=80 ${keys}`.trim().replace(/(^| )/g, "$1--label tswarm.http.");
  return `service create --detach --replicas 0 --name ${name} ${labels} ${flags}-- sleep 1`;
}
const policy = (words: string) => `ingress policy set --detach ${words}`;
const update = (flags: string) => `service update --detach ${flags} web`;

async function startCluster(t: ExecutionContext, lines: readonly string[]) {
  const cluster = await TestCluster.start(t, 0);
  const tsctl = async (line: string) => {
    const outcome = await execute(["-s", cluster.socket, ...line.split(" ")]);
    if (outcome.status !== 0 && !line.startsWith("why")) throw new Error(`${line}: ${outcome.stderr}`);
    return outcome;
  };
  await start(["-s", cluster.socket, "secret", "create", "users", "-"], {}, { input: USERS }).outcome;
  await tsctl("ingress enable --detach --email admin@example.test");
  for (const line of lines) await tsctl(line);
  return { cluster, tsctl };
}

const PASSWORD = "basic-auth=secret:users";
const SHARED = [create("web", `weight=1 ${PASSWORD}`), create("canary", "weight=1")];
const OFFICE = [policy("office allow=10.1.0.0/16"), create("web", "policy=office")];

const CASES: Readonly<
  Record<string, readonly [before: readonly string[], change: string, warning: RegExp | undefined]>
> = {
  "a removed label": [
    [create("web", PASSWORD)],
    update("--label-rm tswarm.http.basic-auth"),
    /^service web: route a\.test\/ becomes less protected: it no longer asks for a password$/,
  ],
  "a rollback": [
    [create("web", ""), update(`--label-add tswarm.http.${PASSWORD}`)],
    "service rollback --allow-opening --detach web",
    /no longer asks for a password/,
  ],
  "a key that leaves a policy": [
    OFFICE,
    policy("office --rm allow"),
    /^service web: .* admits clients from every address$/,
  ],
  "a wider list": [OFFICE, policy("office allow=10.0.0.0/8"), /admits clients from more addresses/],
  "a denied path that goes": [
    [create("web", "routes.x.path=/metrics routes.x.deny=true")],
    update("--label-rm tswarm.http.routes.x.path --label-rm tswarm.http.routes.x.deny"),
    /a\.test\/metrics becomes less protected: it was blocked .* lifts the block$/,
  ],
  "a protected prefix that becomes an exact path": [
    [create("web", `routes.x.path=/admin routes.x.${PASSWORD}`)],
    update("--label-add tswarm.http.routes.x.path-match=exact"),
    /a\.test\/admin becomes less protected/,
  ],
  "a route that leaves the VPN": [
    [create("web", "listen=100.64.0.0/10")],
    update("--label-rm tswarm.http.listen"),
    /can be reached on more of the nodes' IP addresses$/,
  ],
  "a narrower list": [OFFICE, policy("office allow=10.1.2.0/24"), undefined],
  "the removal of the default policy": [
    [policy(`default ${PASSWORD}`), create("web", "")],
    "ingress policy rm --detach default",
    /no longer asks for a password/,
  ],
  "a policy without access rules that a service drops": [
    [policy("fast compress=true"), create("web", "policy=fast")],
    update("--label-rm tswarm.http.policy"),
    undefined,
  ],
  "the removal of the service that has lent its password": [
    SHARED,
    "service rm web",
    /^service canary: route a\.test\/ becomes less protected/,
  ],
  "the removal of its stack": [
    [create("web", `weight=1 ${PASSWORD}`, "--label com.docker.stack.namespace=shop "), SHARED[1]!],
    "stack rm --detach shop",
    /^service canary: route a\.test\/ becomes less protected/,
  ],
  "the end of its route": [
    SHARED,
    update(["host", "port", "weight", "basic-auth"].map((key) => `--label-rm tswarm.http.${key}`).join(" ")),
    /^service canary: route a\.test\/ becomes less protected/,
  ],
  "the removal of the service that has borrowed one": [SHARED, "service rm canary", undefined],
  "a protected path that falls to another service": [
    [create("web", `path=/admin ${PASSWORD}`), create("site", "")],
    "service rm web",
    /^service site: route a\.test\/admin becomes less protected/,
  ],
  "a protected host that falls to a wildcard": [
    [
      create("web", `certificate=none ${PASSWORD}`),
      create("rest", "host=*.test certificate=none").replace("--label tswarm.http.host=a.test ", ""),
    ],
    "service rm web",
    /^service rest: route a\.test\/ becomes less protected/,
  ],
  "an open path below a protected one": [
    [create("web", PASSWORD)],
    create("hooks", "path=/hooks"),
    /a\.test\/hooks becomes less protected/,
  ],
};

for (const [name, [before, change, warning]] of Object.entries(CASES)) {
  test(`${name} ${warning ? "gets one warning" : "gets no warning"}`, async (t) => {
    const { tsctl } = await startCluster(t, before);
    const { stderr } = await tsctl(change);
    const warnings = [...stderr.matchAll(/warning: (.*(?:less protected|opens|published|loses).*)/g)].map(
      ([, text]) => text!,
    );
    t.is(warnings.length, warning ? 1 : 0, stderr);
    if (warning) t.regex(warnings[0]!, warning);
  });
}

test("a warning names the removed stack that a password came from", async (t) => {
  const { tsctl } = await startCluster(t, CASES["the removal of its stack"]![0]);
  t.regex(
    (await tsctl("stack rm --detach shop")).stderr,
    /came from service web of stack shop, which is being removed/,
  );
});

test("an opening is in the history, and a published port beside a protected route stays in why", async (t) => {
  const { cluster, tsctl } = await startCluster(t, [create("web", "", "--publish 8080:80 ")]);
  const [web] = cluster.manager.store.view((read) => read.all("service"));
  await storeUnchecked(cluster, web!.id, {
    ...web!.spec!.annotations!.labels,
    "tswarm.http.basic-auth": "secret:users",
  });
  t.regex(
    (await tsctl("why web")).stdout,
    /a published port bypasses the access rules of a\.test.*--publish-rm 80 web/s,
  );
  await tsctl(update("--label-rm tswarm.http.basic-auth"));
  t.notRegex((await tsctl("why web")).stdout, /published port/);
  const events = start(["-s", cluster.socket, "events", "--since", "2025-01-01T00:00:00Z", "--filter", "event=open"]);
  t.teardown(() => events.signal("SIGKILL"));
  await t.notThrowsAsync(
    events.untilOutput(async () => {}, /route a\.test\/ becomes less protected: it no longer asks for a password/),
  );
});

test("why names an allow=none from before, until its advice is followed", async (t) => {
  const { cluster, tsctl } = await startCluster(t, [create("web", "")]);
  const [web] = cluster.manager.store.view((read) => read.all("service"));
  await storeUnchecked(cluster, web!.id, { ...web!.spec!.annotations!.labels, "tswarm.http.allow": "none" });
  t.regex((await tsctl("why web")).stdout, /allow=none admits every address.*allow=0\.0\.0\.0\/0,::\/0/s);
  t.is((await tsctl(update("--label-add tswarm.http.allow=0.0.0.0/0,::/0"))).stderr, "");
  t.notRegex((await tsctl("why web")).stdout, /admits every address/);
});

test("why names an allow=none that a policy has from before, until its advice is followed", async (t) => {
  const { cluster, tsctl } = await startCluster(t, [policy("staff compress=true"), create("web", "policy=staff")]);
  await cluster.manager.store.update((tx) => {
    POLICIES.put(tx, { ...POLICIES.get(tx, "staff")!, settings: { allow: "none" } });
  });
  t.regex(
    (await tsctl("why web")).stdout,
    /policy staff,\s+allow=none\s+admits\s+every\s+address.*policy set staff '?allow=0/s,
  );
  await tsctl(policy("staff allow=0.0.0.0/0,::/0"));
  t.notRegex((await tsctl("why web")).stdout, /admits every address/);
});

test("why names the suffixes of a path that was protected before, until its advice is followed", async (t) => {
  const { cluster, tsctl } = await startCluster(t, [create("web", "routes.admin.path=/admin")]);
  const [web] = cluster.manager.store.view((read) => read.all("service"));
  const deny = { "tswarm.http.routes.admin.deny": "true" };
  await storeUnchecked(cluster, web!.id, { ...web!.spec!.annotations!.labels, ...deny });
  await cluster.manager.idle();
  t.regex((await tsctl("why web")).stdout, /rules of a\.test\/admin do not cover suffixes,\s+as in \/admin\.json/);
  const keys = ["dot.path=/admin.", "dot.path-match=starts-with", "dot.deny=true", "new.path=/new", "new.deny=true"];
  await tsctl(update(keys.map((key) => `--label-add tswarm.http.routes.${key}`).join(" ")));
  await cluster.manager.idle();
  t.notRegex((await tsctl("why web")).stdout, /suffixes/);
});
