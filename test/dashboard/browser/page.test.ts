/** Uses the page in Chromium, with the real server and a manager in this process. */

import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { Browser, Page, Request } from "playwright-core";
import { TaskState } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { IngressService, IngressSettings } from "../../../src/api/generated/tswarm/v1/ingress.js";
import { ProjectVariablesService } from "../../../src/api/generated/tswarm/v1/project_variables.js";
import { openConnection } from "../../../src/client/open-connection.js";
import type { Role } from "../../../src/dashboard/protocol.js";
import { serveOnLoopback } from "../../../src/dashboard/server/loopback.js";
import { VIEWS } from "../../../src/dashboard/views/views.js";
import { BUILD } from "../../../src/host/installation.js";
import { app, startShop } from "../../manager/deployments/shop.js";
import { FakeAgent } from "../../manager/fake-agent.js";
import { nodeId, processService, TestCluster } from "../../manager/test-cluster.js";
import { serve } from "../server/client.js";
import { launchBrowser, openLink, openSection, PATIENCE_MS, PHONE, sidewaysScroll } from "./browser.js";

const MARKUP = "<img src=x onerror=alert(1)><b>bold</b>";
const LONG_WORD = "long".repeat(15);

let browser: Browser;
test.before(async () => {
  browser = await launchBrowser();
});
test.after.always(() => browser?.close());

/** Opens the dashboard of a cluster whose node, stack and label are named with markup. */
async function open(t: ExecutionContext, role: Role) {
  const cluster = await TestCluster.start(t, 0);
  const agent = new FakeAgent(cluster.socket, nodeId(1), MARKUP);
  cluster.agents.push(agent);
  await agent.start();
  const network = await cluster.createNetwork("shop");
  const labels = { "com.docker.stack.namespace": MARKUP, note: MARKUP };
  const web = await cluster.createService(
    processService("web", 2, { annotations: { name: "web", labels }, task: { networks: [{ target: network.id }] } }),
  );
  await cluster.untilRunning(web.id, 2);
  const connection = openConnection({ kind: "unix", path: cluster.socket }, { timeoutMs: PATIENCE_MS });
  const links: string[] = [];
  const defects: string[] = [];
  const dashboard = await serveOnLoopback({
    connection,
    session: { name: "alice", role },
    assets: join(BUILD, "bundles"),
    onLink: (link) => links.push(link),
    log: (line) => defects.push(line),
  });
  const tab = await openLink(browser, links[0]!);
  t.teardown(async () => {
    await tab.page.close();
    await dashboard.close();
    connection.close();
  });
  return { ...tab, cluster, agent, network, web, links, defects };
}

/** Goes to a route as the browser's forward button does, which is cheaper than loading the page. */
async function show(page: Page, query: string): Promise<void> {
  await page.evaluate(`history.pushState(null, "", "?${query}"); dispatchEvent(new PopStateEvent("popstate"))`);
}

async function tabTo(page: Page, text: string): Promise<void> {
  for (let presses = 0; presses < 50; presses++) {
    await page.keyboard.press("Tab");
    if ((await page.evaluate("document.activeElement.textContent")) === text) return;
  }
  throw new Error(`the Tab key does not reach "${text}"`);
}

test.serial("every view fits a phone, keeps markup as text, and causes no error", async (t) => {
  const { page, complaints, defects, cluster, agent, network, web } = await open(t, "operator");
  const broken = await cluster.createService(processService(LONG_WORD, 1));
  const [task] = await cluster.untilRunning(broken.id, 1);
  await agent.report(task!.id, TaskState.FAILED, `${MARKUP} ${LONG_WORD}`);
  await page.setViewportSize({ width: 360, height: 740 });
  const views: readonly (readonly [query: string, text: string])[] = [
    ["view=overview", MARKUP],
    ["view=services", MARKUP],
    [`view=services&stack=${encodeURIComponent(MARKUP)}`, MARKUP],
    [`view=service&id=${broken.id}`, `${MARKUP} ${LONG_WORD}`],
    [`view=service&id=${web.id}&tab=settings`, "label note"],
    [`view=service&id=${web.id}&tab=revisions`, "Revision 1"],
    [`view=service&id=${web.id}&tab=logs`, "Output"],
    [`view=task&id=${task!.id}`, `${MARKUP} ${LONG_WORD}`],
    ["view=nodes", MARKUP],
    [`view=node&id=${nodeId(1)}`, "web.2"],
    ["view=networks", "shop"],
    [`view=network&id=${network.id}`, "shop"],
    ["view=ingress", "tsctl ingress enable"],
    ["view=volumes", "No volumes"],
    ["view=traffic", "Traffic"],
    ["view=history", LONG_WORD],
    ["view=service&id=gone", "There is no such service"],
  ];
  for (const [query, text] of views) {
    await show(page, query);
    await page.getByRole("main").getByText(text).locator("visible=true").first().waitFor();
    t.is(await page.locator("img, b").count(), 0, `${query} has made elements of text`);
    t.is(await page.evaluate("document.documentElement.scrollWidth - innerWidth"), 0, `${query} scrolls sideways`);
  }
  const visited = views.map(([query]) => new URLSearchParams(query).get("view"));
  t.deepEqual([...new Set(visited)].sort(), Object.keys(VIEWS).sort());
  t.deepEqual([...complaints, ...defects], []);
});

