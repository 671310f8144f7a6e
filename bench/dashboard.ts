/** Measures the dashboard in Chromium, in front of a real manager with 1,000 light agents and 10,000 tasks. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer } from "node:net";
import { loadavg, tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as pause } from "node:timers/promises";
import { chromium, type Page } from "playwright-core";
import { runTsctl } from "../scripts/fabric/tsctl.js";
import { serveDashboard } from "../src/daemon/dashboard/serve.js";
import { BUILD } from "../src/host/installation.js";
import { EndToEnd } from "./end-to-end/cluster.js";
import { type Figure, printFigures, spread } from "./table.js";

const NODES = 1000;
const SERVICES = 100;
const REPLICAS = 100;
const RUNS = 5;
const VIEWERS = 5;
const IDLE_MS = 10_000;
const TICK_MS = 10;

/** Runs in the page: `shown(text)` resolves with the time of the first frame whose summary has the text. */
const WATCHER = `
  globalThis.shown = (text) => new Promise((resolve) => {
    const observer = new MutationObserver(look);
    function look() {
      if (!document.querySelector(".stats")?.textContent.includes(text)) return;
      observer.disconnect();
      requestAnimationFrame(() => setTimeout(() => resolve(performance.now())));
    }
    observer.observe(document, { childList: true, characterData: true, subtree: true });
    look();
  });
  globalThis.painted = shown("running");`;

const folder = mkdtempSync(join(tmpdir(), "tsw-bench-"));
const figures: Figure[] = [];
const loadBefore = loadavg()[0]!;
const ends: (() => unknown)[] = [() => rmSync(folder, { recursive: true, force: true })];
const cluster = await EndToEnd.start(folder, 1);
ends.push(() => cluster.stop());
const { socket } = await cluster.leader();
const browser = await chromium.launch({ executablePath: "/usr/bin/chromium" });
ends.push(() => browser.close());
try {
  await cluster.addAgents(NODES);
  for (let at = 0; at < SERVICES; at++) {
    const stack = ["--label", `com.docker.stack.namespace=stack${at % 10}`];
    await tsctl(
      "service",
      "create",
      "-d",
      "--name",
      `web${at}`,
      "--replicas",
      `${REPLICAS}`,
      ...stack,
      "-e",
      "LEVEL=info",
      "--",
      "/bin/true",
    );
  }
  await cluster.ask({ kind: "running", count: SERVICES * REPLICAS });
  await pause(IDLE_MS / 2);
  const baseline = await idleShares();
  await permanent();
  await onLoopback(baseline.manager);
} finally {
  for (const end of ends.toReversed()) await end();
  printFigures(figures);
}
console.log(`Load average before and after: ${loadBefore.toFixed(1)}, ${loadavg()[0]!.toFixed(1)}`);

async function tsctl(...args: readonly string[]): Promise<string> {
  const { status, stdout, stderr } = await runTsctl({ args, env: { TSWARM_HOST: socket } });
  if (status !== 0) throw new Error(stderr);
  return stdout.trim();
}

/** Opens a link in a browser with an empty cache. @returns the page, and the time from the navigation to the first frame with data */
async function visit(link: string): Promise<{ readonly page: Page; readonly paintMs: number }> {
  const context = await browser.newContext({ ignoreHTTPSErrors: true });
  await context.addInitScript(WATCHER);
  const page = await context.newPage();
  await page.goto(link);
  return { page, paintMs: await page.evaluate<number>("painted") };
}

