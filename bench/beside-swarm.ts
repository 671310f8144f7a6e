/**
 * Creates, updates and removes a service on an overlay network of three nodes, in turn with tswarm and with Docker Swarm on the same engines. Both get the
 * same requests of the Engine API. Arguments: the number of containers (60) and of runs (3). TEST_ENGINE and TEST_IMAGE_STORE choose the engine.
 */
import { readFileSync } from "node:fs";
import { Cluster } from "../scripts/fabric/cluster.js";
import { makeImage } from "../scripts/fabric/image.js";
import { EngineClient } from "../src/agent/runtime/docker/engine-client.js";
import { localSockets } from "../src/model/local-sockets.js";
import { type LifeTimes, PARALLELISM, ServiceLife, startAlone } from "./containers/service-life.js";
import { SwarmPeer } from "./containers/swarm-peer.js";
import { type Figure, median, printFigures, spread } from "./table.js";

const HOSTS = ["host1", "host2", "host3"];
const IMAGE = "bench:1";
/** The unit of times in /proc/PID/stat. */
const TICK_MS = 10;

const [count = 60, runs = 3] = process.argv.slice(2).map(Number);
if (![count, runs].every((number) => Number.isInteger(number) && number > 0)) {
  console.error("beside-swarm: the arguments are the numbers of containers and of runs, such as 60 3");
  process.exit(2);
}

const cluster = Cluster.prepare({ tag: `b${process.pid % 10000}`, hosts: HOSTS, engines: {} });
const leave = () => void cluster.remove().then(() => process.exit(130));
process.once("SIGINT", leave);
process.once("SIGTERM", leave);
try {
  await cluster.begin();
  await cluster.engines.load(
    makeImage({ tags: [IMAGE], config: { Cmd: ["sleep", "1000000"], StopSignal: "SIGKILL" } }),
  );
  printFigures(await measure());
} finally {
  process.off("SIGINT", leave);
  process.off("SIGTERM", leave);
  await cluster.remove();
}

async function measure(): Promise<readonly Figure[]> {
  const engines = HOSTS.map((name) => new EngineClient(cluster.engines.of(name).socket));
  const api = new EngineClient(localSockets(cluster.socket).docker);
  const peer = await SwarmPeer.begin(cluster);
  const tswarm = await ServiceLife.begin(api, engines, IMAGE, "ours");
  const docker = await ServiceLife.begin(engines[0]!, engines, IMAGE, "theirs");
  // A first container on each node loads the programs and the image.
  for (const side of [tswarm, docker]) await side.play(HOSTS.length);
  const ours: LifeTimes[] = [];
  const theirs: LifeTimes[] = [];
  const alone: number[] = [];
  const ownCpuMs: number[] = [];
  for (let run = 0; run < runs; run++) {
    alone.push(await startAlone(engines, IMAGE, count));
    const beforeMs = cpuMs();
    ours.push(await tswarm.play(count));
    ownCpuMs.push((cpuMs() - beforeMs) / (2 * count));
    theirs.push(await docker.play(count));
  }
  const { Version } = await engines[0]!.json<{ readonly Version: string }>({ path: "/version" });
  await peer.end();
  for (const client of [api, ...engines]) client.close();

  const of = (all: readonly LifeTimes[], phase: keyof LifeTimes) => all.map((times) => times[phase]);
  const ratio = (phase: keyof LifeTimes, others: readonly number[]) =>
    (median(of(ours, phase)) / median(others)).toFixed(2);
  const rows = (phase: keyof LifeTimes, what: string, bar: string): Figure[] => [
    { what: `${what}, s`, value: spread(of(ours, phase), 2), beside: `Docker Swarm ${spread(of(theirs, phase), 2)}` },
    { what: "of Docker Swarm's time", value: ratio(phase, of(theirs, phase)), beside: bar },
  ];
  return [
    { what: `floor: ${count} containers by three engines ${Version} alone, s`, value: spread(alone, 2) },
    ...rows("create", "create until all run", "bar < 1"),
    { what: "of the engines' time", value: ratio("create", alone), beside: "bar ≤ 1.15" },
    ...rows("update", `rolling update, ${PARALLELISM} at a time`, "bar ≤ 0.4"),
    ...rows("remove", "remove", "bar ≤ 0.4"),
    { what: "CPU time of agents and manager for the life of a container, ms", value: spread(ownCpuMs, 0) },
  ];
}

/** Returns the CPU time that the daemons and the manager have used. */
function cpuMs(): number {
  const pids = [...HOSTS.map((name) => cluster.pid(name)), cluster.managerPid(HOSTS[0]!)];
  return pids.reduce<number>((sum, pid) => {
    const [user, system] = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ").slice(11, 13);
    return sum + (Number(user) + Number(system)) * TICK_MS;
  }, 0);
}
