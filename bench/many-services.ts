/**
 * Measures two hosts with many services of one task each on one network. `--parts` selects from:
 * - kernel: the kernel's memory with 100 and 300 services
 * - inspect: what `tsctl net inspect` costs the daemons with 300
 * - loss: the tasks that are not replaced after the loss of a host, with 300 on a network that is 95 % full
 * - swarm: a host's memory and idle CPU time with 10 and 100, beside Docker Swarm's
 *
 * The first three share one cluster. `--build` names the build folder of another version to measure.
 */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import { Cluster } from "../scripts/fabric/cluster.js";
import { BUILD } from "../scripts/fabric/programs.js";
import { Crowd, HOSTS } from "./many-services/crowd.js";
import { hostLoss } from "./many-services/host-loss.js";
import { idleBesideSwarm } from "./many-services/idle-beside-swarm.js";
import { networkCost, PAUSE_PROBE, serviceCpuMs } from "./many-services/inspect-cost.js";
import { kernelMemoryMib } from "./many-services/kernel-memory.js";
import { whileRunning } from "./remove-on-signal.js";
import { type Figure, printFigures } from "./table.js";

const PARTS = ["kernel", "inspect", "loss", "swarm"];

const { parts, build } = readOptions();
const usualOptions = process.env.NODE_OPTIONS ?? "";
const figures: Figure[] = [];
if (parts.some((part) => part !== "swarm")) {
  if (parts.includes("inspect")) process.env.NODE_OPTIONS = `${usualOptions} --import=${PAUSE_PROBE}`;
  const cluster = Cluster.prepare({ tag: `s${process.pid % 10000}`, hosts: HOSTS, build });
  await whileRunning(cluster, () => measure(cluster));
}
if (parts.includes("swarm")) figures.push(...(await idleBesideSwarm(build)));
printFigures(figures);

async function measure(cluster: Cluster): Promise<void> {
  // Only the daemons that run by now get the probe.
  process.env.NODE_OPTIONS = usualOptions;
  using crowd = new Crowd(cluster);
  const emptyMib = parts.includes("kernel") ? await kernelMemoryMib() : undefined;
  const grow = async (count: number): Promise<void> => {
    await crowd.growTo(count);
    if (emptyMib === undefined) return;
    const value = ((await kernelMemoryMib()) - emptyMib).toFixed(0);
    figures.push({ what: `the kernel's memory for ${count} services, both hosts, MiB`, value });
  };
  await crowd.growTo(10);
  const fewMs = parts.includes("inspect") ? await serviceCpuMs(cluster) : undefined;
  await grow(100);
  await grow(300);
  if (fewMs !== undefined) {
    // First, since an agent keeps the memory that it has once needed.
    figures.push(...(await networkCost(cluster)));
    const manyMs = await serviceCpuMs(cluster);
    figures.push({
      what: "net inspect SERVICE: the daemons' CPU time, of that with 10 services",
      value: (manyMs / fewMs).toFixed(2),
      beside: `${manyMs.toFixed(0)} and ${fewMs.toFixed(0)} ms; target ≤ 3`,
    });
  }
  if (parts.includes("loss")) figures.push(await hostLoss(cluster, crowd));
}

function readOptions(): { readonly parts: readonly string[]; readonly build: string } {
  try {
    const { values } = parseArgs({ options: { parts: { type: "string" }, build: { type: "string" } } });
    const parts = values.parts?.split(",") ?? PARTS;
    const unknown = parts.find((part) => !PARTS.includes(part));
    if (unknown !== undefined) throw new Error(`no part "${unknown}"; there are ${PARTS.join(", ")}`);
    return { parts, build: resolve(values.build ?? BUILD) };
  } catch (error) {
    console.error(`many-services: ${(error as Error).message}`);
    process.exit(2);
  }
}
