/** Reads what a service uses with `tsctl top` and in a browser, while its task moves and a node goes away. */
import test from "ava";
import type { ClusterUsage } from "../../src/diagnosis/usage/cluster-usage.js";
import { running, withCluster } from "../cluster/with-cluster.js";
import { openSection } from "../dashboard/browser/browser.js";
import { openDashboard } from "./open-dashboard.js";

const HOLD = "dd if=/dev/zero bs=20M count=1 | sleep 100000";

test("top and the dashboard show a service's use, also of a task that has ended", async (t) => {
  await withCluster(t, "us", { hosts: ["host1", "host2"] }, async (cluster) => {
    const tsctl = (line: string, ...more: string[]) => cluster.outcome([...line.split(" "), ...more]);
    const top = (...args: string[]): Partial<ClusterUsage> =>
      JSON.parse(tsctl("top --format json --timeout 30s", ...args).stdout || "{}");
    const holdsOn = (host: string) =>
      cluster.until(
        `web holds its memory on ${host}`,
        () => !!top(host).tasks?.some(({ memoryBytes }) => memoryBytes.used > 20e6),
      );
    tsctl(
      "service create --name web --limit-memory 64M --stop-signal KILL --constraint node.hostname==host2 -- sh -c",
      HOLD,
    );
    await holdsOn("host2");
    const [first] = running(cluster, "web");
    tsctl("node update --availability drain host2");
    tsctl("service update --constraint-rm node.hostname==host2 web");
    await holdsOn("host1");
    await cluster.until("the first task has ended", () => top("host2").tasks?.length === 0);
    for (const ended of [top("host2").services![0]!, top(first!.id).tasks![0]!]) {
      t.true(ended.runningTasks === 0 && ended.memoryBytes.history.some(Boolean));
    }
    t.regex(tsctl("top --timeout 30s").stdout, /^host1 .* \d+%\n(?:.*\n)+web .* 2\dM\/64M +·+[▁-▄]+ +1\n$/m);
    t.like(tsctl("top wob"), {
      status: 1,
      stderr: 'tsctl: no such service, task or node: wob\n  Did you mean "web"?\n',
    });

    await cluster.stopDaemon("host2");
    const partial = tsctl("top --timeout 10s");
    t.is(partial.status, 0);
    t.regex(partial.stderr, /^tsctl: warning: figures are missing from host2: /);
    t.is(tsctl("top host2").status, 1);

    const { page, complaints } = await openDashboard(t, cluster);
    const openUsage = async (name: string, legend: RegExp) => {
      await page.getByRole("main").getByRole("link", { name, exact: true }).click();
      await page.getByRole("heading", { level: 1, name }).waitFor();
      await page.getByRole("link", { name: "Usage" }).click();
      await page.getByRole("region", { name: "Memory" }).getByText(legend).waitFor();
    };
    await openSection(page, "Services");
    await page.getByRole("row", { name: /^web .* \/ 64 MiB/ }).waitFor();
    await openUsage("web", /Used 2\d.*Limit 64 MiB/);
    await page.getByText("Figures are missing from host2").waitFor();
    await openUsage("web.1", /Used 2\d.*Limit 64 MiB/);
    await openUsage("host1", /Used \d.*Total \d/);
    t.deepEqual(complaints, []);
  });
});
