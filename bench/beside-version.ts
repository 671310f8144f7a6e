/**
 * Compares the CPU time of a rolling update with that of another version. Each version has three managers with engines
 * of their own, and the two take turns.
 * Arguments: the build directory of the other version, and the numbers of containers (60) and of rounds (6).
 */
import { resolve } from "node:path";
import { Cluster } from "../scripts/fabric/cluster.js";
import { makeImage } from "../scripts/fabric/image.js";
import { EngineClient } from "../src/agent/engine/engine-client.js";
import { localSockets } from "../src/model/nodes/local-sockets.js";
import { type CpuTimes, countCpu, PROGRAMS } from "./containers/program-cpu.js";
import { ServiceLife } from "./containers/service-life.js";
import { type Figure, printFigures, spread } from "./table.js";

const HOSTS = ["host1", "host2", "host3"];
const IMAGE = "bench:1";

interface Side {
  readonly cluster: Cluster;
  readonly life: ServiceLife;
  readonly cpu: CpuTimes[];
}

const otherBuild = process.argv[2];
const [count = 60, rounds = 6] = process.argv.slice(3, 5).map(Number);
if (!otherBuild || ![count, rounds].every((number) => Number.isInteger(number) && number > 0)) {
  console.error("beside-version: the arguments are another version's build directory, and optionally two numbers");
  console.error("  For 60 containers and 6 rounds:  node build/bench/beside-version.js OTHER/build 60 6");
  process.exit(2);
}

const options = { hosts: HOSTS, managers: HOSTS, engines: {} };
const clusters = [
  Cluster.prepare({ ...options, tag: `b${process.pid % 10000}` }),
  Cluster.prepare({ ...options, tag: `o${process.pid % 10000}`, build: resolve(otherBuild) }),
];
const clients: EngineClient[] = [];
const remove = (): Promise<unknown> => {
  for (const client of clients) client.close();
  return Promise.all(clusters.map((one) => one.remove()));
};
const leave = (): void => void remove().then(() => process.exit(130));
process.once("SIGINT", leave);
process.once("SIGTERM", leave);
try {
  const sides: Side[] = [];
  for (const cluster of clusters) sides.push(await begin(cluster));
  for (let round = 0; round < rounds; round++) {
    console.error(`beside-version: round ${round + 1} of ${rounds}`);
    // Neither version always follows the other.
    for (const { cluster, life, cpu } of round % 2 === 0 ? sides : sides.toReversed())
      await life.play(count, (update) => countCpu(cluster, update, cpu));
  }
  printFigures(compare(sides[0]!.cpu, sides[1]!.cpu));
} finally {
  process.off("SIGINT", leave);
  process.off("SIGTERM", leave);
  await remove();
}

async function begin(cluster: Cluster): Promise<Side> {
  await cluster.begin();
  const config = { Cmd: ["sleep", "1000000"], StopSignal: "SIGKILL" };
  await cluster.engines.load(makeImage({ tags: [IMAGE], config }));
  const engines = HOSTS.map((name) => new EngineClient(cluster.engines.of(name).socket));
  const manager = new EngineClient(localSockets(cluster.socketOf(HOSTS[0]!)).docker);
  clients.push(manager, ...engines);
  const life = await ServiceLife.begin(manager, engines, IMAGE, "bench");
  // A first container on each node loads the programs and the image.
  await life.play(HOSTS.length);
  return { cluster, life, cpu: [] };
}

/** The ratios are those of the two turns of each round, which have had a similar machine. */
function compare(own: readonly CpuTimes[], other: readonly CpuTimes[]): readonly Figure[] {
  return (Object.keys(PROGRAMS) as (keyof CpuTimes)[]).flatMap((program) => {
    const perContainer = (runs: readonly CpuTimes[]): readonly number[] => runs.map((times) => times[program] / count);
    const ratios = own.map((times, round) => times[program] / other[round]![program]);
    return [
      {
        what: `CPU ms for a replaced container: ${PROGRAMS[program]}`,
        value: spread(perContainer(own), 0),
        beside: `the other version ${spread(perContainer(other), 0)}`,
      },
      { what: "of the other version's", value: spread(ratios, 2), beside: program === "all" ? "target ≤ 1" : "" },
    ];
  });
}
