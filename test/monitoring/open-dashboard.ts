import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { BrowserContextOptions } from "playwright-core";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { BUILD } from "../../src/host/installation.js";
import { launchBrowser, openLink, type Tab } from "../dashboard/browser/browser.js";

/** Opens the link that `tsctl dashboard --read-only` prints on the first manager. */
export async function openDashboard(
  t: { teardown(step: () => void | Promise<void>): void },
  cluster: Cluster,
  options?: BrowserContextOptions,
): Promise<Tab> {
  const command = [join(BUILD, "src/cli/main.js"), "-s", cluster.socket, "dashboard", "--read-only"];
  const server = spawn(process.execPath, command, { stdio: ["ignore", "pipe", "ignore"] });
  t.teardown(() => void server.kill());
  const [link] = (await once(createInterface(server.stdout), "line")) as [string];
  const browser = await launchBrowser();
  t.teardown(() => browser.close());
  return openLink(browser, link, options);
}
