/** Counts the CPU time of the programs on all hosts of a cluster. */
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { engineCpuMs, machineCpuMs, processCpuMs } from "../process-cpu.js";

export const PROGRAMS = {
  agents: "the agents",
  managers: "the managers",
  engines: "dockerd and containerd, with their children",
  rest: "shims, runc, the kernel and this program",
  all: "the whole machine",
} as const;

/** In milliseconds. */
export type CpuTimes = Readonly<Record<keyof typeof PROGRAMS, number>>;

/** Adds to a list what the programs have used during `work`. Every host has to be a manager. */
export async function countCpu(cluster: Cluster, work: () => Promise<void>, list: CpuTimes[]): Promise<void> {
  const sum = (of: (host: string) => number): number => cluster.hosts.reduce((total, { name }) => total + of(name), 0);
  const read = (): readonly number[] => [
    sum((host) => processCpuMs(cluster.pid(host))),
    sum((host) => processCpuMs(cluster.managerPid(host)!)),
    sum((host) => engineCpuMs(cluster.engines.of(host).pid)),
    machineCpuMs(),
  ];
  const before = read();
  await work();
  const [agents = 0, managers = 0, engines = 0, all = 0] = read().map((after, at) => after - before[at]!);
  list.push({ agents, managers, engines, rest: all - agents - managers - engines, all });
}
