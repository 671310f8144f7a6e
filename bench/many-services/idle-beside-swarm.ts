/**
 * Compares what idle hosts spend on tswarm and on Docker Swarm. Each has a manager and a worker with engines of their
 * own and the same containers, and both are measured in the same seconds.
 */
import { readdirSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { commandLine } from "../../scripts/fabric/host-processes.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { until } from "../../scripts/fabric/poll.js";
import { EngineClient } from "../../src/agent/engine/engine-client.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { SwarmPeer } from "../containers/swarm-peer.js";
import { enginePids, livingThreadsCpuMs } from "../process-cpu.js";
import { statusMib } from "../process-memory.js";
import { removeOnSignal } from "../remove-on-signal.js";
import type { Figure } from "../table.js";
import { HOSTS, NETWORK, SUBNET } from "./crowd.js";

const SIZES = [10, 100];
const IMAGE = "bench:1";
/** After a burst of work V8 compiles code and shrinks its heaps for a while. */
const SETTLE_MS = 60_000;
/** A multiple of the interval at which a node describes itself. */
const MEASURE_MS = 40_000;

export async function idleBesideSwarm(build: string): Promise<readonly Figure[]> {
  const ours = Cluster.prepare({ tag: `t${process.pid % 10000}`, hosts: HOSTS, engines: {}, build });
  const theirs = Cluster.prepare({ tag: `d${process.pid % 10000}`, hosts: HOSTS, engines: {} });
  const remove = async (): Promise<void> => void (await Promise.all([ours.remove(), theirs.remove()]));
  const releaseSignals = removeOnSignal({ remove });
  try {
    await ours.begin();
    await theirs.engines.start(theirs.hosts);
    return await compare(ours, theirs);
  } finally {
    releaseSignals();
    await remove();
  }
}

async function compare(ours: Cluster, theirs: Cluster): Promise<readonly Figure[]> {
  const peer = await SwarmPeer.begin(theirs);
  const image = makeImage({ tags: [IMAGE], config: { Cmd: ["sleep", "1000000"], StopSignal: "SIGKILL" } });
  for (const { engines } of [ours, theirs]) await engines.load(image);
  const sockets = [localSockets(ours.socket).docker, theirs.engines.of(HOSTS[0]!).socket];
  const network = { Name: NETWORK, Driver: "overlay", IPAM: { Config: [{ Subnet: SUBNET }] } };
  const figures: Figure[] = [];
  for (const [at, size] of SIZES.entries()) {
    for (const socket of sockets) {
      const api = new EngineClient(socket);
      if (at === 0) await api.json({ method: "POST", path: "/networks/create", body: network });
      await addServices(api, SIZES[at - 1] ?? 0, size).finally(() => api.close());
    }
    console.error(`many-services: ${size} services run with tswarm and with Docker Swarm`);
    figures.push(...(await measure(ours, theirs, size)));
  }
  await peer.end();
  return figures;
}

async function addServices(api: EngineClient, first: number, count: number): Promise<void> {
  const TaskTemplate = { ContainerSpec: { Image: IMAGE }, Networks: [{ Target: NETWORK }] };
  for (let number = first; number < count; number++) {
    await api.json({ method: "POST", path: "/services/create", body: { Name: `s${number}`, TaskTemplate } });
  }
  const allRun = async (): Promise<boolean> => {
    const tasks = await api.json<readonly { readonly Status: { readonly State: string } }[]>({ path: "/tasks" });
    return tasks.filter(({ Status }) => Status.State === "running").length === count;
  };
  await until("all tasks run", allRun, { intervalMs: 1000, limitMs: 600_000 });
}

async function measure(ours: Cluster, theirs: Cluster, size: number): Promise<readonly Figure[]> {
  await pause(SETTLE_MS);
  const engineOf = ({ engines }: Cluster, host: string) => enginePids(engines.of(host).pid);
  const hosts = HOSTS.map((host) => ({
    role: ours.managers.includes(host) ? "manager" : "worker",
    own: [...tswarmPids(ours, host), ...engineOf(ours, host)],
    other: engineOf(theirs, host),
  }));
  const pids = hosts.flatMap(({ own, other }) => [...own, ...other]);
  const beforeMs = new Map(pids.map((pid) => [pid, livingThreadsCpuMs(pid)]));
  await pause(MEASURE_MS);
  const percent = (pid: number): number => (100 * (livingThreadsCpuMs(pid) - beforeMs.get(pid)!)) / MEASURE_MS;
  return hosts.flatMap(({ role, own, other }) => {
    const row = (what: string, of: (pid: number) => number, digits: number): Figure => {
      const sum = (some: readonly number[]): string => some.reduce((all, pid) => all + of(pid), 0).toFixed(digits);
      return {
        what: `${size} services, a ${role}'s host: ${what}`,
        value: sum(own),
        beside: `Docker Swarm ${sum(other)}`,
      };
    };
    // Mapped files are left out, since all hosts of this machine share those of the programs.
    return [row("anonymous memory, MiB", (pid) => statusMib(pid, "RssAnon"), 0), row("% of a core", percent, 2)];
  });
}

/** Returns a host's agent, its manager and its keeper of DNS sockets. */
function tswarmPids(cluster: Cluster, host: string): readonly number[] {
  const isKeeper = (pid: number): boolean => {
    const line = commandLine(pid);
    return line.includes("socket-keeper") && line.includes(`${cluster.stateDir(host)}/`);
  };
  const keepers = readdirSync("/proc")
    .map(Number)
    .filter((pid) => pid > 0 && isKeeper(pid));
  return [cluster.pid(host), cluster.managerPid(host) ?? [], keepers].flat();
}
