/** Tests what `why`, the dashboard and Debian's Prometheus with the shipped rules say of a real ingress, through its faults. Needs root. */
import { join } from "node:path";
import test from "ava";
import { untilSeen } from "../../scripts/fabric/poll.js";
import { openConnection } from "../../src/client/open-connection.js";
import { serveOnLoopback } from "../../src/dashboard/server/loopback.js";
import { BUILD } from "../../src/host/installation.js";
import { grafanaQueries } from "../daemon/metrics/shipped-files.js";
import { launchBrowser, openLink, openSection, PATIENCE_MS } from "../dashboard/browser/browser.js";
import { METRICS_PORT, Prometheus } from "../monitoring/prometheus.js";
import { CLIENT } from "./bed.js";
import { useHttpsBed } from "./use-bed.js";

const SHOP = "shop.example.test";
const CLOSED = "closed.example.test";
const FAILING = `require("http").createServer((_, response) => response.writeHead(500).end()).listen(8000, "0.0.0.0")`;

const bed = useHttpsBed(test, "hm", {
  hosts: ["host1"],
  daemonArguments: ["--metrics-addr", `0.0.0.0:${METRICS_PORT}`],
});

/** Waits until `tsctl why`, put on one line, says something. */
async function untilWhySays(words: RegExp, ...args: readonly string[]): Promise<void> {
  const says = (said: string) => words.test(said.replace(/\s+/g, " "));
  await untilSeen(
    `why ${args.join(" ")} says ${words}`,
    () => bed().tsctl("why", ...args),
    says,
    bed().cluster.polling,
  );
}

test.serial("a route that is off, a closed port, server errors and a wrong port are explained", async (t) => {
  const { cluster } = bed();
  const prometheus = await Prometheus.start(cluster, CLIENT);
  await bed().point(SHOP);
  await bed().createService("shop", { host: SHOP });
  await untilWhySays(/nothing serves shop.example.test .* tsctl ingress enable/, SHOP);

  await bed().enable();
  await bed().untilServed(SHOP);
  await untilWhySays(
    /routed to shop, with 1 active task. Nothing is wrong.* issued by .*Pebble/,
    `https://${SHOP}/cart`,
  );
  await untilWhySays(/^Nothing is wrong with 1 service, 1 route and 1 node/);
  await untilWhySays(/no service has a route for this address/, "www.example.test");
  await untilWhySays(/HAProxy \S+ serves the current routes/, "host1");
  await prometheus.untilHolds(`tswarm_ingress_certificate_expiry_timestamp_seconds{host="${SHOP}"} > time()`);
  await prometheus.untilFiring();

  await bed().point(CLOSED, [CLIENT]);
  await bed().createService("api", { host: `${SHOP},${CLOSED}`, path: "/api" }, [], [process.execPath, "-e", FAILING]);
  const load = `while :; do curl --silent --insecure --noproxy '*' --max-time 5 https://${SHOP}/api https://${SHOP}/; sleep 0.2; done`;
  cluster.spawn(CLIENT, ["sh", "-c", `exec >/dev/null; ${load}`]);
  await untilWhySays(/it has no certificate Cause: port 80 of closed.example.test is closed/, CLOSED);
  await untilWhySays(/service api: 100% of its requests fail/, `${SHOP}/api`);
  await untilWhySays(
    /Nothing is wrong.* shop: [1-9]\d* requests? in the last minute, 0 with status 4xx, 0 with 5xx/,
    "shop",
  );
  await prometheus.untilFiring(
    `TswarmHostCertificateMissing: tsctl why --type host '${CLOSED}'`,
    "TswarmHttpServerErrors: tsctl why api",
  );
  await prometheus.untilHolds(`tswarm_ingress_certificate_missing{host="${CLOSED}",cause="port_closed"}`);
  t.deepEqual(
    grafanaQueries().filter((query) => query.includes("tswarm_ingress_") && !prometheus.hadResult(query)),
    [],
    "panels without data",
  );

  const connection = openConnection({ kind: "unix", path: cluster.socket }, { timeoutMs: PATIENCE_MS });
  t.teardown(() => connection.close());
  const links: string[] = [];
  const defects: string[] = [];
  const dashboard = await serveOnLoopback({
    connection,
    session: { name: "alice", role: "viewer" },
    assets: join(BUILD, "bundles"),
    onLink: (link) => links.push(link),
    log: (line) => defects.push(line),
  });
  t.teardown(() => dashboard.close());
  const browser = await launchBrowser();
  t.teardown(() => browser.close());
  const { page, complaints } = await openLink(browser, links[0]!);
  await page
    .getByRole("region", { name: /need attention/ })
    .getByRole("link", { name: CLOSED })
    .click();
  await page.getByRole("row", { name: `${CLOSED} Port 80 closed` }).waitFor();
  await openSection(page, "Ingress");
  await page.getByRole("row", { name: /^shop.example.test\/api Server errors api 1 [\d.<]+ 100 %/ }).waitFor();
  await page.getByRole("row", { name: /^shop.example.test Serving shop 1 [\d.<]+ 0 %/ }).waitFor();
  await openSection(page, "Traffic");
  await page.getByRole("table", { name: "Requests by service" }).getByRole("link", { name: "shop" }).waitFor();
  t.deepEqual([...complaints, ...defects], []);

  await bed().setLabel("shop", "port", "8001");
  await untilWhySays(/the target of its HTTP routes\. The tasks listen on 8000\/tcp.* --http-port 8000 shop/, SHOP);
});

test.serial("a release that fails its check is explained, and the advice ends the problem", async (t) => {
  const program = FAILING.replace("500", "Number(process.env.STATUS ?? 200)");
  const flags = ["--update-order", "start-first", "--label", "tswarm.update.progress-deadline=20s"];
  await bed().createService("blog", { host: "blog.example.test", certificate: "none" }, flags, [
    process.execPath,
    "-e",
    program,
  ]);
  await untilWhySays(/Nothing is wrong.* blog.1 on host1 answers 200 at/, "blog");
  await bed().tsctl("service", "update", "--detach", "--env-add", "STATUS=500", "blog");
  await untilWhySays(
    /paused, because a new task does not pass its HTTP route check.* blog.1 on host1 answers 500 .* gets no requests .* tsctl service rollback blog/,
    "blog",
  );
  await bed().tsctl("service", "rollback", "blog");
  await untilWhySays(/Nothing is wrong/, "blog");
  t.notRegex(await bed().tsctl("service", "inspect", "--format", "{{json .Spec}}", "blog"), /STATUS=500/);
});
