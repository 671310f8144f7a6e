/** Finds the causes of the four faults in a browser, with nothing but the link that `tsctl dashboard` prints. */

import test from "ava";
import type { Page } from "playwright-core";
import { withCluster } from "../cluster/with-cluster.js";
import { openSection } from "../dashboard/browser/browser.js";
import { CRASH_OUTPUT, FOUR_FAULTS, FOUR_FAULTS_CLUSTER, prepareFourFaults, SECRET_VALUE } from "./four-faults.js";
import { openDashboard } from "./open-dashboard.js";

const MARKUP = "<img src=x onerror=alert(1)>";

/** Returns the overview's entry for a fault, once it names the cause. */
async function problemOf(page: Page, fault: keyof typeof FOUR_FAULTS) {
  const { subject, cause } = FOUR_FAULTS[fault];
  await openSection(page, "Overview");
  const problem = page
    .getByRole("region", { name: /need attention/ })
    .getByRole("listitem")
    .filter({ has: page.getByRole("heading").getByRole("link", { name: subject, exact: true }) })
    .filter({ hasText: new RegExp(cause, "i") });
  await problem.getByRole("button", { name: "Copy the command" }).waitFor();
  return problem;
}

test("a viewer finds the cause of four faults with the dashboard alone", async (t) => {
  await withCluster(t, "df", FOUR_FAULTS_CLUSTER, async (cluster) => {
    await prepareFourFaults(cluster);
    const { page, complaints } = await openDashboard(t, cluster);
    const main = page.getByRole("main");

    // An image that crashes: the dead task's log says why.
    await (await problemOf(page, "crash")).getByRole("link", { name: "Task log" }).click();
    await page.getByRole("log").getByText(CRASH_OUTPUT).waitFor();
    await main.getByText("Failed", { exact: true }).waitFor();
    await main.getByRole("link", { name: "worker", exact: true }).click();
    await main.getByRole("link", { name: "Diagnosis", exact: true }).last().click();
    await page
      .getByRole("region", { name: /^First failure of worker\.1/ })
      .getByText(CRASH_OUTPUT)
      .waitFor();
    await main.getByRole("link", { name: "Settings" }).click();
    await main.getByText("Show the variables").click();
    await main.getByText("PASSWORD").waitFor();
    t.false((await page.content()).includes(SECRET_VALUE));

    // A port on which nothing listens: the task runs, and is marked.
    await (await problemOf(page, "port")).getByRole("link", { name: "api", exact: true }).click();
    await page
      .getByRole("table", { name: "Slots" })
      .getByText(/nothing listens/i)
      .waitFor();

    // A database that waits: its volume is on the node that is down.
    await (await problemOf(page, "volume")).getByRole("link", { name: "db", exact: true }).click();
    await main.getByRole("link", { name: "Diagnosis", exact: true }).last().click();
    await page
      .getByRole("region", { name: /each part/ })
      .getByText(/db-data.*host3/)
      .first()
      .waitFor();
    await openSection(page, "Volumes");
    t.regex(await page.getByRole("row", { name: /^db-data/ }).innerText(), /Node down\s+host3\s+db/);

    // A blocked tunnel: the drawing of a network has a red path.
    await (await problemOf(page, "tunnel")).getByRole("link", { name: "Networks" }).click();
    await page.getByRole("row", { name: "Broken path" }).getByRole("link", { name: "ingress" }).click();
    await page
      .getByRole("list", { name: "Problems" })
      .getByText(/host2 cannot be reached/)
      .first()
      .waitFor();
    const path = main.locator(".lane .edge.broken path").first();
    await path.waitFor({ state: "attached" });
    const colours = await page.evaluate<string[]>(
      `[getComputedStyle(document.querySelector("main .lane .edge.broken path")).stroke, getComputedStyle(document.querySelector(".count.error")).backgroundColor]`,
    );
    t.is(colours[0], colours[1], "the path has the colour of errors");

    // A log follows new lines, keeps them as text, and stands still once the user has scrolled up.
    const talk = `i=0; while :; do i=$((i+1)); echo "${MARKUP} $i"; [ $i -lt 100 ] || sleep 0.2; done`;
    const flags = "--detach --name talker --image shop:1 --no-resolve-image --pull never --stop-grace-period 100ms";
    cluster.control(["service", "create", ...flags.split(" "), "--", "sh", "-c", talk]);
    await openSection(page, "Services");
    await main.getByRole("link", { name: "talker" }).click();
    await main.getByRole("link", { name: "Logs" }).click();
    const log = page.getByRole("log");
    await log.getByText(`${MARKUP} 110`, { exact: true }).waitFor();
    await log.press("Home");
    await main.getByRole("button", { name: "Follow" }).waitFor();
    const shown = await log.locator("> div").count();
    const written = () => cluster.control(["service", "logs", "--raw", "talker"]).split("\n").length;
    await cluster.until("more lines are written", () => written() > shown + 10);
    t.is(await log.locator("> div").count(), shown);
    await main.getByRole("button", { name: "Follow" }).click();
    await log.getByText(`${MARKUP} ${shown + 10}`, { exact: true }).waitFor();
    t.deepEqual(complaints, []);
  });
});