/** The first visit starts the daemon's thread, which then lists all objects. */
async function permanent(): Promise<void> {
  const token = await tsctl("dashboard", "token", "create", "bench");
  const context = {
    state: { path: folder },
    sockets: { control: socket },
    flags: { containers: { engineSocket: undefined } },
    log: () => {},
  };
  const first: number[] = [];
  const later: number[] = [];
  for (let run = 0; run < RUNS; run++) {
    const probe = createServer().listen(0, "127.0.0.1");
    await once(probe, "listening");
    const { port } = probe.address() as AddressInfo;
    await once(probe.close(), "close");
    const listener = await serveDashboard(context, {
      address: { host: "127.0.0.1", port },
      files: undefined,
      names: [],
    });
    try {
      for (const times of [first, later]) {
        const { page, paintMs } = await visit(`https://127.0.0.1:${port}/#token=${token}`);
        times.push(paintMs);
        await page.context().close();
      }
    } finally {
      await listener.close();
    }
  }
  figures.push(
    { what: "--dashboard-addr, a viewer: first useful paint, ms", value: spread(later, 0), beside: "target ≤ 1000" },
    { what: "the same when the visit starts the server's thread, ms", value: spread(first, 0) },
  );
}

async function onLoopback(baseline: number): Promise<void> {
  const args = [join(BUILD, "src/cli/main.js"), "-s", socket, "dashboard"];
  const server = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "ignore"] });
  ends.push(() => server.kill());
  const links = createInterface({ input: server.stdout })[Symbol.asyncIterator]();
  let sentBytes = 0;
  let port = 0;
  const counter = createServer((client) => {
    const upstream = connect(port, "127.0.0.1").on("data", (bytes) => (sentBytes += bytes.length));
    for (const one of [client, upstream]) one.setNoDelay().on("error", () => one.destroy());
    client.pipe(upstream).pipe(client);
  }).listen(0, "127.0.0.1");
  ends.push(() => counter.close());
  const visitNext = async () => {
    const link = new URL((await links.next()).value!);
    port = Number(link.port);
    link.port = String((counter.address() as AddressInfo).port);
    return visit(link.href);
  };
  const { page, paintMs: firstMs } = await visitNext();
  const one = await idleShares(server.pid);
  const paints: number[] = [];
  const kilobytes: number[] = [];
  for (let viewer = 1; viewer < VIEWERS; viewer++) {
    sentBytes = 0;
    paints.push((await visitNext()).paintMs);
    kilobytes.push(sentBytes / 1000);
  }
  const many = await idleShares(server.pid);
  const changes: number[] = [];
  for (let run = 1; run <= RUNS; run++) {
    const shown = page.evaluate<number>(
      `shown("of ${(SERVICES * REPLICAS + run).toLocaleString("en")} running").then(Date.now)`,
    );
    const begunMs = Date.now();
    await tsctl("service", "scale", "-d", `web0=${REPLICAS + run}`);
    changes.push((await shown) - begunMs);
    await pause(500);
  }
  const rssMb = Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${server.pid}/status`, "utf8"))![1]) / 1024;
  figures.push(
    { what: "tsctl dashboard: first useful paint, ms", value: spread(paints, 0), beside: "target ≤ 1000" },
    { what: "the same at the moment when the link is printed, ms", value: firstMs.toFixed(0) },
    { what: "transferred until then, with an empty cache, kB", value: spread(kilobytes, 0), beside: "target ≤ 150" },
    { what: "tsctl service scale → shown, ms", value: spread(changes, 0), beside: "target ≤ 1000" },
    { what: "the manager's CPU without a dashboard, % of a core", value: baseline.toFixed(1) },
    {
      what: `with 1 and with ${VIEWERS} idle viewers`,
      value: `${one.manager.toFixed(1)}, ${many.manager.toFixed(1)}`,
      beside: "target ≤ 2 more for each",
    },
    { what: "the same for the dashboard's server", value: `${one.other.toFixed(1)}, ${many.other.toFixed(1)}` },
    { what: "RSS of tsctl dashboard, MB", value: rssMb.toFixed(0) },
  );
}

/** Returns the shares of a core, in percent, that the manager and another process use while nothing changes. */
async function idleShares(pid = process.pid): Promise<{ readonly manager: number; readonly other: number }> {
  const read = async () => {
    const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
    return [(await cluster.cpuMs())[0]!, (Number(fields[11]) + Number(fields[12])) * TICK_MS] as const;
  };
  const before = await read();
  await pause(IDLE_MS);
  const after = await read();
  return { manager: ((after[0] - before[0]) / IDLE_MS) * 100, other: ((after[1] - before[1]) / IDLE_MS) * 100 };
}
