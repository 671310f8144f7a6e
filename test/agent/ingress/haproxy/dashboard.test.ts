/** Follows the manual's recipe for the dashboard behind the proxy, with the real tsctl, dashboard and HAProxy. */
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import test from "ava";
import { until } from "../../../../scripts/fabric/poll.js";
import { serveDashboard } from "../../../../src/daemon/dashboard/serve.js";
import { routeTable } from "../../../../src/manager/features/ingress/route-table.js";
import { splitWords } from "../../../../src/model/text/split-words.js";
import { outputOf, Tab, tsctlAt } from "../../../dashboard/server/client.js";
import { chapters, codeBlock } from "../../../docs/markdown.js";
import { ownLoopbackAddress } from "../../../loopback-address.js";
import { TestCluster } from "../../../manager/test-cluster.js";
import { temporaryDirectory } from "../../../temporary-directory.js";
import { open, send } from "./clients.js";
import { RunningHaproxy } from "./running-haproxy.js";
import { certificate } from "./tasks.js";
import { withRules } from "./wanted.js";

test("the dashboard works behind the proxy under its name, and still refuses other names and sites", async (t) => {
  const recipe = chapters("docs/reference/dashboard.md").get("Behind the HTTPS proxy")!;
  const [, documented = "", name = ""] = /--dashboard-addr (\S+) --dashboard-name ([^"]+)/.exec(recipe)!;
  const cluster = await TestCluster.start(t, 0);
  const tsctl = tsctlAt(cluster.socket);
  await outputOf(tsctl(...splitWords(codeBlock(recipe, "sh").replaceAll("\\\n", ""))!.slice(1)));
  const token = await outputOf(tsctl("dashboard", "token", "create", "ann"));

  const host = ownLoopbackAddress();
  const probe = createServer().listen(0, host);
  await once(probe, "listening");
  const { port } = probe.address() as AddressInfo;
  await once(probe.close(), "close");
  const context = {
    state: { path: temporaryDirectory(t) },
    sockets: { control: cluster.socket },
    flags: { containers: { engineSocket: undefined } },
    log: () => {},
  };
  const listener = await serveDashboard(context, { address: { host, port }, files: undefined, names: [name] });
  t.teardown(() => listener.close());
  // The labels cannot name a loopback address.
  const [route] = cluster.manager.store.view(routeTable).routes;
  const rules = route!.shares[0]!.rules!;
  t.is(rules.upstream!.url, `https://${documented}`);
  const moved = withRules(route!, { ...rules, upstream: { ...rules.upstream!, url: `https://${host}:${port}` } });
  const both = certificate("c1", [name, "other.test"]);
  const proxy = await RunningHaproxy.start(t, {
    routes: [moved, { ...moved, host: "other.test" }],
    certificates: { [name]: both, "other.test": both },
  });

  const site = `https://${name}`;
  const logIn = (origin: string) =>
    send(proxy, `${site}/api/login`, {
      method: "POST",
      headers: { origin, "content-type": "application/json" },
      body: JSON.stringify({ token }),
    });
  t.like(await send(proxy, site), { status: 200, headers: { "x-frame-options": "DENY" } });
  t.is((await send(proxy, "https://other.test")).status, 421);
  t.is((await logIn("https://other.test")).status, 403);
  t.is((await send(proxy, `${site}/api/stream`)).status, 401);
  const { key } = JSON.parse((await logIn(site)).body) as { key: string };
  const headers = { authorization: `Bearer ${key}`, "sec-fetch-site": "same-origin", "accept-encoding": "gzip" };
  const [stream] = await once(open(proxy, `${site}/api/stream`, { headers }).end(), "response");
  const tab = new Tab(stream);
  t.teardown(() => tab.close());
  await until("the stream has the cluster's status", () => tab.status !== undefined);
  t.false(tab.hasEnded);
});
