/** Runs Debian's Chromium on the client, with pebble's root installed as a user would install it. */
import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Browser, chromium } from "playwright-core";
import { PATIENCE_MS } from "../dashboard/browser/browser.js";
import { CLIENT, type HttpsBed } from "./bed.js";

export function launchClientBrowser({ cluster, rootFile }: HttpsBed): Promise<Browser> {
  const home = mkdtempSync(join(cluster.directory, "browser-"));
  const database = join(home, ".pki/nssdb");
  mkdirSync(database, { recursive: true });
  execFileSync("certutil", ["-d", `sql:${database}`, "-N", "--empty-password"]);
  execFileSync("certutil", ["-d", `sql:${database}`, "-A", "-t", "C,,", "-n", "pebble", "-i", rootFile]);
  // Playwright talks to the browser through pipes, which reach into the client's namespaces.
  const command = cluster.engines.command(cluster.host(CLIENT), ["/usr/bin/chromium"]);
  const executablePath = join(home, "chromium");
  writeFileSync(executablePath, `#!/bin/sh\nexec ${command.join(" ")} "$@"\n`, { mode: 0o755 });
  return chromium.launch({
    executablePath,
    timeout: PATIENCE_MS,
    env: { PATH: process.env.PATH ?? "", HOME: home },
    args: ["--disable-background-networking", "--disable-component-update", "--disable-gpu", "--no-proxy-server"],
  });
}
