/**
 * Creates, updates and removes a service on an overlay network of three managers, and then disconnects the leader's host, in turn with tswarm and with
 * Docker Swarm on the same engines. Both get the same requests of the Engine API.
 * Arguments: the number of containers (60) and of runs (3). TEST_ENGINE, TEST_IMAGE_STORE and TEST_FIREWALL_BACKEND choose the engine.
 * On a kernel without IPVS, Docker Swarm sets up its load balancers only with the back end nftables of 29.10 or later.
 */
import { Cluster } from "../scripts/fabric/cluster.js";
import { makeImage } from "../scripts/fabric/image.js";
import { EngineClient } from "../src/agent/engine/engine-client.js";
import { attempt } from "../src/async/attempt.js";
import { localSockets } from "../src/model/nodes/local-sockets.js";
import { type LossTimes, loseLeader, untilHealthy } from "./containers/leader-loss.js";
import { type CpuTimes, countCpu, PROGRAMS } from "./containers/program-cpu.js";
import { type LifeTimes, PARALLELISM, ServiceLife, startAlone } from "./containers/service-life.js";
import { BESIDE_PEER, SwarmPeer } from "./containers/swarm-peer.js";
import { engineTitle } from "./engine-title.js";
import { type Figure, median, printFigures, spread } from "./table.js";

const HOSTS = ["host1", "host2", "host3"];
const IMAGE = "bench:1";

const [count = 60, runs = 3] = process.argv.slice(2, 4).map(Number);
if (![count, runs].every((number) => Number.isInteger(number) && number > 0)) {
  console.error("beside-swarm: the arguments are the numbers of containers and of runs, such as 60 3");
  process.exit(2);
}

const cluster = Cluster.prepare({
  hosts: HOSTS,
  managers: HOSTS,
  engines: {},
  daemonArguments: BESIDE_PEER,
  tag: `b${process.pid % 10000}`,
});
/** The processes that {@link withoutTswarm} has stopped. */
const stopped: number[] = [];
const remove = () => {
  continueTswarm();
  return cluster.remove();
};
const leave = () => void remove().then(() => process.exit(130));
process.once("SIGINT", leave);
process.once("SIGTERM", leave);
try {
  await cluster.begin();
  await cluster.engines.load(
    makeImage({ tags: [IMAGE], config: { Cmd: ["sleep", "1000000"], StopSignal: "SIGKILL" } }),
  );
  console.log(`${engineTitle()}\n`);
  printFigures(await measure());
} finally {
  process.off("SIGINT", leave);
  process.off("SIGTERM", leave);
  await remove();
}

function forEachContainer(runs: readonly CpuTimes[], program: keyof CpuTimes): readonly number[] {
  return runs.map((times) => times[program] / count);
}

async function measure(): Promise<readonly Figure[]> {
  const engines = HOSTS.map((name) => new EngineClient(cluster.engines.of(name).socket));
  const apis = HOSTS.map((name) => new EngineClient(localSockets(cluster.socketOf(name)).docker));
  const peer = await SwarmPeer.begin(cluster, "Manager");
  const tswarm = await ServiceLife.begin(apis[0]!, engines, IMAGE, "ours");
  const docker = await ServiceLife.begin(engines[0]!, engines, IMAGE, "theirs");
  // A first container on each node loads the programs and the image.
  for (const side of [tswarm, docker]) await side.play(HOSTS.length);
  const ours: LifeTimes[] = [];
  const theirs: LifeTimes[] = [];
  const alone: number[] = [];
  const cpu = { ours: [] as CpuTimes[], theirs: [] as CpuTimes[] };
  for (let run = 0; run < runs; run++) {
    ours.push(await tswarm.play(count, (update) => countCpu(cluster, update, cpu.ours)));
    await withoutTswarm(async () => {
      alone.push(await startAlone(engines, IMAGE, count));
      theirs.push(await docker.play(count, (update) => countCpu(cluster, update, cpu.theirs)));
    });
    // A task runs once its agent has a session again, and has read the engine's events of that turn.
    await tswarm.play(HOSTS.length);
  }
  const losses = { ours: [] as LossTimes[], theirs: [] as LossTimes[] };
  const byHost = (clients: readonly EngineClient[]) => new Map(HOSTS.map((name, at) => [name, clients[at]!]));
  for (let run = 0; run < runs; run++) {
    losses.ours.push(await loseLeader(cluster, byHost(apis), IMAGE));
    losses.theirs.push(await withoutTswarm(() => loseLeader(cluster, byHost(engines), IMAGE)));
  }
  await untilHealthy(engines[0]!);
  await peer.end();
  for (const client of [...apis, ...engines]) client.close();

  const compared = <Phase extends string>(
    sides: Readonly<Record<"ours" | "theirs", readonly Readonly<Record<Phase, number>>[]>>,
    phase: Phase,
    what: string,
    target = "",
  ): Figure[] => {
    const own = sides.ours.map((times) => times[phase]);
    const other = sides.theirs.map((times) => times[phase]);
    return [
      { what: `${what}, s`, value: spread(own, 2), beside: `Docker Swarm ${spread(other, 2)}` },
      { what: "of Docker Swarm's time", value: (median(own) / median(other)).toFixed(2), beside: target },
    ];
  };
  const ofAlone = median(ours.map(({ create }) => create)) / median(alone);
  const byProgram = (Object.keys(PROGRAMS) as (keyof CpuTimes)[]).map((program) => ({
    what: `CPU ms for a replaced container: ${PROGRAMS[program]}`,
    value: spread(forEachContainer(cpu.ours, program), 0),
    beside: `under Docker Swarm ${spread(forEachContainer(cpu.theirs, program), 0)}`,
  }));
  const ofMachine = cpu.ours.map(({ all }, run) => all / cpu.theirs[run]!.all);
  return [
    { what: `baseline: ${count} containers by three engines alone, s`, value: spread(alone, 2) },
    ...compared({ ours, theirs }, "create", "create until all run", "target ≤ 0.85"),
    { what: "of the engines' time", value: ofAlone.toFixed(2) },
    ...compared({ ours, theirs }, "update", `rolling update, ${PARALLELISM} at a time`, "target ≤ 0.6"),
    ...compared({ ours, theirs }, "remove", "remove", "target ≤ 0.5"),
    ...compared(losses, "write", "the leader's host is lost, until the next write"),
    ...compared(losses, "tasks", "until its tasks run elsewhere"),
    ...byProgram,
    { what: "of the whole machine's under Docker Swarm", value: spread(ofMachine, 2), beside: "target ≤ 1.05" },
  ];
}

/** Stops all agents and managers during `work`, so that they take none of its CPU time. */
async function withoutTswarm<Result>(work: () => Promise<Result>): Promise<Result> {
  stopped.push(...HOSTS.flatMap((host) => [cluster.pid(host), cluster.managerPid(host)!]));
  for (const pid of stopped) process.kill(pid, "SIGSTOP");
  const result = await work().finally(continueTswarm);
  await cluster.untilReady();
  return result;
}

/** A process that has ended meanwhile must not keep the others stopped. */
function continueTswarm(): void {
  for (const pid of stopped.splice(0)) {
    if (!attempt(() => process.kill(pid, "SIGCONT"))) console.error(`beside-swarm: the process ${pid} has ended`);
  }
}
