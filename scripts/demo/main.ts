/**
 * The demo: two commands form a cluster of three hosts, containers start on their engines, and a published port answers on every host. Then a
 * container is killed and an image is updated under load, a broken release is taken back, the leader's host fails,
 * kernel state is changed by hand, a volume moves with its service, and a host loses power.
 * With --ipvs, a shorter one shows that driver, and with --migrate a Docker swarm moves to tswarm.
 */
import { release } from "node:os";
import { setTimeout as wait } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Cluster } from "../fabric/cluster.js";
import { showDashboard } from "./dashboard.js";
import { demonstrate, IPVS_STEPS, STEPS } from "./demonstration.js";
import { migrateSwarm } from "./migration.js";
import { hasIpvs, runOnDebianKernel } from "./other-kernel.js";
import { CLIENTS } from "./shop.js";
import { Stage } from "./stage.js";
import { CONTAINERS, demoImages, PROCESSES, type Workload } from "./workload.js";

const HOSTS = ["host1", "host2", "host3"];
const SIGNAL_DELAY_MS = 100;
const SLOW_KERNEL_TIMEOUT_MS = 300_000;
const USAGE = `usage: npm run demo -- [--processes] [--ipvs] [--migrate] [--stay]
  --processes  Run plain processes instead of containers, without Docker Engine
  --ipvs       Show the IPVS driver with processes, on Debian's own kernel
               (User-Mode Linux) if this one has no IPVS
  --migrate    Start a Docker swarm with a stack, a secret and a database, and
               move it to tswarm under load
  --stay       Leave the cluster running until Ctrl-C, with its dashboard`;

const options = readOptions();
const hasEngines = !options.processes && !options.ipvs;
const stage = new Stage(process.stdout);
const abort = new AbortController();
let cluster: Cluster | undefined;
let mounting: Promise<void> | undefined;
let leaving: Promise<void> | undefined;

function readOptions(): Readonly<Partial<Record<"processes" | "ipvs" | "migrate" | "stay", boolean>>> {
  const flag = { type: "boolean" } as const;
  try {
    return parseArgs({ options: { processes: flag, ipvs: flag, migrate: flag, stay: flag } }).values;
  } catch (error) {
    return refuse(`${(error as Error).message.split(". ")[0]}\n${USAGE}`);
  }
}

function refuse(text: string): never {
  console.error(text);
  process.exit(2);
}

if (options.migrate && !hasEngines)
  refuse("--migrate needs Docker Engine, so it does not go with --processes or --ipvs");
if (options.ipvs && !hasIpvs()) {
  if (options.stay)
    refuse("--stay with --ipvs needs a kernel that has IPVS: no other terminal can enter User-Mode Linux");
  process.exit(await runOnDebianKernel(stage));
}

/** Removes everything. Later calls wait for the first one. */
function leave(): Promise<void> {
  leaving ??= (async () => {
    if (!cluster) return;
    stage.say("\nRemoving the hosts, the cluster and all that they made in the kernel.");
    await Promise.allSettled([mounting]);
    await cluster.remove();
  })();
  return leaving;
}

for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
  process.on(signal, () => {
    abort.abort();
    void leave().then(() => process.exit(130));
  });
}

/** @returns the workload of the web service: containers, or processes where no engine can run */
async function startEngines(hosts: Cluster): Promise<Workload> {
  if (!hasEngines) return PROCESSES;
  try {
    await hosts.engines.start(hosts.hosts);
    for (const image of demoImages()) await hosts.engines.load(image);
    stage.tell("Each runs dockerd as Debian ships it; its images were made just now.");
    return CONTAINERS;
  } catch (error) {
    if (abort.signal.aborted) throw error;
    await hosts.engines.remove();
    const reason = (error as Error).message.split("\n").at(-1);
    stage.tell(`No Docker Engine runs here, so these will be processes: ${reason}`);
    return PROCESSES;
  }
}

try {
  stage.title(hasEngines ? "Three hosts, each with a Docker Engine of its own" : `Three hosts on Linux ${release()}`);
  cluster = Cluster.prepare({
    tag: `d${process.pid % 100000}`,
    hosts: HOSTS,
    clients: CLIENTS,
    ...(options.ipvs ? { timeoutMs: SLOW_KERNEL_TIMEOUT_MS } : { managers: HOSTS }),
    ...(hasEngines ? { engines: {}, ownSessions: options.migrate } : {}),
  });
  const scene = { cluster, stage, signal: abort.signal };
  if (options.migrate) await migrateSwarm(scene);
  else if (options.ipvs) await demonstrate({ ...scene, workload: PROCESSES }, IPVS_STEPS);
  else {
    const workload = await startEngines(cluster);
    abort.signal.throwIfAborted();
    // The proxy needs a run folder in memory.
    mounting = cluster.engines.separate(cluster.hosts);
    await mounting;
    await demonstrate({ ...scene, workload }, STEPS);
  }
  if (options.stay) {
    const [service, network] = options.migrate ? ["shop_web", "shop_default"] : ["web", "shop"];
    stage.say(`
It runs on. In another terminal:

  export TSWARM_HOST=${cluster.socket}
  npx tsctl service scale ${service}=5
  npx tsctl why ${service}
  npx tsctl events --since 10m
  npx tsctl net inspect ${service}
  npx tsctl net inspect ${network} --tables
  ip netns exec ${cluster.host("client").namespace} curl ${cluster.hosts[1]!.address}:8080

Ctrl-C here removes everything.`);
    showDashboard(stage, cluster.socket, abort.signal);
    await new Promise((wake) => abort.signal.addEventListener("abort", wake));
  }
  await leave();
  stage.summary();
} catch (error) {
  // Ctrl-C also ends the command that is being waited for, and the signal may be handled only after that.
  await wait(SIGNAL_DELAY_MS);
  if (!abort.signal.aborted) {
    stage.say(`\nThe demo failed: ${(error as Error).message}`);
    if (cluster) stage.say(cluster.logs());
    await leave();
    process.exitCode = 1;
  }
}