test.serial("a stack's page shows its running deployment and its releases, and rolls it back", async (t) => {
  const { cluster, run, begin, deploy, images, untilBegun } = await startShop(t);
  await run(deploy({ db: app("db:1"), api: app("api:1") }, "-m first"));
  begin(deploy({ db: app("db:slow"), api: app("api:2", { depends_on: ["db"] }) }));
  await untilBegun("db:slow");
  const { links, logged } = await serve(t, cluster.socket);
  const { page, complaints } = await openLink(browser, links.at(-1)!);
  t.teardown(() => page.close());
  await openSection(page, "Services");
  await page.getByRole("link", { name: "Open" }).click();
  await page.getByText(/Release 2 \(unfinished\).*The last that worked is release 1/).waitFor();
  await page.getByText("api waits for db to start").waitFor();
  await page.getByRole("region", { name: "Releases" }).getByRole("button", { name: "Roll back" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByText("will replace that deployment").waitFor();
  t.regex(
    (await dialog.getByRole("region", { name: "Plan" }).textContent()) ?? "",
    /^What changes\s*Roll back shop to release 1 \(.*first\)\s*Update service shop_db: image db:slow → db:1/,
  );
  await dialog.getByRole("button", { name: "Roll back" }).click();
  await page.getByText(/The rollback to release 1 .* succeeded/).waitFor();
  t.deepEqual(images(), ["api:1", "db:1"]);
  await page.setViewportSize({ width: 360, height: 740 });
  t.is(await page.evaluate("document.documentElement.scrollWidth - innerWidth"), 0);
  t.deepEqual([...complaints, ...logged], []);
});

test.serial("a project's page has addresses, jobs and variables, and only an operator's has buttons", async (t) => {
  const { cluster, run, deploy, migrations } = await startShop(t);
  const host = `${LONG_WORD}.example.test`;
  const labels = { "tswarm.http.host": host, "tswarm.http.port": "80", "tswarm.http.certificate": "private" };
  const web = app("web:1", { ports: ["8080:80"] }, { ...labels, "tswarm.pre-start": "migrate" });
  const report = { image: "report:1", deploy: { mode: "replicated-job", labels: { "tswarm.schedule": "@yearly" } } };
  await run(deploy({ web, report }));
  const variables = { project: "shop", values: { API_KEY: "private-value" }, removedNames: [], onlyAdds: false };
  await cluster.call(ProjectVariablesService.changeVariables, variables);
  const openAs = async (role: Role) => {
    const { links, logged } = await serve(t, cluster.socket, { session: { name: "ann", role } });
    const link = links.at(-1)!.replace("/#", "/?view=services&stack=shop#");
    const { page, complaints } = await openLink(browser, link, { viewport: PHONE });
    t.teardown(() => page.close());
    const card = (name: string) => page.getByRole("region", { name, exact: true });
    await page.getByText(/^Release 1 · /).waitFor();
    await card("Addresses").getByRole("listitem").filter({ hasText: host }).getByText("Not served").waitFor();
    await card("Addresses").getByRole("listitem").filter({ hasText: "Port 8080 → 80" }).waitFor();
    await card("Services").getByRole("link", { name: "shop_web-pre-start" }).waitFor();
    await card("Scheduled jobs").getByText("No run yet").waitFor();
    await card("Variables").getByRole("listitem").filter({ hasText: "API_KEY" }).getByText("Waits for").waitFor();
    t.notRegex(await page.content(), /private-value/);
    t.is(await sidewaysScroll(page), 0);
    return { page, card, faults: () => [...complaints, ...logged] };
  };
  const viewer = await openAs("viewer");
  t.is(await viewer.page.getByRole("button", { name: /^(Run|Roll back)$/ }).count(), 0);
  const { page, card, faults } = await openAs("operator");
  await card("Scheduled jobs").getByRole("button", { name: "Run" }).click();
  await page.getByRole("dialog").getByText("tsctl job run shop_report").waitFor();
  t.false(migrations().includes("report:1"), "a plan starts nothing");
  await page.getByRole("dialog").getByRole("button", { name: "Run" }).click();
  await viewer.card("Scheduled jobs").getByText("Succeeded").waitFor();
  t.deepEqual([...viewer.faults(), ...faults()], []);
});

test.serial("the ingress shows its routes, certificates and proxies, and a host name finds its service", async (t) => {
  const { page, complaints, defects, cluster, web } = await open(t, "viewer");
  const host = `${LONG_WORD}.example.test`;
  const old = { "routes.old.host": "*.old.test", "routes.old.redirect": `https://${LONG_WORD}.test` };
  // No CA is asked for a private certificate.
  const route = { host: `${host},*.shop.example.test`, port: "8000", certificate: "private", ...old };
  const labels = Object.fromEntries(Object.entries(route).map(([key, value]) => [`tswarm.http.${key}`, value]));
  const routed = await cluster.createService(processService("site", 0, { annotations: { name: "site", labels } }));
  await page.setViewportSize({ width: 360, height: 740 });
  await page.getByText("The HTTPS proxy is not enabled").waitFor();
  await page.getByRole("main").getByRole("link", { name: "ingress", exact: true }).click();
  await page.getByRole("row", { name: `${host} Not served site` }).waitFor();
  await page.getByText(`route old, redirect to https://${LONG_WORD}.test`).waitFor();

  const settings = IngressSettings.fromPartial({ isEnabled: true, email: "admin@example.test" });
  await cluster.call(IngressService.configure, { settings });
  const lists = { Routes: `${host} No proxy site`, Certificates: host, Proxies: `${MARKUP} Failing` };
  for (const [tab, row] of Object.entries(lists)) {
    await page.getByRole("navigation", { name: "Tabs" }).getByRole("link", { name: tab }).click();
    await page.getByRole("table", { name: tab }).getByRole("row", { name: row }).waitFor();
    t.is(await page.locator("img, b").count(), 0, `${tab} has made elements of text`);
    t.is(await page.evaluate("document.documentElement.scrollWidth - innerWidth"), 0, `${tab} scrolls sideways`);
  }

  await openSection(page, "Services");
  await page.locator(`a[href$="${web.id}"]`).waitFor();
  await page.getByRole("searchbox").fill("https://eu.shop.example.test/cart");
  await page.locator(`a[href$="${web.id}"]`).waitFor({ state: "hidden" });
  await page.locator(`a[href$="${routed.id}"]`).click();
  const link = page.locator(".facts").getByRole("link", { name: host });
  t.deepEqual(
    [await link.getAttribute("href"), await link.getAttribute("rel")],
    [`https://${host}`, "noopener noreferrer"],
  );
  t.is(await page.locator('a[href^="http"]').count(), 1, "a wildcard is no link");
  t.deepEqual([...complaints, ...defects], []);
});

test.serial("an action by keyboard shows its plan and takes effect, and the URL holds the view", async (t) => {
  const { page, complaints, cluster, web } = await open(t, "operator");
  // These nodes have no agents, and so send no reports.
  await page.getByRole("heading", { name: "Nothing is known to need attention" }).waitFor();
  await openSection(page, "Services");
  await page.getByRole("link", { name: "web", exact: true }).press("Enter");
  await page.getByRole("link", { name: "web.2" }).waitFor();
  await tabTo(page, "Scale");
  await page.keyboard.press("Enter");
  await page.getByRole("dialog").waitFor();
  await page.keyboard.type("3");
  await page.getByRole("region", { name: "Plan" }).getByText("web=3").waitFor();
  t.is(cluster.tasks(web.id).length, 2, "a plan changes nothing");
  await page.keyboard.press("Enter");
  await page.getByRole("link", { name: "web.3" }).waitFor();
  await page.getByRole("dialog").waitFor({ state: "hidden" });
  t.is((await cluster.untilRunning(web.id, 3)).length, 3);
  t.is(await page.evaluate("document.activeElement.textContent"), "Scale", "the focus returns, and survives updates");

  await page.getByRole("searchbox").fill("web.3");
  await page.getByRole("link", { name: "web.2" }).waitFor({ state: "hidden" });
  await page.reload();
  await page.getByRole("link", { name: "web.3" }).waitFor();
  t.is(await page.getByRole("searchbox").inputValue(), "web.3");
  await page.goBack();
  await page.getByRole("heading", { level: 1, name: "Services" }).waitFor();
  await page.goForward();
  await page.getByRole("heading", { level: 1, name: "web" }).waitFor();
  t.deepEqual(complaints, []);
});

test.serial(
  "a viewer has no actions, signs out and in, has no stream while hidden, and is told of stale data",
  async (t) => {
    const { page, cluster, web, links } = await open(t, "viewer");
    await show(page, `view=service&id=${web.id}`);
    await page.getByRole("link", { name: "web.2" }).waitFor();
    t.is(await page.getByRole("button", { name: /Scale|Restart/ }).count(), 0);

    await page.getByRole("button", { name: "Sign out" }).click();
    await page.getByLabel("Token").fill(links[0]!);
    await page.keyboard.press("Enter");
    await page.getByRole("alert").waitFor();
    await page.getByLabel("Token").fill(links.at(-1)!);
    await page.keyboard.press("Enter");
    await page.getByRole("link", { name: "web.2" }).waitFor();

    // A headless browser never hides a tab, so the page is told that it has.
    const setHidden = (value: boolean) =>
      page.evaluate(`Object.defineProperty(document, "hidden", { value: ${value}, configurable: true });
      document.dispatchEvent(new Event("visibilitychange"))`);
    const isStream = (request: Request) => request.url().includes("/api/stream");
    await Promise.all([page.waitForEvent("requestfailed", isStream), setHidden(true)]);
    await Promise.all([page.waitForResponse((response) => isStream(response.request())), setHidden(false)]);

    await cluster.manager.stop();
    await page.getByRole("alert").getByText("This data may be out of date").waitFor();
    t.true(await page.getByRole("link", { name: "web.2" }).isVisible(), "what was known stays");
  },
);
