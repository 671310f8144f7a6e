/**
 * Compares an agent that publishes 10,001 ports with one that publishes one, in the same seconds. Both hosts have IPv6.
 * Arguments: the protocol (udp) and the mode (ingress).
 */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { Cluster } from "../scripts/fabric/cluster.js";
import { memoryOf, procText } from "../scripts/fabric/host-processes.js";
import type { LoopDelays } from "./end-to-end/loop-probe.js";
import { removeOnSignal } from "./remove-on-signal.js";
import { type Figure, printFigures } from "./table.js";

const HOST = "host1";
/** After a burst of work V8 compiles code and shrinks its heaps for a while. */
const SETTLE_MS = 25_000;
/** The interval at which a node describes itself, and reads its firewall. */
const PERIOD_MS = 20_000;

const [protocol = "udp", mode = "ingress"] = process.argv.slice(2);
const clusters = ["r", "s"].map((tag) => Cluster.prepare({ tag: `${tag}${process.pid % 10000}`, hosts: [HOST] }));
const [large, small] = clusters as [Cluster, Cluster];
// The folder of the large one has the file that all programs load.
const remove = () => small.remove().finally(() => large.remove());
const releaseSignals = removeOnSignal({ remove });
try {
  // The probe costs CPU time, so a signal loads it later. It takes SIGUSR2 from the daemon.
  const preload = join(large.directory, "probe.cjs");
  const probe = join(import.meta.dirname, "end-to-end/loop-probe.js");
  const load = `process.removeAllListeners("SIGUSR2"); import(${JSON.stringify(probe)});`;
  writeFileSync(preload, `process.once("SIGURG", () => { ${load} });`);
  process.env.NODE_OPTIONS = `${process.env.NODE_OPTIONS ?? ""} --require ${preload}`;
  process.env.TSWARM_BENCH_PROBE = large.directory;
  await Promise.all([publish(large, "10000-20000"), publish(small, "10000")]);
  printFigures(await measure());
} finally {
  releaseSignals();
  await remove();
}

async function publish(cluster: Cluster, ports: string): Promise<void> {
  await cluster.begin();
  cluster.run(HOST, ["ip", "address", "add", "2001:db8::1/64", "dev", "eth0", "nodad"]);
  const flags = ["--name", "media", "-p", `published=${ports},target=${ports},protocol=${protocol},mode=${mode}`];
  const server = 'require("dgram").createSocket("udp4").bind(10000); require("net").createServer().listen(10000)';
  await cluster.controlMeanwhile(["service", "create", ...flags, "--", process.execPath, "-e", server]);
}

async function measure(): Promise<readonly Figure[]> {
  const pids = clusters.map((cluster) => cluster.pid(HOST));
  await pause(SETTLE_MS);
  const before = pids.map(cpuMs);
  await pause(2 * PERIOD_MS);
  const [many = 0, one = 0] = pids.map((pid, at) => (100 * (cpuMs(pid) - before[at]!)) / (2 * PERIOD_MS));
  const memory = pids.map((pid) => memoryOf(pid).toFixed(0));
  process.kill(pids[0]!, "SIGURG");
  await pause(PERIOD_MS);
  const idle = await longestPause();
  await large.controlMeanwhile(["service", "update", "--force", "media"]);
  return [
    { what: "idle CPU time, relative to one port", value: (many / one).toFixed(2), beside: "target ≤ 1.3" },
    { what: "% of a core", value: many.toFixed(2), beside: `one port: ${one.toFixed(2)}` },
    { what: "longest pause while idle, ms", value: idle, beside: "target ≤ 100" },
    { what: "while its task is replaced, ms", value: await longestPause() },
    { what: "resident memory, MiB", value: memory[0]!, beside: `one port: ${memory[1]}` },
  ];
}

/** Returns that of the main thread since the last call. */
async function longestPause(): Promise<string> {
  const file = join(large.directory, `${large.pid(HOST)}.json`);
  rmSync(file, { force: true });
  process.kill(large.pid(HOST), "SIGUSR2");
  await large.until("the probe answers", () => existsSync(file) && readFileSync(file).length > 0);
  const { maxMs, longest } = JSON.parse(readFileSync(file, "utf8")) as LoopDelays;
  return `${maxMs.toFixed(0)} (${(longest[0]?.waitedMs ?? 0).toFixed(0)} without a core)`;
}

function cpuMs(pid: number): number {
  const threads = readdirSync(`/proc/${pid}/task`);
  return threads.reduce((sum, id) => sum + Number(procText(pid, `task/${id}/schedstat`).split(" ")[0]) / 1e6, 0);
}
