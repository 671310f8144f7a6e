/**
 * The demo: two commands form a cluster of three hosts, containers start on their engines, and a published port answers on every host. Then a
 * container is killed and an image is updated under load, the leader's host fails, kernel state is changed by hand, and a volume moves with
 * its service.
 */
import { setTimeout as wait } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Cluster } from "../fabric/cluster.js";
import { demonstrate } from "./demonstration.js";
import { CLIENTS } from "./shop.js";
import { Stage } from "./stage.js";
import { CONTAINERS, demoImages, PROCESSES, type Workload } from "./workload.js";

const HOSTS = ["host1", "host2", "host3"];
const SIGNAL_DELAY_MS = 100;
const USAGE = `usage: npm run demo -- [--processes] [--stay]
  --processes  plain processes instead of containers: no Docker Engine is needed
  --stay       leaves it running until Ctrl-C`;

const options = readOptions();
const stage = new Stage(process.stdout);
const abort = new AbortController();
let cluster: Cluster | undefined;
let leaving: Promise<void> | undefined;

function readOptions(): { readonly processes?: boolean; readonly stay?: boolean } {
  try {
    return parseArgs({ options: { processes: { type: "boolean" }, stay: { type: "boolean" } } }).values;
  } catch (error) {
    console.error(`${(error as Error).message.split(". ")[0]}\n${USAGE}`);
    process.exit(2);
  }
}

/** Removes everything. Later calls wait for the first one. */
function leave(): Promise<void> {
  leaving ??= (async () => {
    if (!cluster) return;
    stage.say("\nRemoving the hosts, the cluster and all that they made in the kernel.");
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
  if (options.processes) return PROCESSES;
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
  stage.title(options.processes ? "Three hosts" : "Three hosts, each with a Docker Engine of its own");
  cluster = Cluster.prepare({
    ...{ tag: `d${process.pid % 100000}`, hosts: HOSTS, managers: HOSTS, clients: CLIENTS },
    ...(options.processes ? {} : { engines: {} }),
  });
  const workload = await startEngines(cluster);
  await demonstrate({ cluster, stage, workload, signal: abort.signal });
  if (options.stay) {
    stage.say(`
It runs on. In another terminal:

  export TSWARM_HOST=${cluster.socket}
  npx tsctl service scale web=5
  npx tsctl net inspect shop
  ip netns exec ${cluster.host("client").namespace} curl ${cluster.hosts[1]!.address}:8080

Ctrl-C here removes everything.`);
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
