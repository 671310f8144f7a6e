/** Does the jobs of a project's page in Chromium, at a phone's width, with a real node and the real restic. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { withCluster } from "../cluster/with-cluster.js";
import { launchBrowser, openLink, PHONE, sidewaysScroll } from "../dashboard/browser/browser.js";
import { serve } from "../dashboard/server/client.js";

const script = (text: string, more: object = {}) => ({
  "x-tswarm-process": true,
  command: ["sh", "-c", text],
  ...more,
});
const migrating = (text: string) => ({ "tswarm.pre-start": JSON.stringify([{ command: ["sh", "-c", text] }]) });
const SERVICES = {
  db: script("echo db is ready; exec sleep 1000000", { volumes: ["data:/mnt"] }),
  web: script("echo web is ready; exec sleep 1000000", { deploy: { labels: migrating("echo table created") } }),
  report: script("echo report sent", { deploy: { mode: "replicated-job", labels: { "tswarm.schedule": "@yearly" } } }),
};

test("an operator reads the logs, runs a job, makes a backup, restores it, and finds a failure's log line", async (t) => {
  await withCluster(t, "pp", { hosts: ["host1"] }, async (cluster) => {
    const tsctl = (line: string, ...more: string[]) => cluster.control([...line.split(" "), ...more]);
    const [key, repository, file] = ["key", "nas", "compose.json"].map((name) => join(cluster.directory, name));
    const deploy = (services: object, ...flags: string[]): void => {
      writeFileSync(file!, JSON.stringify({ services, volumes: { data: {} } }));
      tsctl("stack deploy shop -c", file!, ...flags);
    };
    const rows = join(cluster.stateDir("host1"), "volumes", "shop_data", "_data", "rows");
    writeFileSync(key!, "0123456789abcdef".repeat(2));
    mkdirSync(repository!);
    tsctl("secret create key", key!);
    tsctl("backup-target create nas --no-nightly --password-secret key --repository", repository!);
    deploy(SERVICES);
    writeFileSync(rows, "first");

    const browser = await launchBrowser();
    t.teardown(() => browser.close());
    const session = { name: "ann", role: "operator", canRestore: true } as const;
    const { client, links, logged } = await serve(t, cluster.socket, { session });
    const link = links.at(-1)!.replace("/#", "/?view=services&stack=shop#");
    const { page, complaints } = await openLink(browser, link, { viewport: PHONE });
    const card = (name: string) => page.getByRole("region", { name, exact: true });
    const tab = (name: string) => page.getByRole("navigation", { name: "Tabs" }).getByRole("link", { name });
    const dialog = page.getByRole("dialog");

    await card("Scheduled jobs").getByText("No run yet").waitFor();
    await card("Scheduled jobs").getByRole("button", { name: "Run" }).click();
    await dialog.getByText("tsctl job run shop_report").waitFor();
    await dialog.getByRole("button", { name: "Run" }).click();
    await card("Scheduled jobs").getByText("Succeeded").waitFor();

    t.is(await card("Backups").getByRole("button", { name: "Restore" }).count(), 0, "there is no backup yet");
    await card("Backups").getByRole("button", { name: "Back up" }).click();
    await dialog.getByText("The tasks of shop_db stop").waitFor();
    await dialog.getByRole("button", { name: "Back up" }).click();
    await card("Backups").getByText("Backed up").waitFor();
    const [{ id: first }] = JSON.parse(tsctl("backup ls shop_data --format json"));
    writeFileSync(rows, "second");
    tsctl("backup create shop_data");
    writeFileSync(rows, "unsaved");

    const action = { kind: "restore", volume: "shop_data" };
    const { basis } = (await client.post<{ readonly basis: string }>("plan", action)).body;
    for (const confirmation of [undefined, "data"]) {
      const refusal = { status: 400, body: { message: "nothing was changed; type shop_data to confirm" } };
      t.like(await client.post("apply", { action, basis, confirmation }), refusal);
    }
    const other = { action: { ...action, backup: first }, basis, confirmation: "shop_data" };
    t.is((await client.post("apply", other)).status, 409, "the plan was of another backup");

    await card("Backups").getByRole("button", { name: "Restore" }).click();
    await dialog.getByRole("combobox").selectOption({ index: 1 });
    await dialog.getByText(`--backup ${first}`).waitFor();
    await dialog.getByText("the present data is kept").waitFor();
    const restore = dialog.getByRole("button", { name: "Restore" });
    t.is(await restore.getAttribute("aria-disabled"), "true");
    await dialog.getByLabel("Type shop_data to confirm").fill("shop_data");
    t.is(
      await page.evaluate(
        "(({ scrollWidth, clientWidth }) => scrollWidth - clientWidth)(document.querySelector('dialog'))",
      ),
      0,
    );
    t.is(readFileSync(rows, "utf8"), "unsaved");
    await restore.click();
    await card("Restores").getByText("shop_data was restored on host1").waitFor();
    t.is(readFileSync(rows, "utf8"), "first");

    await tab("Logs").click();
    const untilLogged = (text: string) => page.getByRole("log").getByText(text).first().waitFor();
    for (const text of ["db is ready", "web is ready", "table created", "report sent"]) await untilLogged(text);
    const worker = script("echo starting; echo KeyError: SECRET_KEY >&2; echo bye >&2; exit 1");
    deploy({ ...SERVICES, worker }, "--detach");
    await untilLogged("KeyError: SECRET_KEY");
    t.is(await sidewaysScroll(page), 0);

    await tab("Overview").click();
    await card("Problems").getByText("KeyError: SECRET_KEY", { exact: true }).waitFor();
    t.is(await card("Problems").getByRole("listitem").filter({ hasText: "shop_worker" }).count(), 1);
    t.is(await sidewaysScroll(page), 0);
    t.deepEqual([...complaints, ...logged], []);
  });
});
