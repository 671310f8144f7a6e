/** Tests exact, denied and redirected paths as a user sets and sees them, with a real manager. */

import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import { oneLine } from "../../src/model/text/message-parts.js";
import { TestCluster } from "../manager/test-cluster.js";
import { execute } from "./run.js";

async function startCluster(t: ExecutionContext) {
  const { socket } = await TestCluster.start(t, 0);
  const tsctl = (line: string) => execute(["-s", socket, ...line.split(" ")]);
  /** @param keys those of its routes, as "KEY=VALUE KEY=VALUE" */
  const create = (name: string, keys: string) => {
    const labels = `host=a.test certificate=none ${keys}`.replace(/(^| )/g, "$1--label tswarm.http.");
    return tsctl(`service create --detach --replicas 0 --name ${name} ${labels} -- sleep 1`);
  };
  await tsctl("ingress enable --detach --email admin@example.test");
  return { tsctl, create };
}

test("routes that match one path differently are claimed and shown apart", async (t) => {
  const { tsctl, create } = await startCluster(t);
  t.like(await create("app", "port=80 path=/app"), { status: 0, stderr: "" });
  t.like(await create("slash", "path=/app path-match=exact redirect=/app/"), { status: 0, stderr: "" });
  t.like(await create("guard", "path=/app/admin path-match=starts-with deny=true"), { status: 0, stderr: "" });
  t.regex(
    (await create("rival", "port=80 path=/app path-match=exact")).stderr,
    /the route for the exact path \/app of a\.test is already in use by service slash/,
  );
  t.is((await tsctl("service update --detach --http-path-add /tmp/ guard")).status, 0);
  const { stdout } = await tsctl("ingress ls");
  t.deepEqual(
    stdout
      .trim()
      .split("\n")
      .slice(1)
      .map((line) => line.replace(/ +/g, " ").trim()),
    [
      "a.test/app app 0 0 0 none",
      "a.test/app$ slash - 0 0 none redirect to /app/",
      "a.test/app/admin* guard - 0 0 none deny",
      "a.test/tmp/* guard - 0 0 none deny",
    ],
  );
  const summaries = {
    "a.test/app": /redirected to \/app\//,
    "a.test/app/": /routed to app/,
    "a.test/app/admin.php": /denied by guard/,
    "a.test/app$": /redirected to \/app\//,
    "a.test/tmp": /no service has a route for this address/,
  };
  for (const [address, summary] of Object.entries(summaries))
    t.regex((await tsctl(`why ${address}`)).stdout.split("\n")[0]!, summary, address);
  t.regex(
    (await tsctl("why a.test/tmp")).stdout.replace(/\s+/g, " "),
    /^Address a\.test\/tmp: .* only for other paths\. Service app has a route for \/app and the paths below it\. Service slash has a route for the exact path \/app\. Service guard has a route for all paths that begin with \/app\/admin\. Service guard has .* final slash is missing/,
  );
  t.notRegex((await tsctl("why guard")).stdout, /no task takes the requests/);
});

test("a loop is refused, within a service and across two, and named when a removal makes one", async (t) => {
  const { tsctl, create } = await startCluster(t);
  const refusals = {
    "path=/app redirect=/app/": /would redirect to itself; .*\.old\.path-match=exact, \S+\.old\.redirect=\/app\/\n$/,
    "path=/app path-match=exact redirect=/app":
      /redirect: the redirect would loop \(a\.test\/app → a\.test\/app\); change/,
    "redirect=/app/":
      /the redirect would loop \(a\.test\/ → a\.test\/app\/\); .* or set tswarm\.http\.path-match=exact, which .*\n$/,
    "path=/x$ port=80": /remove the final \$ from the path; .* label tswarm\.http\.path-match to exact\n$/,
    "path-match=prefix port=80": /"prefix" is not one of the values segments, exact or starts-with/,
    "deny=false": /tswarm\.http\.port is missing/,
  };
  for (const [keys, message] of Object.entries(refusals)) t.regex(oneLine((await create("bad", keys)).stderr), message);
  t.is((await create("one", "path=/x path-match=exact redirect=/y")).status, 0);
  t.regex((await create("two", "path=/y path-match=exact redirect=/x")).stderr, /a\.test\/y → a\.test\/x → a\.test\/y/);
  t.is((await create("app", "port=80 path=/app")).status, 0);
  t.is((await create("root", "redirect=/app/")).status, 0);
  await tsctl("service rm app");
  t.regex((await tsctl("why root")).stdout, /route a\.test\/ redirects in a loop/);
  t.is((await tsctl("service update --detach --label-add tswarm.http.compress=true root")).status, 0);
});

test("a stack may have a redirect before its target, but no loop", async (t) => {
  const { tsctl } = await startCluster(t);
  const folder = mkdtempSync(join(tmpdir(), "route-paths-"));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const service = (keys: string) => {
    const labels = `host=a.test certificate=none ${keys}`.split(" ").map((pair) => `tswarm.http.${pair}`);
    return { image: "web:1", deploy: { replicas: 0, labels } };
  };
  const deploy = (target: string) => {
    const services = { first: service("redirect=/app/"), second: service(target) };
    writeFileSync(join(folder, "compose.yaml"), JSON.stringify({ services }));
    return tsctl(`stack deploy --detach --resolve-image never -c ${folder}/compose.yaml shop`);
  };
  t.regex((await deploy("port=80 path=/other")).stderr, /the redirect would loop/);
  t.is((await tsctl("service ls -q")).stdout, "");
  t.like(await deploy("port=80 path=/app"), { status: 0 });
});

test("a new allow=none is refused in a label and in a policy, and the offered list lifts an inherited one", async (t) => {
  const { tsctl, create } = await startCluster(t);
  const refused = await create("web", "port=80 routes.x.path=/x routes.x.allow=none");
  t.is(refused.status, 1);
  t.regex(
    oneLine(refused.stderr),
    /tswarm\.http\.routes\.x\.allow=none would admit every address; .*routes\.x\.allow=0\.0\.0\.0\/0,::\/0; .*routes\.x\.deny=true/,
  );
  const policy = await tsctl("ingress policy set --detach office allow=none");
  t.is(policy.status, 1);
  t.regex(oneLine(policy.stderr), /allow=none would admit every address; .* admit nobody, set deny=true/);
  await tsctl("ingress policy set --detach default allow=10.0.0.0/8");
  t.like(await create("web", "port=80 allow=0.0.0.0/0,::/0"), { status: 0, stderr: "" });
  t.is((await tsctl("service update --detach --publish-add 8080:80 web")).status, 0, "the route has no list");
});
